package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// TieredPartition is a leader's report on a tiered partition. Remote storage holds the offsets [LogStart, RemoteEnd),
// and the leader's disk those from LocalStart on.
type TieredPartition struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	Leader        int32  `json:"leader"`
	LogStart      int64  `json:"log_start"`
	LocalStart    int64  `json:"local_start"`
	RemoteEnd     int64  `json:"remote_end"`
	HighWatermark int64  `json:"high_watermark"`
	RemoteBytes   int64  `json:"remote_bytes"` // -1 if the leader has not loaded the manifest
	PendingBytes  int64  `json:"pending_bytes"`
	Problem       string `json:"problem,omitempty"`

	State    event.TierState `json:"-"`
	RemoteID event.UUID      `json:"-"` // see event.TierStatus
}

// Tiering is the state of tiered storage in a cluster.
type Tiering struct {
	Partitions []TieredPartition `json:"partitions"`
	// Unknown lists the partitions, tiered or not, whose leader gave no report, each with the reason.
	Unknown  []string  `json:"unknown"`
	Findings []Finding `json:"findings"`
	// Incomplete has the topics with a partition in Unknown.
	Incomplete map[string]bool `json:"-"`

	failure error // of a request to a leader
}

// DescribeTiering asks the leaders of topics for the state of tiered storage.
func DescribeTiering(ctx context.Context, cl Client, topics []Topic) *Tiering {
	ctx, cancel := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancel()
	t := &Tiering{Partitions: []TieredPartition{}, Unknown: []string{}, Findings: []Finding{}}
	t.Incomplete = map[string]bool{}
	var mu sync.Mutex
	probes := process.NewGroup(ctx)
	for _, leader := range leadersOf(topics) {
		probes.Go(func() {
			found, unknown, err := describeLed(ctx, cl, leader, topics)
			mu.Lock()
			defer mu.Unlock()
			t.failure = cmp.Or(t.failure, err)
			t.Partitions = append(t.Partitions, found...)
			for _, p := range unknown {
				t.Unknown = append(t.Unknown, fmt.Sprintf("%s-%d (%s)", p.Topic, p.Partition, p.Error))
				t.Incomplete[p.Topic] = true
			}
		})
	}
	probes.Wait()
	slices.Sort(t.Unknown)
	slices.SortFunc(t.Partitions, func(a, b TieredPartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	t.addFinding()
	t.Partitions = slices.DeleteFunc(t.Partitions, func(p TieredPartition) bool {
		return !p.State.Active && p.PendingBytes == 0
	})
	return t
}

// describeLed asks one leader. If the request fails, all of its partitions are unknown.
func describeLed(
	ctx context.Context, cl Client, leader int32, topics []Topic,
) (found []TieredPartition, unknown []PartitionResult, err error) {
	req := probeRequest(leader, topics, event.TimestampTierStatus)
	resp, err := req.RequestWith(ctx, To(cl, leader))
	if leader < 0 {
		err = kerr.LeaderNotAvailable
	}
	if err != nil {
		for _, t := range req.Topics {
			for _, p := range t.Partitions {
				unknown = append(unknown, PartitionResult{t.Topic, p.Partition, err.Error()})
			}
		}
		return nil, unknown, fmt.Errorf("ask broker %d for the state of tiering: %w", leader, err)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if s := api.TierStatus(&p); s != nil {
				found = append(found, TieredPartition{
					Topic: t.Topic, Partition: p.Partition, Leader: leader, LogStart: s.LogStart,
					LocalStart: s.LocalStart, RemoteEnd: s.State.End, HighWatermark: s.HighWatermark,
					RemoteBytes: s.RemoteBytes, PendingBytes: s.PendingBytes, Problem: s.Problem, State: s.State,
					RemoteID: s.RemoteID,
				})
			} else if p.ErrorCode != 0 {
				reason := kerr.TypedErrorForCode(p.ErrorCode).Message
				unknown = append(unknown, PartitionResult{t.Topic, p.Partition, reason})
			}
		}
	}
	return found, unknown, nil
}

// onlyStoreProblem reports whether p says nothing about the partition. A leader that cannot use the object store
// reports that for all its partitions, including those that are not tiered.
func (p *TieredPartition) onlyStoreProblem() bool {
	return !p.State.Active && p.PendingBytes == 0 && p.HighWatermark == 0
}

// addFinding reports each distinct problem once, with the first tiered partition that has it, or else with a broker.
// It counts the tiered partitions that have a problem or, if there are none, the problems.
func (t *Tiering) addFinding() {
	var reasons []string
	seen, count := map[string]bool{}, 0
	add := func(where, problem string) {
		if !seen[problem] {
			seen[problem] = true
			reasons = append(reasons, where+": "+problem)
		}
	}
	for _, p := range t.Partitions {
		if p.Problem != "" && !p.onlyStoreProblem() {
			count++
			add(fmt.Sprintf("broker %d, %s-%d", p.Leader, p.Topic, p.Partition), p.Problem)
		}
	}
	for _, p := range t.Partitions {
		if p.Problem != "" {
			add(fmt.Sprintf("broker %d", p.Leader), p.Problem)
		}
	}
	if len(reasons) > 0 {
		t.Findings = append(t.Findings,
			newFinding(finding.RemoteStorageFailing, cmp.Or(count, len(reasons)), summarize(reasons)))
	}
}

// checkTiering adds the finding of tiered storage. It skips leaders that have other findings.
func (c *Cluster) checkTiering(ctx context.Context, cl Client, topics []Topic) {
	topics = slices.Clone(topics)
	for i := range topics {
		topics[i].Partitions = slices.DeleteFunc(slices.Clone(topics[i].Partitions), func(p Partition) bool {
			return !slices.ContainsFunc(c.Brokers, func(b Broker) bool {
				return b.Node == p.Leader && !b.Fenced && b.Error == ""
			})
		})
	}
	tiering := DescribeTiering(ctx, cl, topics)
	c.noteFailure(finding.RemoteStorageFailing.ID, tiering.failure)
	c.Findings = append(c.Findings, tiering.Findings...)
}
