package workload

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
)

// Operations of the explorer for compaction and tiered storage. Op.Variant selects their details.
const (
	DoCompact       = "compact"        // turns on compaction for ScratchTopic, whose records have no keys so far
	DoProduceKeyed  = "produce-keyed"  // to ScratchTopic
	DoValidateTiers = "validate-tiers" // asks for combinations of tier configs without applying them
	DoAlterTier     = "alter-tier"     // sets other limits for a tiered topic, which may be invalid
	DoResetTier     = "reset-tier"     // restores the limits that the topic was created with
	DoReadHistory   = "read-history"   // a fetch or a lookup, which may need remote records
)

// AddStorageOps gives the explorer of p the operations for its compacted and tiered topics.
func AddStorageOps(p *fault.Plan) {
	h, s := &p.Header, fault.NewRand(p.Header.Seed, fault.StreamVariety, 2).Seq()
	client := slices.IndexFunc(h.Clients, func(c fault.Client) bool { return c.Role == fault.Explorer })
	insert := func(percent, topic int, do string) {
		insertOps(p, percent, fault.Op{
			Client: client, Do: do, Topic: topic, Variant: uint32(s.Next()),
			Pause: event.Time(s.LogBetween(1, 8*h.BrokerCount())) * event.Millisecond,
		})
	}
	if slices.ContainsFunc(h.Topics, func(t fault.Topic) bool { return t.Compacted != nil }) && s.OneIn(2) {
		at := s.Between(50, 90)
		insert(at, 0, DoCompact)
		for range 4 {
			insert(s.Between(at-20, 100), 0, DoProduceKeyed)
		}
	}

	var tiered, alterable []int
	for i, t := range h.Topics {
		if t.Tiered != nil && !t.ToDelete {
			tiered = append(tiered, i)
			if !t.Tiered.Toggled { // Brokers validate no limits while tiering is off.
				alterable = append(alterable, i)
			}
		}
	}
	if len(tiered) == 0 {
		return
	}
	for range 2 {
		insert(s.Between(20, 100), fault.Pick(s, tiered...), DoValidateTiers)
	}
	for range 24 {
		insert(s.Between(60, 100), fault.Pick(s, tiered...), DoReadHistory)
	}
	if len(alterable) > 0 && !s.OneIn(3) {
		topic, at := fault.Pick(s, alterable...), s.Between(5, 50)
		insert(at, topic, DoAlterTier)
		insert(s.Between(at, 70), topic, DoAlterTier)
		if s.OneIn(2) {
			insert(100, topic, DoResetTier)
		}
	}
}

// insertOps adds operations of one client after the given percentage of those that it has.
func insertOps(p *fault.Plan, percent int, ops ...fault.Op) {
	var positions []int
	for i := range p.Ops {
		if p.Ops[i].Client == ops[0].Client {
			positions = append(positions, i)
		}
	}
	p.Ops = slices.Insert(p.Ops, positions[(len(positions)-1)*percent/100]+1, ops...)
}

// useStorage returns the experiment for an operation that AddStorageOps has added, and the broker to send it to.
func (e *explorer) useStorage(c *Client, op *fault.Op, now int64) (experiment, int) {
	t := &c.topics[op.Topic]
	switch op.Do {
	case DoCompact:
		return experiment{req: setConfigs(kmsg.ConfigResourceTypeTopic, ScratchTopic,
			"cleanup.policy=compact", "max.compaction.lag.ms=10", "delete.retention.ms=1")}, c.defaultBroker
	case DoProduceKeyed:
		t = &c.topics[len(c.topics)-1]
		values := make([]history.Value, e.Between(1, 6))
		for i := range values {
			values[i] = history.NewValue(c.id, uint64(op.Variant>>28)+uint64(i))
		}
		b := keyedBatch(identity{pid: -1, epoch: -1, sequence: -1}, now, 0, values, 16)
		return experiment{req: e.produceRequest(t, b), minVersion: 4}, e.leaderOrDefault(c, t, 0)
	case DoValidateTiers:
		return e.validateTiers(c, t), c.defaultBroker
	case DoAlterTier, DoResetTier:
		return e.alterTier(t, op.Do == DoResetTier), c.defaultBroker
	}
	to := e.leaderOrDefault(c, t, int32(e.Below(int(max(1, t.count)))))
	switch e.Below(4) {
	case 0:
		return e.fetch(c, op.Topic, &e.sessions[to]), to
	case 1:
		return e.epochEnds(t), to
	}
	return e.listOffsets(t, now), to
}

func (e *explorer) leaderOrDefault(c *Client, t *topic, partition int32) int {
	if to := c.leader(t, partition); c.ensureConnected(to) {
		return to
	}
	return c.defaultBroker
}

// setConfigs returns a request that sets configs of a resource, each given as KEY=VALUE.
func setConfigs(kind kmsg.ConfigResourceType, name string, configs ...string) *kmsg.IncrementalAlterConfigsRequest {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
}

func alterConfigsCode(r kmsg.Response) int16 {
	return r.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
}

// tierLimit holds the limits of a tiered topic in one unit: bytes or milliseconds.
type tierLimit struct{ total, local, lag int64 }

// isValid applies the rules of KIP-405, KIP-950 and KIP-1241.
func (l tierLimit) isValid(copyDisabled bool) bool {
	const unlimited = 1 << 62
	total, local := l.total, l.local
	if total == -1 {
		total = unlimited
	}
	switch local {
	case -2:
		local = total
	case -1:
		local = unlimited
	}
	return l.lag <= local && local <= total && (local == total || !copyDisabled)
}

