package groups

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Every acknowledged record ends accepted or dead-lettered, and none is delivered after its acceptance was confirmed,
// while brokers and members are killed.
func TestNightly_ShareGroupUnderKills(t *testing.T) {
	c := start(t, partitions, "offsets.topic.segment.bytes=65536", "log.cleaner.backoff.ms=1000",
		"group.share.session.timeout.ms=6000", "group.share.heartbeat.interval.ms=1000",
		"group.share.record.lock.duration.ms=5000", "errors.deadletterqueue.auto.create.topics.enable=true")
	for _, b := range c.Brokers { // so that each has the configs
		if r := process.Run(t, timeout, highwater, "group", "config", "share", "-b", b.Address,
			"share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq.events",
			"errors.deadletterqueue.copy.record.enable=true"); r.Code != 0 {
			t.Fatal(r.Stderr)
		}
	}
	s := &shareGroup{outcomes: map[position]uint64{}, confirmed: map[position]time.Time{}}
	g := &group{start: s.join}
	for i := range g.stop {
		g.stop[i] = s.join(t, c)
	}
	var load sync.WaitGroup
	var produced map[position]uint64
	defer load.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), *duration)
	defer cancel()
	producer := connect(t, c, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.UnknownTopicRetries(-1))
	load.Go(func() { produced = produce(ctx, t, producer) })
	injectFaults(ctx, t, c, []*group{g})
	load.Wait()
	s.verify(t, c, produced)
}

type shareGroup struct {
	mu        sync.Mutex
	outcomes  map[position]uint64 // the values that were accepted or dead-lettered
	confirmed map[position]time.Time
}

func (s *shareGroup) join(t *testing.T, c *target.Cluster) (stop func(kill bool)) {
	var failed atomic.Bool
	cl := connect(t, c, kgo.ShareGroup("share"), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, r kgo.ShareAckResults) { failed.CompareAndSwap(false, !r.Ok()) }))
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for previous := time.Now(); ctx.Err() == nil; {
			begun := time.Now()
			failed.Store(false)
			accepted := s.process(t, cl.PollFetches(ctx).Records(), previous)
			previous = begun
			if cl.FlushAcks(ctx) == nil && !failed.Load() {
				s.mu.Lock()
				for _, at := range accepted {
					s.confirmed[at] = time.Now()
				}
				s.mu.Unlock()
			}
		}
	})
	t.Cleanup(running.Wait)
	return func(kill bool) {
		cancel()
		running.Wait()
		if kill {
			cl.disconnect()
		}
		cl.Close()
	}
}

// process acknowledges records that the client received after the given time, and returns those that it accepts.
func (s *shareGroup) process(t *testing.T, records []*kgo.Record, after time.Time) (accepted []position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range records {
		at, n := position{r.Partition, r.Offset}, binary.BigEndian.Uint64(r.Value)
		if when, ok := s.confirmed[at]; ok && when.Before(after) {
			t.Errorf("%+v was delivered %s after its acceptance was confirmed", at, time.Since(when))
		}
		switch {
		case n%101 == 0:
			r.Ack(kgo.AckReject)
		case n%499 == 0, n%13 == 0 && r.DeliveryCount() == 1:
			r.Ack(kgo.AckRelease)
		default:
			r.Ack(kgo.AckAccept)
			s.outcomes[at], accepted = n, append(accepted, at)
		}
	}
	return accepted
}

func (s *shareGroup) verify(t *testing.T, c *target.Cluster, produced map[position]uint64) {
	reader, letters := connect(t, c, kgo.ConsumeTopics("dlq.events")), 0
	target.Eventually(t, timeout, func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		records := reader.PollFetches(ctx).Records()
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, r := range records {
			var at position
			fmt.Sscan(string(r.Headers[1].Value)+" "+string(r.Headers[2].Value), &at.partition, &at.offset)
			s.outcomes[at], letters = binary.BigEndian.Uint64(r.Value), letters+1
		}
		for at, n := range produced {
			if s.outcomes[at] != n {
				return fmt.Errorf("record %d at %+v was neither accepted nor dead-lettered", n, at)
			}
		}
		t.Logf("%d records, %d confirmed acceptances, %d dead letters", len(produced), len(s.confirmed), letters)
		if len(s.confirmed) <= len(produced)/2 {
			t.Error("too few acceptances were confirmed to check redelivery")
		}
		return nil
	})
}
