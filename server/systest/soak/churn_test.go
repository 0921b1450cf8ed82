package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/systest/torture"
)

// startChurn keeps creating and deleting topics, and reassigning partitions.
func (s *soak) startChurn() {
	topics, n := s.newCounter("topics"), 0
	s.writers.repeat("churn", time.Second, func(context.Context) error {
		n++
		topic := fmt.Sprint("churn-", n)
		checked, err := s.checkHistory(topic)
		if err != nil {
			return fmt.Errorf("%s: %w", topic, err)
		} else if checked {
			topics.add()
		}
		return target.Retry(s.ctx, timeout, func() error {
			_, err := kadm.NewClient(s.admin).DeleteTopic(s.ctx, topic)
			if errors.Is(err, kerr.UnknownTopicOrPartition) {
				return nil
			}
			return err
		})
	})
	moves := s.newCounter("moves")
	lasting := []string{"bulk", "events", "staged", "output", "table", "__consumer_offsets", "__transaction_state"}
	s.writers.repeat("reassignment", 15*time.Second, func(context.Context) error {
		defer moves.add()
		return s.move(lasting[rand.N(len(lasting))], rand.Int32N(partitions))
	})
}

// checkHistory creates a topic, runs the clients of the torture test on it while a partition moves, and checks their
// history. checked is false if a fault has interrupted the creation.
func (s *soak) checkHistory(topic string) (checked bool, err error) {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	dir := s.TempDir()
	defer os.RemoveAll(dir) // An hour has many topics.
	seeds := []string{s.brokers[0].plaintext, s.brokers[1].plaintext, s.brokers[2].plaintext}
	load, err := torture.StartLoad(ctx, seeds, topic, 2, 15, dir)
	if err != nil {
		return false, nil
	}
	err = errors.Join(torture.AwaitAcks(ctx, load, 25), s.move(topic, 0), torture.AwaitAcks(ctx, load, 25))
	return true, errors.Join(err, torture.Check(load.Finish(ctx)))
}

// move removes a random replica of a partition, and then adds one on a random broker, which copies it from scratch.
// Broker 1 gets back exactly the replicas that it loses. Its open files and disk use follow the number of its replicas,
// so a drift in that number would hide a leak or look like one.
func (s *soak) move(topic string, partition int32) error {
	adm := kadm.NewClient(s.admin)
	var kept []int32
	err := target.Retry(s.ctx, timeout, func() error {
		topics, err := adm.ListTopics(s.ctx, topic)
		kept = topics[topic].Partitions[partition].ISR
		if len(kept) < replicas {
			return errors.Join(err, fmt.Errorf("%s-%d has the in-sync replicas %v", topic, partition, kept))
		}
		return nil
	})
	if err != nil {
		return err
	}
	kept = slices.Clone(kept)
	rand.Shuffle(len(kept), func(i, j int) { kept[i], kept[j] = kept[j], kept[i] })
	added := kept[replicas-1]
	kept = kept[:replicas-1]
	if added != 1 {
		added = kept[0]
		for slices.Contains(kept, added) {
			added = 2 + rand.Int32N(members-1)
		}
	}
	for _, wanted := range [][]int32{kept, append(slices.Clone(kept), added)} {
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign(topic, partition, wanted)
		if err := target.Retry(s.ctx, timeout, func() error {
			results, err := adm.AlterPartitionAssignments(s.ctx, req)
			if err = errors.Join(err, results.Error()); err != nil {
				return fmt.Errorf("assign %s-%d to %v: %w", topic, partition, wanted, err)
			}
			topics, err := adm.ListTopics(s.ctx, topic)
			if p := topics[topic].Partitions[partition]; len(p.Replicas) != len(wanted) || len(p.ISR) != len(wanted) {
				return errors.Join(err, fmt.Errorf("the move to %v is unfinished: %+v", wanted, p))
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}
