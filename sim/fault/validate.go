package fault

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Limits on a plan, far above what is generated. They make a damaged number an error instead of an endless run.
const (
	maxNodes      = 32
	maxShards     = 64
	maxPartitions = 10_000
	maxBytes      = 1 << 30
	maxTime       = 30 * Day
)

// The valid values of a fault's names.
var (
	actionNames = plannedActions()
	roles       = []string{"", RoleLeader, RoleFollower, RoleLastInSync}
	points      = []Point{
		AtSubmit, AtSubmitted, AtCompleted, AtEvent, AtDelivered, AtRequest, AtProduce, AtReply, AtReplied, AtBoot,
		AtPeerRequest, AtMessage,
	}
	targets = []string{
		"", InJournal, InPayload, InSegment, InHardState, InSidecar, InCheckpoint, InIndex, InDirect, InRecord,
		InTopics,
	}
	triggerOps = func() []string {
		names := []string{"", DurableWrite, DirectWrite, ControlWrite}
		for op := event.OpNone + 1; op <= event.OpSyncFs; op++ {
			names = append(names, op.String())
		}
		return names
	}()
)

// Validate returns an error for the first unknown name or out-of-range number in p. operations maps each client role
// to the operations that it can run. world.Validate supplies those, and also checks the names of probes.
func (p *Plan) Validate(operations map[string][]string) error {
	h := &p.Header
	if err := h.validate(slices.Sorted(maps.Keys(operations))); err != nil {
		return fmt.Errorf("header: %w", err)
	}
	for i := range p.Ops {
		if err := p.Ops[i].validate(h, operations); err != nil {
			return fmt.Errorf("operation %d: %w", i+1, err)
		}
	}
	ids := map[int]bool{}
	for i := range p.Faults {
		if ids[p.Faults[i].ID] {
			return fmt.Errorf("fault %d: another fault has the same ID", p.Faults[i].ID)
		}
		ids[p.Faults[i].ID] = true
		if err := p.Faults[i].validate(h); err != nil {
			return fmt.Errorf("fault %d: %w", p.Faults[i].ID, err)
		}
	}
	return nil
}

func (h *Header) validate(clientRoles []string) error {
	err := cmp.Or(
		oneOf("label", h.Label, []string{LabelSurvive, LabelDetect, LabelUnavailable}),
		checkNumbers("", reflect.ValueOf(h)),
		h.Outage.validate(h),
		h.Healing.validate(h),
		h.Budgets.validate(),
		h.SmallDisk.validate(h),
		within("rest_ns", 0, 60*event.Second, h.Rest),
		h.Capacity.validate(h),
		h.Aged.validate(h),
		h.Operator.validate(h),
		within("validation_timeouts", 0, 100, h.ValidationTimeouts),
		within("nodes", 0, maxNodes, h.Nodes),
		within("controllers", 0, h.NodeCount()-1, h.Controllers),
		within("racks", 0, maxNodes, h.Racks),
		within("shards", 0, maxShards, h.Shards),
		within("shard_counts", 0, maxShards, h.ShardCounts...),
		within("snapshot_piece", 0, maxBytes, h.SnapshotPiece),
		within("changes_per_step", 0, 1<<20, h.ChangesPerStep),
		within("turn", 1, 1<<20, h.Turn),
		within("net.buffer", 1, maxBytes, h.Net.Buffer),
		within("store.in_flight", 1, 1024, h.Store.InFlight),
		within("store.chunk_size", event.BlockSize, maxBytes, h.Store.ChunkSize),
		within("store.index_interval", 1, maxBytes, h.Store.IndexInterval),
		within("store.max_chunks", 1, 1024, h.Store.MaxChunks),
		within("store.max_frame", event.BlockSize, int(h.Store.ChunkSize), h.Store.MaxFrame),
	)
	if err != nil {
		return err
	}
	if h.NodeCount() > 1 {
		err = within("peer_net.buffer", 1, maxBytes, h.PeerNet.Buffer)
	}
	if h.Mirror != nil {
		err = cmp.Or(err, h.Mirror.validate())
	}
	if h.Transactions != nil {
		err = cmp.Or(err, within("transactions.plain_topics", 0, len(h.Topics)-1, h.Transactions.PlainTopics))
	}
	if h.BadDisk != nil {
		err = cmp.Or(err, within("bad_disk", 0, h.NodeCount()-1, *h.BadDisk))
	}
	for i := range h.Topics {
		t := &h.Topics[i]
		if reason := metadata.BadTopicName(t.Name); reason != "" {
			return fmt.Errorf("topic %q: %s", t.Name, reason)
		}
		err = cmp.Or(err, within("partitions of topic "+t.Name, 1, maxPartitions, t.Partitions, t.MaxPartitions()),
			within("replicas of topic "+t.Name, 0, h.BrokerCount(), int(t.Replicas)))
	}
	for i := range h.Clients {
		c := &h.Clients[i]
		if c.Role == Producer {
			err = cmp.Or(err, within("producer in_flight", 1, 5, c.InFlight))
		}
		err = cmp.Or(err, oneOf("client role", c.Role, clientRoles),
			within("client timeout_ns", 1, maxTime, c.Timeout),
			within("bootstrap broker", 0, h.BrokerCount()-1, c.Bootstrap...))
	}
	return err
}