// tierSettings is the configs of a tiered topic that depend on each other.
type tierSettings struct {
	bytes, ms    tierLimit
	copyDisabled bool
}

func (s *tierSettings) isValid() bool {
	return s.bytes.isValid(s.copyDisabled) && s.ms.isValid(s.copyDisabled)
}

// configs returns s as KEY=VALUE, without the total limits.
func (s *tierSettings) configs() []string {
	return []string{
		fmt.Sprint("local.retention.bytes=", s.bytes.local), fmt.Sprint("remote.copy.lag.bytes=", s.bytes.lag),
		fmt.Sprint("local.retention.ms=", s.ms.local), fmt.Sprint("remote.copy.lag.ms=", s.ms.lag),
		fmt.Sprint("remote.log.copy.disable=", s.copyDisabled),
	}
}

// alterTier changes all limits in one request, so that its result does not depend on earlier ones.
func (e *explorer) alterTier(t *topic, reset bool) experiment {
	s := tierSettings{bytes: tierLimit{total: -1, lag: -1}, ms: tierLimit{total: 7 * 86_400_000}}
	if t.RetentionBytes > 0 {
		s.bytes.total = t.RetentionBytes
	}
	if t.RetentionMs > 0 {
		s.ms.total = t.RetentionMs
	}
	s.bytes.local, _ = strconv.ParseInt(t.Tiered.LocalBytes, 10, 64) // DrawTiering has chosen both numbers.
	s.ms.local, _ = strconv.ParseInt(t.Tiered.LocalMs, 10, 64)
	switch {
	case reset:
	case e.OneIn(2):
		s.copyDisabled = true
		s.bytes.local = fault.Pick(e.Seq, -2, s.bytes.total)
		s.ms.local = fault.Pick(e.Seq, -2, -2, s.ms.total, s.ms.local)
	default:
		s.bytes.local = fault.Pick[int64](e.Seq, -2, -2, 8192)
		s.bytes.lag = fault.Pick[int64](e.Seq, -1, 1, 1024, 4096)
		s.ms.local = fault.Pick[int64](e.Seq, -2, -2, 200)
		s.ms.lag = fault.Pick[int64](e.Seq, -1, -1, 50, 200)
	}
	want := codes(event.CodeUnknownTopicOrPartition, event.CodeInvalidConfig)
	if s.isValid() {
		want[1] = event.CodeNone
	}
	req := setConfigs(kmsg.ConfigResourceTypeTopic, t.Name, s.configs()...)
	return experiment{req: req, outcome: alterConfigsCode, want: want}
}

// validateTiers validates an invalid change of the tiered topic t, or new topics with limits around the valid ones.
func (e *explorer) validateTiers(c *Client, t *topic) experiment {
	if e.OneIn(3) && !t.Tiered.Toggled {
		configs := fault.Pick(e.Seq, []string{"cleanup.policy=compact,delete"},
			[]string{"remote.storage.enable=false", "remote.log.delete.on.disable=false"})
		req := setConfigs(kmsg.ConfigResourceTypeTopic, t.Name, configs...)
		req.ValidateOnly = true
		want := codes(event.CodeUnknownTopicOrPartition, event.CodeInvalidConfig)
		return experiment{req: req, outcome: alterConfigsCode, want: want}
	}

	drawLimit := func() tierLimit {
		return tierLimit{
			total: fault.Pick[int64](e.Seq, -1, 0, 5, 5), local: fault.Pick[int64](e.Seq, -2, -2, -1, 0, 4, 5, 6),
			lag: fault.Pick[int64](e.Seq, -1, -1, 0, 0, 4, 5, 6),
		}
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: 500, ValidateOnly: true}
	var valid []bool
	var drawn [][]string
	for i := range 8 {
		s := tierSettings{bytes: drawLimit(), ms: tierLimit{total: -1, local: -2}, copyDisabled: e.OneIn(3)}
		if e.OneIn(2) {
			s.bytes, s.ms = s.ms, s.bytes
		}
		policy := fault.Pick(e.Seq, "delete", "delete", "delete", "delete", "compact", "delete,compact")
		configs := append(s.configs(), "remote.storage.enable=true", "cleanup.policy="+policy,
			fmt.Sprint("retention.bytes=", s.bytes.total), fmt.Sprint("retention.ms=", s.ms.total))
		candidate := kmsg.CreateTopicsRequestTopic{
			Topic: fmt.Sprint("never-", i), NumPartitions: 1, ReplicationFactor: 1,
		}
		for _, config := range configs {
			key, value, _ := strings.Cut(config, "=")
			candidate.Configs = append(candidate.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		req.Topics = append(req.Topics, candidate)
		valid, drawn = append(valid, s.isValid() && policy == "delete"), append(drawn, configs)
	}
	return experiment{req: req, outcome: func(r kmsg.Response) int16 {
		for i, got := range r.(*kmsg.CreateTopicsResponse).Topics {
			code := event.Code(got.ErrorCode)
			if code == event.CodeNone && !valid[i] || code == event.CodeInvalidConfig && valid[i] {
				c.fail(fmt.Sprintf("CreateTopics with the configs %v got error %s", drawn[i], code))
			}
		}
		return 0
	}}
}
