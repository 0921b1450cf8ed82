package groups

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const (
	staticMembers    = 50
	staticPartitions = 2 * staticMembers
)

// ownership follows the assignment of a group through its members' callbacks.
type ownership struct {
	mu         sync.Mutex
	owned      [staticMembers][staticPartitions]bool
	restarting int // the only member whose assignment may change, or -1 for all
	disturbed  []string
}

func (o *ownership) callback(member int, owned bool) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, _ *kgo.Client, changed map[string][]int32) {
		o.mu.Lock()
		defer o.mu.Unlock()
		for _, p := range changed[topic] {
			o.owned[member][p] = owned
			if o.restarting >= 0 && o.restarting != member {
				o.disturbed = append(o.disturbed, fmt.Sprintf("member %d owns partition %d: %v", member, p, owned))
			}
		}
	}
}

// balanced returns nil if every member has its share of the partitions, and no partition has two owners.
func (o *ownership) balanced() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	var taken [staticPartitions]bool
	for member := range o.owned {
		n := 0
		for p, owned := range o.owned[member] {
			if owned && taken[p] {
				return fmt.Errorf("partition %d has two owners", p)
			} else if owned {
				taken[p] = true
				n++
			}
		}
		if n != staticPartitions/staticMembers {
			return fmt.Errorf("member %d has %d partitions", member, n)
		}
	}
	return nil
}

// Each of 50 static members restarts in turn. It gets its partitions back, and no other member gains or loses one.
func TestNightly_RollingRestartOfStaticMembers(t *testing.T) {
	c := start(t, staticPartitions)
	for name, protocol := range protocols {
		t.Run(name, func(t *testing.T) {
			o := &ownership{restarting: -1}
			join := func(i int) client {
				return connect(t, c, protocol, kgo.ConsumerGroup(name), kgo.ConsumeTopics(topic),
					kgo.InstanceID(fmt.Sprint("instance-", i)), kgo.OnPartitionsAssigned(o.callback(i, true)),
					kgo.OnPartitionsRevoked(o.callback(i, false)), kgo.OnPartitionsLost(o.callback(i, false)))
			}
			var members [staticMembers]client
			for i := range members {
				members[i] = join(i)
			}
			target.Eventually(t, timeout, o.balanced)
			_, generation := members[0].GroupMetadata()
			for i := range members {
				o.mu.Lock()
				before := o.owned
				o.restarting, o.owned[i] = i, [staticPartitions]bool{}
				o.mu.Unlock()
				members[i].Close()
				if i%10 == 0 {
					time.Sleep(2 * time.Second) // let the others send heartbeats while the member is away
				}
				members[i] = join(i)
				target.Eventually(t, timeout, o.balanced)
				o.mu.Lock()
				moved, disturbed := o.owned != before, o.disturbed
				o.mu.Unlock()
				if moved || len(disturbed) > 0 {
					t.Fatalf("the restart of member %d changed the assignment: %q", i, disturbed)
				}
			}
			_, last := members[staticMembers-1].GroupMetadata()
			t.Logf("%d restarts moved no partition; generation %d before and %d after", staticMembers, generation, last)
		})
	}
}
