package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// createPartitions sends CreatePartitions and reports whether the partitions exist afterwards.
func (a *admin) createPartitions(plan *fault.Op) bool {
	t := &a.c.topics[plan.Topic]
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Version = 3
	req.TimeoutMillis = 10_000
	rt := kmsg.NewCreatePartitionsRequestTopic()
	rt.Topic, rt.Count = t.Name, plan.Partition
	req.Topics = []kmsg.CreatePartitionsRequestTopic{rt}
	op := a.c.beginOp(a.now, history.CreatePartitions, t, plan.Partition)
	resp, ok := a.ask(req).(*kmsg.CreatePartitionsResponse)
	if !ok {
		return false
	}
	if len(resp.Topics) != 1 {
		a.c.fail("CreatePartitions response does not have exactly the one requested topic")
		return false
	}
	code := event.Code(resp.Topics[0].ErrorCode)
	finishAdminOp(a.now, op, code)
	return code == event.CodeNone || code == event.CodeInvalidPartitions // an earlier attempt may have succeeded
}

// configResource returns the config resource for topic index n, or the cluster-wide broker default for -1.
func (c *Client) configResource(n int) (kmsg.ConfigResourceType, *topic) {
	if n < 0 {
		return kmsg.ConfigResourceTypeBroker, &topic{}
	}
	return kmsg.ConfigResourceTypeTopic, &c.topics[n]
}

// alterConfig changes one config and reports whether the result is final.
func (a *admin) alterConfig(plan *fault.Op) bool {
	kind, t := a.c.configResource(plan.Topic)
	change := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	change.Name, change.Op, change.Value = plan.Key, kmsg.IncrementalAlterConfigOpSet, &plan.Value
	if plan.Value == "" {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpDelete, nil
	}
	r := kmsg.NewIncrementalAlterConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, t.Name
	r.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Version = 1
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{r}
	op := a.c.beginOp(a.now, history.AlterConfig, t, -1)
	op.Key, op.Setting = plan.Key, plan.Value
	resp, ok := a.ask(req).(*kmsg.IncrementalAlterConfigsResponse)
	if !ok {
		return false
	}
	if len(resp.Resources) != 1 {
		a.c.fail("IncrementalAlterConfigs response does not have exactly the one requested resource")
		return false
	}
	code := event.Code(resp.Resources[0].ErrorCode)
	finishAdminOp(a.now, op, code)
	removesClusterMinISR := plan.Topic < 0 && plan.Key == "min.insync.replicas" && plan.Value == ""
	if removesClusterMinISR && code == event.CodeInvalidConfig { // A stored value can only be set.
		return true
	}
	if code == event.CodeInvalidConfig || code == event.CodeInvalidRequest {
		a.c.fail("valid config " + plan.Key + "=" + plan.Value + " was rejected as invalid")
	}
	return code == event.CodeNone
}

// describeConfigs sends DescribeConfigs, so that the checkers can verify the response. It reports whether that
// succeeded.
func describeConfigs(s *script, n int, final bool) bool {
	kind, t := s.c.configResource(n)
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, t.Name
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{r}
	op := s.c.beginOp(s.now, history.DescribeConfig, t, -1)
	op.Final = final
	resp, ok := s.ask(req).(*kmsg.DescribeConfigsResponse)
	if !ok {
		return false
	}
	if len(resp.Resources) != 1 {
		s.c.fail("DescribeConfigs response does not have exactly the one requested resource")
		return false
	}
	code := event.Code(resp.Resources[0].ErrorCode)
	finishAdminOp(s.now, op, code)
	return code == event.CodeNone
}
