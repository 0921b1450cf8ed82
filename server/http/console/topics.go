package console

import (
	"cmp"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/metrics"
)

// traits are the configs of a topic that change how a page presents it.
type traits struct{ compacted, tiered, deadLetters bool }

const cleanupPolicy = "cleanup.policy"

// readTraits returns traits by topic. It omits the topics whose configs are unavailable or hidden from the caller.
func readTraits(r *gateway.Request, topics []*logs.Topic) map[string]traits {
	var names []string
	for _, t := range topics {
		if r.Allowed(event.ACLTopic, t.Name, event.ACLDescribeConfigs) { // a denial would be written to the audit log
			names = append(names, t.Name)
		}
	}
	found := map[string]traits{}
	query := admin.ConfigQuery{Keys: []string{cleanupPolicy, metadata.RemoteEnable, metadata.DeadLetterEnable}}
	_ = query.Visit(r.Context(), r.Kafka().SeedBrokers()[0], names, func(name string, s admin.Settings) {
		if s.Err == nil {
			found[name] = traits{
				compacted:   strings.Contains(s.Value(cleanupPolicy), "compact"),
				tiered:      s.Value(metadata.RemoteEnable) == "true",
				deadLetters: s.Value(metadata.DeadLetterEnable) == "true",
			}
		}
	})
	return found
}

// measurement describes some topics. Only tiered topics have remote sizes.
type measurement struct {
	starts, ends, sizes, remoteSizes, refusals logs.Values
	traits                                     map[string]traits
	rates                                      map[string]*metrics.TopicRates
}

func measure(r *gateway.Request, topics ...*logs.Topic) *measurement {
	ctx, cl, m := r.Context(), r.Kafka(), &measurement{traits: readTraits(r, topics)}
	var requests sync.WaitGroup
	requests.Go(func() { m.starts = logs.Offsets(ctx, cl, logs.Earliest, topics...) })
	requests.Go(func() { m.ends = logs.Offsets(ctx, cl, logs.Latest, topics...) })
	requests.Go(func() { m.remoteSizes = remoteSizes(topics, m.traits, describeTiering(ctx, cl, topics, m.traits)) })
	requests.Go(func() { m.refusals = logs.Refusals(ctx, cl, topics...) })
	requests.Go(func() { m.rates = readTopicRates(r, topics) })
	m.sizes = logs.Sizes(ctx, cl, topics...)
	requests.Wait()
	return m
}

// extent returns the sums of a topic's partitions [low, high).
func (m *measurement) extent(topic string, low, high int) extent {
	total := func(v logs.Values) *int64 { return sum(v[topic][low:high]...) }
	e := extent{Start: total(m.starts), End: total(m.ends), Bytes: total(m.sizes), Tiered: m.remoteSizes[topic] != nil}
	for _, code := range m.refusals[topic][low:high] {
		// A broker that has just lost its leadership says nothing about its successor.
		if code > 0 && code != int64(kerr.NotLeaderForPartition.Code) &&
			code != int64(kerr.UnknownTopicOrPartition.Code) {
			e.Unwritable++
			e.Refusal = kerr.TypedErrorForCode(int16(code)).Message
		}
	}
	if e.Tiered {
		e.RemoteBytes = total(m.remoteSizes)
	}
	return e
}

// sum returns nil if a value is unknown.
func sum(values ...int64) *int64 {
	var total int64
	for _, v := range values {
		total += v
		if v < 0 {
			return nil
		}
	}
	return &total
}

// extent is the offsets and the size of a partition, or their sums.
type extent struct {
	Start *int64 `json:"start"`
	End   *int64 `json:"end"`
	Bytes *int64 `json:"bytes"` // on the leader's disk
	// Tiered is set if there is remote storage. Remote and local storage can hold the same records.
	Tiered      bool   `json:"tiered"`
	RemoteBytes *int64 `json:"remote_bytes"`
	// Unwritable counts the partitions whose leader rejects writes, and Refusal is the error of one.
	Unwritable int    `json:"unwritable"`
	Refusal    string `json:"refusal,omitempty"`
}

