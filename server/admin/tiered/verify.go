package tiered

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
)

// parallelSegments is the number of segments that are read at a time.
const parallelSegments = 8

// leaderTimeout is how long a verification waits for a partition to have a leader that responds.
const leaderTimeout = 30 * time.Second

// Report is the result of verifying or restoring one partition.
type Report struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Start     int64    `json:"start"` // the store holds the offsets [Start, End)
	End       int64    `json:"end"`
	Segments  int      `json:"segments"`
	Bytes     int64    `json:"bytes"`
	Orphans   int      `json:"unreferenced_objects"` // uploads in progress, or waiting for a sweep
	Problems  []string `json:"problems"`
	Notes     []string `json:"notes,omitempty"`
}

func (p *Partition) report(topic string) Report {
	r := Report{
		Topic: topic, Partition: p.TP.Partition, Orphans: len(p.Sizes), Notes: p.Notes,
		Problems: append([]string{}, p.Problems...),
	}
	if m := p.Manifest; m != nil {
		r.Start, r.End, r.Segments, r.Orphans = m.Start, m.End(), len(m.Segments), 0
		for _, s := range m.Segments {
			r.Bytes += s.Size
		}
		for key := range p.Sizes {
			if id, ok := tier.ParseKey(p.TP, key); !ok || id != p.Ref.ID && !m.HasSegment(id) {
				r.Orphans++
			}
		}
	}
	return r
}

// Verifier checks the objects of partitions against their manifests.
type Verifier struct {
	Store objectstore.Store
	Quick bool   // check the sizes of data objects instead of reading them
	Step  func() // called after each segment, on one goroutine at a time; may be nil
}

// Verify checks a partition from Scan or Committed. An error means that the store could not be read.
func (v *Verifier) Verify(ctx context.Context, topic string, p *Partition) (Report, error) {
	r := p.report(topic)
	problems, err := v.readSegments(ctx, p, nil)
	r.Problems = slices.Compact(slices.Sorted(slices.Values(append(r.Problems, problems...))))
	if r.Problems == nil {
		r.Problems = []string{}
	}
	return r, err
}

