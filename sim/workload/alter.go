package workload

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// createPartitions sends CreatePartitions and calls then if the partitions exist afterwards. Otherwise pump retries.
func (a *admin) createPartitions(c *Client, m Moment, plan *fault.Op, then func()) {
	t := &c.topics[plan.Topic]
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Version = 3
	req.TimeoutMillis = 10_000
	rt := kmsg.NewCreatePartitionsRequestTopic()
	rt.Topic, rt.Count = t.Name, plan.Partition
	req.Topics = []kmsg.CreatePartitionsRequestTopic{rt}
	op := c.beginOp(m, history.CreatePartitions, t, plan.Partition)
	a.sendRequest(c, m, req, func(m Moment, response kmsg.Response) {
		resp := response.(*kmsg.CreatePartitionsResponse)
		if len(resp.Topics) != 1 {
			c.fail("CreatePartitions response does not have exactly the one requested topic")
			return
		}
		code := event.Code(resp.Topics[0].ErrorCode)
		finishAdminOp(m, op, code)
		if code == event.CodeNone || code == event.CodeInvalidPartitions { // an earlier attempt may have succeeded
			then()
		}
	})
}

// sendRequest sends req and passes the response to then. If no response arrives, then is not called.
func (a *admin) sendRequest(c *Client, m Moment, req kmsg.Request, then func(m Moment, response kmsg.Response)) {
	a.busy = true
	c.call(m, req, func(m Moment, response kmsg.Response) {
		a.busy = false
		a.backoff = c.retryTime(m)
		if response != nil {
			then(m, response)
		}
	})
}

// configResource returns the config resource for topic index n, or the cluster-wide broker default for -1.
func (c *Client) configResource(n int) (kmsg.ConfigResourceType, *topic) {
	if n < 0 {
		return kmsg.ConfigResourceTypeBroker, &topic{}
	}
	return kmsg.ConfigResourceTypeTopic, &c.topics[n]
}

// alterConfig changes one config and calls then on success. Otherwise pump retries.
func (a *admin) alterConfig(c *Client, m Moment, plan *fault.Op, then func()) {
	kind, t := c.configResource(plan.Topic)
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
	op := c.beginOp(m, history.AlterConfig, t, -1)
	op.Key, op.Setting = plan.Key, plan.Value
	a.sendRequest(c, m, req, func(m Moment, response kmsg.Response) {
		resp := response.(*kmsg.IncrementalAlterConfigsResponse)
		if len(resp.Resources) != 1 {
			c.fail("IncrementalAlterConfigs response does not have exactly the one requested resource")
			return
		}
		code := event.Code(resp.Resources[0].ErrorCode)
		finishAdminOp(m, op, code)
		switch code {
		case event.CodeNone:
			then()
		case event.CodeInvalidConfig, event.CodeInvalidRequest:
			c.fail("valid config " + plan.Key + "=" + plan.Value + " was rejected as invalid")
		}
	})
}

// describe sends DescribeConfigs, so that the checkers can verify the response.
func (a *admin) describe(c *Client, m Moment, n int, then func()) {
	op := describeConfigs(c, m, n)
	a.sendRequest(c, m, op.req, func(m Moment, response kmsg.Response) {
		if op.finish(c, m, response) {
			then()
		}
	})
}

// describeCall is a DescribeConfigs request in flight.
type describeCall struct {
	req kmsg.Request
	op  *history.Op
}

func describeConfigs(c *Client, m Moment, n int) describeCall {
	kind, t := c.configResource(n)
	r := kmsg.NewDescribeConfigsRequestResource()
	r.ResourceType, r.ResourceName = kind, t.Name
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Version = 4
	req.IncludeSynonyms = true
	req.Resources = []kmsg.DescribeConfigsRequestResource{r}
	return describeCall{req, c.beginOp(m, history.DescribeConfig, t, -1)}
}

// finish records the outcome and reports whether the request succeeded.
func (d describeCall) finish(c *Client, m Moment, response kmsg.Response) bool {
	resp := response.(*kmsg.DescribeConfigsResponse)
	if len(resp.Resources) != 1 {
		c.fail("DescribeConfigs response does not have exactly the one requested resource")
		return false
	}
	code := event.Code(resp.Resources[0].ErrorCode)
	finishAdminOp(m, d.op, code)
	return code == event.CodeNone
}
