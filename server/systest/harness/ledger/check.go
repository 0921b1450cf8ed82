package ledger

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Verdict is the result of a check. For a correct log, only Read and Acked are nonzero.
type Verdict struct {
	Read       int // records
	Acked      int // records that were acknowledged when the check began
	Lost       int // acknowledged but missing
	Duplicated int // present more than once
	Moved      int // not at the acknowledged offset
	Reordered  int // out of their client's order
	Foreign    int // not sent by any client
	First      string
}

// OK reports whether the check found no violation.
func (v *Verdict) OK() bool { return v.First == "" }

// String returns the counts and the first violation.
func (v *Verdict) String() string {
	s := fmt.Sprintf("read=%d acked=%d lost=%d duplicated=%d moved=%d reordered=%d foreign=%d",
		v.Read, v.Acked, v.Lost, v.Duplicated, v.Moved, v.Reordered, v.Foreign)
	if v.First != "" {
		s += ": " + v.First
	}
	return s
}

func (v *Verdict) addViolation(count *int, format string, args ...any) {
	*count++
	if v.First == "" {
		v.First = fmt.Sprintf(format, args...)
	}
}

// Check reads every partition in full and compares it with the acknowledgements so far. Producers may keep running.
// It returns an error only if the log cannot be read.
func (l *Ledger) Check(ctx context.Context) (*Verdict, error) {
	l.checker = nil
	return l.CheckIncremental(ctx)
}

// CheckIncremental is like Check, but resumes where the previous check ended. It does not detect new damage below
// that point, unless the log has become shorter.
func (l *Ledger) CheckIncremental(ctx context.Context) (*Verdict, error) {
	if l.checker == nil {
		l.checker = newChecker(l)
	}
	c := l.checker
	c.verdict = Verdict{}
	for i, cl := range l.clients {
		c.acked[i] = cl.ackedOffsets()
	}
	ends, err := l.endOffsets(ctx)
	if err != nil {
		return nil, err
	}
	for p, end := range ends {
		if end < c.starts[p] {
			c.verdict.addViolation(&c.verdict.Lost, "partition %d ends at %d, but was previously read up to %d",
				p, end, c.starts[p])
			ends[p] = c.starts[p]
		}
	}
	if err := l.read(ctx, c.starts, ends, c.record); err != nil {
		return nil, err
	}
	c.starts = ends
	c.countLost()
	return &c.verdict, nil
}

// endOffsets returns the end offset of every partition. It retries while a new leader is not ready to report it, which
// can take longer than the client's own retries with their short backoff.
func (l *Ledger) endOffsets(ctx context.Context) ([]int64, error) {
	for {
		ends, err := l.listEndOffsets(ctx)
		if !errors.Is(err, kerr.OffsetNotAvailable) && !errors.Is(err, kerr.NotLeaderForPartition) {
			return ends, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (l *Ledger) listEndOffsets(ctx context.Context) ([]int64, error) {
	listed, err := kadm.NewClient(l.clients[0].kafka).ListEndOffsets(ctx, l.Topic)
	if err != nil {
		return nil, fmt.Errorf("list end offsets: %w", err)
	}
	ends := make([]int64, l.Partitions)
	for p := range ends {
		end, ok := listed.Lookup(l.Topic, int32(p))
		if !ok || end.Err != nil {
			return nil, fmt.Errorf("end of partition %d: %w", p, end.Err)
		}
		ends[p] = end.Offset
	}
	return ends, nil
}

// read calls each for the records in [starts[p], ends[p]) of every partition p, in offset order.
func (l *Ledger) read(ctx context.Context, starts, ends []int64, each func(*kgo.Record)) error {
	from, left := map[int32]kgo.Offset{}, 0
	for p, end := range ends {
		if end > starts[p] {
			from[int32(p)] = kgo.NewOffset().At(starts[p])
			left++
		}
	}
	if left == 0 {
		return nil
	}
	reader, err := Connect(l.Address, append(slices.Clone(l.Connection),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{l.Topic: from}),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), // a missing offset must surface as an error
	)...)
	if err != nil {
		return err
	}
	defer reader.Close()
	for left > 0 {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err0(); err != nil {
			return fmt.Errorf("%d partitions were not read to their end offsets %v: %w", left, ends, err)
		}
		for _, e := range fetches.Errors() {
			return fmt.Errorf("read partition %d: %w", e.Partition, e.Err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Offset < ends[r.Partition] {
				each(r)
			}
			if r.Offset == ends[r.Partition]-1 {
				left--
			}
		})
	}
	return nil
}

// checker holds the state of a series of incremental checks. acked, seen and next are indexed by client and
// partition.
type checker struct {
	ledger  *Ledger
	acked   [][][]int64
	seen    [][][]bool
	next    [][]int // next expected record number
	starts  []int64 // by partition: the first offset that was not read
	verdict Verdict
}

func newChecker(l *Ledger) *checker {
	c := &checker{ledger: l, acked: make([][][]int64, l.Clients), starts: make([]int64, l.Partitions)}
	for range l.Clients {
		c.seen = append(c.seen, make([][]bool, l.Partitions))
		c.next = append(c.next, make([]int, l.Partitions))
	}
	return c
}

func (c *checker) record(r *kgo.Record) {
	v := &c.verdict
	v.Read++
	at := fmt.Sprintf("partition %d offset %d", r.Partition, r.Offset)
	client, n, ours := c.ledger.identify(r)
	if !ours {
		v.addViolation(&v.Foreign, "%s holds %.40q", at, r.Value)
		return
	}
	p := r.Partition
	seen := &c.seen[client][p]
	for len(*seen) <= n {
		*seen = append(*seen, false)
	}
	switch {
	case (*seen)[n]:
		v.addViolation(&v.Duplicated, "%s holds record %d of client %d again", at, n, client)
		return
	case n != c.next[client][p]:
		v.addViolation(&v.Reordered, "%s holds record %d of client %d, want %d", at, n, client, c.next[client][p])
	}
	(*seen)[n] = true
	c.next[client][p] = max(c.next[client][p], n+1)
	if n < len(c.acked[client][p]) {
		if acked := c.acked[client][p][n]; acked >= 0 && acked != r.Offset {
			v.addViolation(&v.Moved, "%s holds record %d of client %d, acknowledged at offset %d", at, n, client, acked)
		}
	}
}

// identify returns the client and record number of r. ours is false if no client would send r to that partition.
func (c *Config) identify(r *kgo.Record) (client, n int, ours bool) {
	var partition int
	_, err := fmt.Sscanf(string(r.Value[:min(len(r.Value), 60)]), "%d/%d/%d ", &client, &partition, &n)
	return client, n, err == nil && client >= 0 && client < c.Clients && n >= 0 && partition == int(r.Partition) &&
		bytes.Equal(r.Value, c.value(client, partition, n))
}

// countLost reports the acknowledged records that were not read.
func (c *checker) countLost() {
	v := &c.verdict
	for client, partitions := range c.acked {
		for p, offsets := range partitions {
			for n, offset := range offsets {
				if offset < 0 {
					continue
				}
				v.Acked++
				if seen := c.seen[client][p]; n >= len(seen) || !seen[n] {
					v.addViolation(&v.Lost,
						"record %d of client %d, acknowledged at offset %d of partition %d, is missing",
						n, client, offset, p)
				}
			}
		}
	}
}