// readSegments reads and checks all segments of p. If keep is not nil, it gets every object that exists, with the key.
func (v *Verifier) readSegments(
	ctx context.Context, p *Partition, keep func(key string, data []byte) error,
) (problems []string, err error) {
	if p.Manifest == nil {
		return nil, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex
	var running sync.WaitGroup
	slots := make(chan struct{}, parallelSegments)
	for i := 0; i < len(p.Manifest.Segments) && ctx.Err() == nil; i++ {
		slots <- struct{}{}
		running.Go(func() {
			found, err := v.readSegment(ctx, p, &p.Manifest.Segments[i], keep)
			<-slots
			if err != nil {
				cancel(err)
			}
			mu.Lock()
			defer mu.Unlock()
			problems = append(problems, found...)
			if v.Step != nil {
				v.Step()
			}
		})
	}
	running.Wait()
	return problems, context.Cause(ctx)
}

func (v *Verifier) readSegment(
	ctx context.Context, p *Partition, s *tier.Segment, keep func(string, []byte) error,
) (problems []string, failure error) {
	// load returns nil for an object that is missing or could not be read.
	load := func(key string, size int64) []byte {
		data, err := read(ctx, v.Store, key, size)
		if errors.Is(err, objectstore.ErrNotFound) {
			problems = append(problems, describe(s, key, "is missing"))
			return nil
		}
		if err == nil && keep != nil {
			err = keep(key, data)
		}
		if err != nil {
			failure = err
			return nil
		}
		return data
	}
	key := tier.IndexKey(p.TP, s.Index.ID)
	index := load(key, int64(s.Index.Size))
	if index == nil {
		return problems, failure
	}
	blocks, err := s.DecodeIndex(index)
	if err != nil {
		return append(problems, describe(s, key, "is corrupt: "+err.Error())), nil
	}
	for len(blocks) > 0 && failure == nil {
		n := 1
		for n < len(blocks) && blocks[n].Part == blocks[0].Part {
			n++
		}
		part, size := blocks[:n], int64(blocks[n-1].Pos)+blocks[n-1].Length()
		key, blocks = tier.DataKey(p.TP, s.Index.ID, part[0].Part), blocks[n:]
		switch listed, ok := p.Sizes[key]; {
		case v.Quick && !ok:
			problems = append(problems, describe(s, key, "is missing"))
		case v.Quick && listed != size:
			problems = append(problems, describe(s, key, fmt.Sprintf("has %d bytes instead of %d", listed, size)))
		case !v.Quick:
			data := load(key, size)
			bad := slices.IndexFunc(part, func(b tier.Block) bool {
				return !b.Verify(data[min(int(b.Pos), len(data)):])
			})
			if data != nil && bad >= 0 {
				problems = append(problems, describe(s, key, fmt.Sprintf(
					"is corrupt: the checksum of the block that ends at offset %d does not match", part[bad].End)))
			}
		}
	}
	return problems, failure
}

// Committed returns a partition of a running cluster, with the manifest that its metadata log names.
func Committed(ctx context.Context, store objectstore.Store, tp event.TP, state event.TierState) (*Partition, error) {
	p, err := listPartition(ctx, store, tp)
	if err != nil || state.Manifest == (event.ObjectRef{}) {
		return p, err
	}
	key := tier.ManifestKey(tp, state.Manifest.ID)
	data, err := read(ctx, store, key, int64(state.Manifest.Size))
	if errors.Is(err, objectstore.ErrNotFound) {
		p.Problems = append(p.Problems, "object "+key+", the committed manifest, is missing")
		return p, nil
	} else if err != nil {
		return nil, err
	}
	if m, err := tier.DecodeManifest(data); err != nil {
		p.Problems = append(p.Problems, fmt.Sprintf("object %s, the committed manifest, is corrupt: %v", key, err))
	} else if tier.RefTo(state.Manifest.ID, data) != state.Manifest {
		p.Problems = append(p.Problems, "object "+key+" is not the manifest that was committed")
	} else {
		p.Manifest, p.Ref = m, state.Manifest
	}
	return p, nil
}

// askLeader returns the state of a partition, and the topic ID of its objects. A verification can take hours, so the
// leader in topic may be outdated.
func askLeader(
	ctx context.Context, cl *kgo.Client, topic admin.Topic, number int32,
) (state event.TierState, remoteID event.UUID, err error) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	err = retry.Do(ctx, retry.Every(250*time.Millisecond), func() (again bool, err error) {
		topic.Partitions = slices.DeleteFunc(slices.Clone(topic.Partitions), func(p admin.Partition) bool {
			return p.Partition != number
		})
		t := admin.DescribeTiering(ctx, cl, []admin.Topic{topic})
		switch {
		case len(t.Partitions) > 0:
			state, remoteID = t.Partitions[0].State, t.Partitions[0].RemoteID
			return false, nil
		case len(t.Unknown) == 0:
			return false, fmt.Errorf("the leader of %s-%d no longer reports it as tiered: try again",
				topic.Name, number)
		}

		current, err := admin.FindTopic(ctx, cl, topic.Name)
		if errors.Is(err, kerr.UnknownTopicOrPartition) || err == nil && current.ID != topic.ID {
			return false, fmt.Errorf("topic %q was deleted during its verification: try again", topic.Name)
		}
		if err == nil {
			topic = current
		}
		return true, fmt.Errorf("no leader has reported on %s for %v: try again, or use --from",
			t.Unknown[0], leaderTimeout)
	})
	return state, remoteID, err
}

// VerifyLive checks a partition of a running cluster. Its leader may meanwhile replace the manifest and delete
// segments, so a problem counts only if its object is still referenced afterwards.
func (v *Verifier) VerifyLive(
	ctx context.Context, cl *kgo.Client, topic admin.Topic, number int32,
) (r Report, err error) {
	current := func() (p *Partition, err error) {
		var last event.TierState
		for range 10 {
			var state event.TierState
			var remoteID event.UUID
			state, remoteID, err = askLeader(ctx, cl, topic, number)
			if err != nil {
				return nil, err
			}
			if p != nil && state.Manifest == last.Manifest {
				break
			}
			p, err = Committed(ctx, v.Store, event.TP{Topic: remoteID, Partition: number}, state)
			last = state
			if err != nil || len(p.Problems) == 0 {
				break
			}
		}
		return p, err
	}
	p, err := current()
	if err != nil {
		return r, err
	}
	r, err = v.Verify(ctx, topic.Name, p)
	if err != nil || len(r.Problems) == 0 || p.Manifest == nil {
		return r, err
	}
	now, err := current()
	if err != nil || now.Manifest == nil {
		return r, err
	}
	for _, s := range p.Manifest.Segments {
		if !now.Manifest.HasSegment(s.Index.ID) {
			for _, key := range segmentKeys(p.TP, &s) {
				r.Problems = slices.DeleteFunc(r.Problems, func(x string) bool {
					return x == describe(&s, key, "is missing")
				})
			}
		}
	}
	return r, nil
}
