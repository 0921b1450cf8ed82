package soak

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// runMembers keeps two members of a group running. Each leaves after about a minute, and is replaced.
func (s *soak) runMembers(name string, member func(ctx context.Context, id int) error) {
	for id := range 2 {
		s.readers.repeat(name, time.Second, func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 30*time.Second+rand.N(time.Minute))
			defer cancel()
			return member(ctx, id)
		})
	}
}

// startGroups consumes a stream with both group protocols. A group may repeat records, but may not skip one.
func (s *soak) startGroups(st *stream) {
	for name, protocol := range map[string]kgo.Opt{
		"classic": kgo.Balancers(kgo.CooperativeStickyBalancer()), "kip848": kgo.ServerSideBalancer(),
	} {
		var mu sync.Mutex
		var next offsets
		consumed := s.newCounter(name)
		consume := func(r *kgo.Record) error {
			mu.Lock()
			defer mu.Unlock()
			if r.Offset > next[r.Partition] {
				return fmt.Errorf("partition %d skipped from offset %d to %d", r.Partition, next[r.Partition], r.Offset)
			} else if r.Offset == next[r.Partition] {
				next[r.Partition]++
				consumed.addIn(r.Partition)
			}
			return st.check(r, r.Offset)
		}
		s.runMembers("group "+name, func(ctx context.Context, _ int) error {
			cl := s.connect("app", protocol, kgo.ConsumerGroup(name), kgo.ConsumeTopics(st.topic),
				kgo.AutoCommitInterval(time.Second))
			defer cl.Close()
			for target.Sleep(ctx, 2*tick) {
				records, err := poll(ctx, cl)
				for i := 0; i < len(records) && err == nil; i++ {
					err = consume(records[i])
				}
				if err != nil {
					return err
				}
			}
			return nil
		})
		s.drained = append(s.drained, func() error {
			stored, err := kadm.NewClient(s.admin).FetchOffsets(s.ctx, name)
			var committed offsets
			for p := range int32(partitions) {
				committed[p] = stored[st.topic][p].At
			}
			mu.Lock()
			defer mu.Unlock()
			return errors.Join(err, st.reached("group "+name, next), st.reached("the commit of "+name, committed))
		})
	}
}

// startTransactions copies a stream twice in transactions, of which some abort and some are abandoned. The second
// stage reads the first one's transactions. Its output must equal the stream.
func (s *soak) startTransactions(st *stream) {
	s.createTopic("staged", "segment.bytes=1048576 retention.ms=%d", s.retention())
	s.createTopic("output", "%s retention.ms=-1", tiered)
	commits, aborts := s.newCounter("commits"), s.newCounter("aborts")
	stage := func(from, to string, protocol kgo.Opt) {
		s.runMembers("transactions to "+to, func(ctx context.Context, id int) error {
			session, err := kgo.NewGroupTransactSession(s.options("app", protocol, kgo.ConsumerGroup(to),
				kgo.ConsumeTopics(from), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
				kgo.TransactionalID(fmt.Sprint(to, id)), kgo.TransactionTimeout(20*time.Second),
				kgo.ProducerBatchCompression(kgo.NoCompression()))...)
			if err != nil {
				return err
			}
			defer session.Close()
			for target.Sleep(ctx, time.Second) {
				records, err := poll(s.ctx, session.Client())
				if err != nil {
					return err
				} else if len(records) == 0 {
					continue
				}
				switch committed, err := s.transact(session, records, to); {
				case err != nil:
					return nil // the next member fences this one
				case committed:
					commits.add()
				default:
					aborts.add()
				}
			}
			return nil
		})
	}
	stage(st.topic, "staged", kgo.Balancers(kgo.RangeBalancer()))
	stage("staged", "output", kgo.ServerSideBalancer())
	s.follow("output", st)
}

// transact copies records to a topic in one transaction. After an error the session is unusable.
func (s *soak) transact(session *kgo.GroupTransactSession, records []*kgo.Record, to string) (bool, error) {
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	commit := rand.N(8) > 0
	var copies []*kgo.Record
	for _, r := range records {
		if !commit {
			r.Value = []byte("aborted")
		}
		copies = append(copies, &kgo.Record{Topic: to, Partition: r.Partition, Value: r.Value})
	}
	if err := session.Begin(); err != nil {
		return false, err
	}
	if err := session.ProduceSync(ctx, copies...).FirstErr(); err != nil {
		return false, err
	}
	if rand.N(100) == 0 {
		return false, errors.New("abandoned")
	}
	return session.End(ctx, kgo.TransactionEndTry(commit))
}