func (op *Op) validate(h *Header, operations map[string][]string) error {
	if op.Operator {
		return op.validateForOperator(h)
	}
	if op.Target {
		return op.validateForTarget(h)
	}
	if err := within("client", 0, len(h.Clients)-1, op.Client); err != nil {
		return err
	}
	role, firstTopic := h.Clients[op.Client].Role, 0
	if strings.HasSuffix(op.Do, "-config") || op.Key != "" {
		firstTopic = -1
	}
	return cmp.Or(
		oneOf(role+" operation", op.Do, operations[role]),
		within("topic", firstTopic, len(h.Topics)-1, op.Topic),
		within("partition", 0, maxPartitions, op.Partition),
		within("extra", 0, maxPartitions, op.Extra),
		within("offset", 0, 1<<40, op.Offset),
		within("acks", -1, 1, op.Acks),
		within("records", 0, 1<<20, op.Records),
		within("bytes", 0, maxBytes/max(1, op.Records), op.Bytes),
		within("pause_ns", 0, maxTime, op.Pause),
		within("not_before_ns", 0, maxTime, op.NotBefore),
	)
}

func (f *Fault) validate(h *Header) error {
	if f.Target {
		return f.validateForTarget(h)
	}
	return cmp.Or(
		oneOf("action", f.Do, actionNames),
		oneOf("target", f.Where, targets),
		oneOf("trigger point", f.On.Point, points),
		oneOf("trigger role", f.On.Role, roles),
		oneOf("trigger op", f.On.Op, triggerOps),
		within("trigger node", 0, h.NodeCount()-1, f.On.Node),
		within("trigger topic", 0, max(0, len(h.Topics)-1), f.On.Topic),
		within("side", 0, h.NodeCount()-1, f.Side...),
		within("other", 0, h.NodeCount()-1, f.Other...),
		within("client", 0, max(0, len(h.Clients)-1), f.Client),
		within("frames", 0, 4, f.Frames),
		within("copies", 0, 4, f.Copies),
		checkNumbers("", reflect.ValueOf(f)),
		f.checkAction(),
	)
}

// checkAction returns an error if f lacks something that its action needs.
func (f *Fault) checkAction() error {
	if point := f.Kind().Point; point != "" && f.On.Point != point {
		return fmt.Errorf("action %q needs the trigger point %q, not %q", f.Do, point, f.On.Point)
	}
	if f.Do == DoPartition && !f.Isolate && (len(f.Side) == 0 || len(f.Other) == 0) {
		return fmt.Errorf("action %q separates no brokers: set isolate, or both side and other", f.Do)
	}
	if f.Do == DoBlock && (len(f.Side) == 0 || len(f.Other) == 0) {
		return fmt.Errorf("action %q separates no brokers: set both side and other", f.Do)
	}
	return nil
}

// signedFields are the numbers of headers and faults that may be negative.
var signedFields = []string{"wall_ms", "skews_ms", "step_ms", "ppm", "times"}

// checkNumbers rejects negative numbers and excessive durations anywhere in v, whose JSON path is given.
func checkNumbers(path string, v reflect.Value) (err error) {
	v = reflect.Indirect(v)
	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).IsZero() { // most are, and their names are slow to look up
				continue
			}
			if name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ","); !slices.Contains(signedFields, name) {
				err = cmp.Or(err, checkNumbers(strings.TrimPrefix(path+"."+name, "."), v.Field(i)))
			}
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			err = cmp.Or(err, checkNumbers(path, v.Index(i)))
		}
	case v.CanInt() && strings.HasSuffix(path, "_ns"):
		return within(path, 0, int64(maxTime), v.Int())
	case v.CanInt() && v.Int() < 0:
		return fmt.Errorf("%s is %d: it must not be negative", path, v.Int())
	}
	return err
}

func oneOf[S ~string](what string, got S, valid []S) error {
	if slices.Contains(valid, got) {
		return nil
	}
	return fmt.Errorf("unknown %s %q: use one of %q", what, got, valid)
}

func within[N cmp.Ordered](what string, lo, hi N, values ...N) error {
	for _, v := range values {
		if v < lo || v > hi {
			return fmt.Errorf("%s is %v: it must be from %v to %v", what, v, lo, hi)
		}
	}
	return nil
}