func listTopics(r *gateway.Request) (any, error) {
	type row struct {
		Name            string              `json:"name"`
		Internal        bool                `json:"internal"`
		Compacted       bool                `json:"compacted"`
		Partitions      int                 `json:"partitions"`
		Replicas        int                 `json:"replicas"`
		Offline         int                 `json:"offline"`
		UnderReplicated int                 `json:"under_replicated"`
		Traffic         *metrics.TopicRates `json:"traffic"`
		extent
	}
	topics, err := logs.List(r.Context(), r.Kafka())
	if err != nil {
		return nil, err
	}
	m := measure(r, topics...)
	rows := make([]row, len(topics))
	for i, t := range topics {
		rows[i] = row{Name: t.Name, Internal: t.Internal, Partitions: len(t.Partitions)}
		rows[i].extent = m.extent(t.Name, 0, len(t.Partitions))
		rows[i].Traffic = m.rates[t.Name]
		rows[i].Compacted = m.traits[t.Name].compacted
		for _, p := range t.Partitions {
			rows[i].Replicas = max(rows[i].Replicas, len(p.Replicas))
			if p.Leader < 0 {
				rows[i].Offline++
			} else if len(p.ISR) < len(p.Replicas) {
				rows[i].UnderReplicated++
			}
		}
	}
	return rows, nil
}

func describeTopic(r *gateway.Request) (any, error) {
	type row struct {
		logs.Partition
		extent
	}
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	m := measure(r, t)
	rows := make([]row, len(t.Partitions))
	for i, p := range t.Partitions {
		rows[i] = row{p, m.extent(t.Name, i, i+1)}
	}
	return map[string]any{"partitions": rows, "compacted": m.traits[t.Name].compacted, "traffic": m.rates[t.Name]}, nil
}

func createTopic(r *gateway.Request) (any, error) {
	var body struct {
		Name       string `json:"name"`
		Partitions int32  `json:"partitions"`
		Replicas   int16  `json:"replicas"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	if err := gateway.CheckID("name", body.Name); err != nil {
		return nil, err
	}
	_, err := admin.CreateTopic(r.Context(), r.Kafka(), body.Name, cmp.Or(body.Partitions, -1),
		cmp.Or(body.Replicas, -1), nil)
	return body, err
}

func deleteTopic(r *gateway.Request) (any, error) {
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	return struct{}{}, admin.DeleteTopic(r.Context(), r.Kafka(), t.Name)
}

type setting struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"` // in a request, nil restores the default
	Source string  `json:"source"`
}

func describeConfigs(r *gateway.Request) (any, error) {
	described, err := admin.ConfigQuery{}.Read(r.Context(), r.Kafka(), r.PathValue("topic"))
	settings := []setting{}
	for _, c := range described.Configs {
		settings = append(settings, setting{c.Name, c.Value, admin.SourceOf(c.Source)})
	}
	return settings, err
}

func addPartitions(r *gateway.Request) (any, error) {
	var body struct {
		Partitions int32 `json:"partitions"` // the new total
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	t, err := r.Topic()
	if err != nil {
		return nil, err
	}
	if int(body.Partitions) <= len(t.Partitions) {
		return nil, gateway.Invalidf("%s has %d partitions, and can only get more", t.Name, len(t.Partitions))
	}
	return body, admin.AlterTopic(r.Context(), r.Kafka(), t.Name, admin.TopicChange{Partitions: body.Partitions})
}

// alterConfig sets or removes a config. Unless the request is confirmed, it returns the loss that the change would
// cause, if there is one, and changes nothing.
func alterConfig(r *gateway.Request) (any, error) {
	var s struct {
		setting
		Confirmed bool `json:"confirmed"`
	}
	if err := r.ReadJSON(&s); err != nil {
		return nil, err
	}
	if err := gateway.CheckID("name", s.Name); err != nil {
		return nil, err
	}
	if s.Value != nil && len(*s.Value) > math.MaxInt16 {
		return nil, gateway.Invalidf("value must have at most %d bytes", math.MaxInt16)
	}
	change := kadm.AlterConfig{Op: kadm.SetConfig, Name: s.Name, Value: s.Value}
	if s.Value == nil {
		change.Op = kadm.DeleteConfig
	}
	ctx, topic, changes := r.Context(), r.PathValue("topic"), []kadm.AlterConfig{change}
	var result struct {
		Loss *logs.Loss `json:"loss"`
	}
	if !s.Confirmed {
		var err error
		_, result.Loss, err = logs.PreviewChange(ctx, r.Kafka(), topic, changes)
		if err != nil {
			return nil, err
		}
	}
	return result,
		admin.AlterTopic(ctx, r.Kafka(), topic, admin.TopicChange{Configs: changes, ValidateOnly: result.Loss != nil})
}

func findHot(r *gateway.Request) (any, error) {
	seconds, err := r.QueryInt("seconds", 300, 1, 365*24*3600)
	if err != nil {
		return nil, err
	}
	return logs.FindHot(r.Context(), r.Kafka(), r.PathValue("topic"), time.Duration(seconds)*time.Second)
}