type position struct {
	partition int32
	offset    int64
}

// shareGroup checks that every record is accepted or becomes a dead letter, and that none is delivered after its
// acceptance was confirmed.
type shareGroup struct {
	*stream
	finishedRecords *counter

	mu        sync.Mutex
	next      offsets           // the first unfinished record
	finished  map[position]bool // after next
	confirmed map[position]time.Time
}

func (s *soak) startShareGroup(st *stream) {
	s.createTopic("dlq.events", "errors.deadletterqueue.group.enable=true")
	s.run(s.brokers[0], "group config share share.auto.offset.reset=earliest "+
		"errors.deadletterqueue.topic.name=dlq.events errors.deadletterqueue.copy.record.enable=true")
	s.awaitHealthy()
	g := &shareGroup{
		stream: st, finishedRecords: s.newCounter("share"), finished: map[position]bool{},
		confirmed: map[position]time.Time{},
	}
	s.runMembers("share group", func(ctx context.Context, _ int) error {
		var failed atomic.Bool
		cl := s.connect("app", kgo.ShareGroup("share"), kgo.ConsumeTopics(st.topic),
			kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) { failed.CompareAndSwap(false, !r.Ok()) }))
		defer cl.Close()
		for target.Sleep(ctx, tick) {
			failed.Store(false)
			records, err1 := poll(ctx, cl)
			accepted, err2 := g.acknowledge(records)
			if err := errors.Join(err1, err2); err != nil {
				return err
			}
			if cl.FlushAcks(ctx) == nil && !failed.Load() {
				g.confirm(accepted)
			}
		}
		return nil
	})
	reader, letters := s.connect("app", kgo.ConsumeTopics("dlq.events")), s.newCounter("dead")
	s.Cleanup(reader.Close)
	s.readers.repeat("dead letters", time.Second, func(ctx context.Context) error {
		records, err := poll(ctx, reader)
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, r := range records {
			fmt.Sscan(string(r.Headers[1].Value)+" "+string(r.Headers[2].Value), &r.Partition, &r.Offset)
			err = errors.Join(err, st.check(r, r.Offset))
			g.finish(position{r.Partition, r.Offset})
			letters.add()
		}
		return err
	})
	s.drained = append(s.drained, func() error {
		g.mu.Lock()
		defer g.mu.Unlock()
		return st.reached("the share group", g.next)
	})
}

// fetchAge bounds the time between a fetch and the poll that returns its records: a client fetches ahead, and waits
// for a paused broker.
const fetchAge = 30 * time.Second

// acknowledge returns the records that it accepts.
func (g *shareGroup) acknowledge(records []*kgo.Record) (accepted []position, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range records {
		at := position{r.Partition, r.Offset}
		if when, ok := g.confirmed[at]; ok && time.Since(when) > fetchAge {
			return nil, fmt.Errorf("%+v was delivered %s after its acceptance was confirmed", at, time.Since(when))
		}
		if err := g.check(r, r.Offset); err != nil {
			return nil, err
		}
		switch {
		case r.Offset%101 == 0:
			r.Ack(kgo.AckReject)
		case r.Offset%499 == 0, r.Offset%13 == 0 && r.DeliveryCount() == 1:
			r.Ack(kgo.AckRelease)
		default:
			r.Ack(kgo.AckAccept)
			g.finish(at)
			accepted = append(accepted, at)
		}
	}
	return accepted, nil
}

// confirm records that the broker has confirmed acceptances, and forgets old confirmations.
func (g *shareGroup) confirm(accepted []position) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, at := range accepted {
		g.confirmed[at] = time.Now()
	}
	if len(g.confirmed) > 100_000 {
		maps.DeleteFunc(g.confirmed, func(_ position, when time.Time) bool { return time.Since(when) > timeout })
	}
}

// finish advances g.next. The caller holds g.mu.
func (g *shareGroup) finish(at position) {
	if at.offset >= g.next[at.partition] {
		g.finished[at] = true
	}
	for at.offset = g.next[at.partition]; g.finished[at]; at.offset++ {
		delete(g.finished, at)
		g.next[at.partition]++
		g.finishedRecords.addIn(at.partition)
	}
}
