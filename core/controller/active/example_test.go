package active_test

import (
	"fmt"

	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
)

// A silent broker is fenced, and its partition gets a new leader.
func Example() {
	// Three brokers are registered, and broker 2 leads the only partition. Broker 1 wins the quorum's election.
	log := newMemoryLog()
	log.elect(1)
	log.commit()
	c := active.New(newConfig(), &recorder{})
	c.Start(log)

	var now event.Time
	input := func() active.Input {
		return active.Input{Now: now, Image: log.image, Local: active.LocalStatus{Serving: true}}
	}
	poll := func(step string) {
		var out event.Buf
		for progress := active.Advanced; progress == active.Advanced; {
			progress = c.Poll(input(), &out)
		}
		p := log.image.TopicNamed("a").Partition(0)
		fmt.Printf("%4d ms, %s: broker 2 fenced: %t, leader %d in epoch %d, ISR %v, %d uncommitted records\n",
			now/event.Millisecond, step, log.image.Broker(2).Fenced, p.Leader, p.LeaderEpoch, p.ISR,
			log.End()-log.HighWatermark())
	}

	// The new controller gives every broker a session of 1.5 s.
	poll("elected")

	// Broker 3 renews its session, but broker 2 does not.
	now = event.Second
	c.OnHeartbeat(input(), event.ConnID(3), &event.BrokerHeartbeat{Broker: 3, Epoch: log.image.Broker(3).Epoch})
	poll("renewed")

	// When the session expires, one round moves the leadership and fences the broker.
	now = c.NextDeadline()
	poll("expired")

	// Brokers act on those records only when a majority of the voters has them.
	log.commit()
	poll("applied")

	// Output:
	//    0 ms, elected: broker 2 fenced: false, leader 2 in epoch 0, ISR [2 3 1], 0 uncommitted records
	// 1000 ms, renewed: broker 2 fenced: false, leader 2 in epoch 0, ISR [2 3 1], 0 uncommitted records
	// 1500 ms, expired: broker 2 fenced: false, leader 2 in epoch 0, ISR [2 3 1], 2 uncommitted records
	// 1500 ms, applied: broker 2 fenced: true, leader 3 in epoch 1, ISR [3 1], 0 uncommitted records
}
