package flow

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
)

const (
	bandwidth = 10_000_000
	usable    = bandwidth * usablePercent / 100
)

// testBroker is the limiters of a broker's shards, and their users. Messages take no time.
type testBroker struct {
	now     event.Time
	shards  []*Limiter
	readers []*reader
	other   int64 // bytes per second that are not bulk traffic
}

// reader transfers size bytes whenever it may, and then pauses.
type reader struct {
	user   User
	shard  int
	size   int64
	batch  int64 // the least that it transfers, whatever it is allowed
	pause  event.Time
	nextAt event.Time
	bytes  int64
	waited event.Time
}

func newTestBroker(shards int) *testBroker {
	b := &testBroker{now: event.Second}
	for range shards {
		b.shards = append(b.shards, NewLimiter(event.Sending))
	}
	b.setBandwidth(bandwidth)
	return b
}

func (b *testBroker) setBandwidth(n int64) {
	for i := range b.shards {
		b.shards[i].SetBandwidth(b.now, n)
	}
}

func (b *testBroker) add(r reader) *reader {
	b.readers = append(b.readers, &r)
	return &r
}

// run returns the bulk traffic of the next d, in bytes per second.
func (b *testBroker) run(d event.Time) (rate int64) {
	for _, r := range b.readers {
		r.bytes, r.waited = 0, 0
	}
	for end := b.now + d; b.now < end; b.now += ms {
		b.shards[len(b.shards)-1].Count(b.other/1000, 0)
		for _, r := range b.readers {
			r.step(b.now, b.shards[r.shard])
		}
		b.deliver()
	}
	for _, r := range b.readers {
		rate += r.bytes
	}
	return rate * int64(event.Second) / int64(d)
}

func (r *reader) step(now event.Time, l *Limiter) {
	if now < r.nextAt {
		return
	}
	allowed := l.Acquire(now, r.user, r.size)
	if allowed == 0 {
		r.waited += ms
		return
	}
	sent := max(allowed, r.batch)
	l.Spend(r.user, sent)
	l.Count(sent, sent)
	l.Acquire(now, r.user, r.size)
	r.bytes += sent
	r.nextAt = now + r.pause
}

func (b *testBroker) deliver() {
	for sent := true; sent; {
		sent = false
		for i := range b.shards {
			var out event.Buf
			b.shards[i].Flush(b.now, &out)
			for _, e := range out.Effects() {
				sent = true
				switch m := e.Body.(type) {
				case *event.BulkUsage:
					b.shards[0].OnUsage(b.now, m)
				case *event.BulkRequest:
					b.shards[0].OnRequest(b.now, event.Machine{Role: event.RoleShard, Index: uint8(i)}, m)
				case *event.BulkGrant:
					b.shards[e.Machine.Index].OnGrant(b.now, m, &event.Buf{})
				}
			}
		}
	}
}

func isNear(got, want int64) bool { return want*9/10 <= got && got <= want*11/10 }

func TestLimiter_GivesBulkTrafficWhatIsLeft(t *testing.T) {
	for other, want := range map[int64]int64{
		0: usable, 6_000_000: usable - 6_000_000,
		usable: bandwidth / leastDivisor, 3 * bandwidth: bandwidth / leastDivisor,
	} {
		b := newTestBroker(3)
		b.other = other
		b.add(reader{user: Connection(1), shard: 1, size: 100_000})
		b.run(2 * event.Second)
		if got := b.run(10 * event.Second); !isNear(got, want) {
			t.Errorf("beside %d bytes per second, bulk traffic gets %d, want %d", other, got, want)
		}
		if got, want := b.shards[0].Traffic(b.now).HeldBack, other >= usable; got != want {
			t.Errorf("beside %d bytes per second, bulk traffic counts as held back: %t, want %t", other, got, want)
		}
		b.other = 0
		b.run(1500 * ms)
		if got := b.run(2 * event.Second); !isNear(got, usable) {
			t.Errorf("after %d bytes per second, bulk traffic gets %d, want %d", other, got, usable)
		}
	}
}

// equalBytesError runs greedy users, of which each reads from the first few shards.
func equalBytesError(sizes, batches []int64, shards []int) error {
	b := newTestBroker(4)
	for i, size := range sizes {
		for shard := range shards[i] {
			b.add(reader{user: Connection(event.ConnID(i)), shard: shard, size: size, batch: batches[i]})
		}
	}
	b.run(2 * event.Second)
	if got := b.run(30 * event.Second); !isNear(got, usable) {
		return fmt.Errorf("the users get %d bytes per second together, want %d", got, usable)
	}
	totals := make([]int64, len(sizes))
	for _, r := range b.readers {
		totals[r.user] += r.bytes
	}
	if !isNear(slices.Min(totals), slices.Max(totals)) {
		return fmt.Errorf("the users get %d bytes, want equal amounts", totals)
	}
	return nil
}

func checkEqualBytes() error {
	return equalBytesError([]int64{20_000, 1_000_000, 8_000_000}, []int64{0, 0, 0}, []int{1, 1, 4})
}

func TestLimiter_GivesEqualBytes(t *testing.T) {
	if err := checkEqualBytes(); err != nil {
		t.Error(err)
	}
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(2, 4).Draw(t, "users")
		sizes := rapid.SliceOfN(rapid.Int64Range(20_000, 5_000_000), n, n).Draw(t, "sizes")
		batches := rapid.SliceOfN(rapid.Int64Range(0, 900_000), n, n).Draw(t, "batches")
		shards := rapid.SliceOfN(rapid.IntRange(1, 4), n, n).Draw(t, "shards")
		if err := equalBytesError(sizes, batches, shards); err != nil {
			t.Fatal(err)
		}
	})
}

func TestLimiter_DoesNotDelayAUserBelowItsShare(t *testing.T) {
	b := newTestBroker(2)
	for i := range event.ConnID(8) {
		b.add(reader{user: Connection(i), shard: int(i % 2), size: 1_000_000})
	}
	modest := b.add(reader{user: ShareGroup("workers"), shard: 1, size: 16_000, pause: 50 * ms})
	b.run(10 * event.Second)
	if modest.waited > 200*ms {
		t.Errorf("a user that needs a third of its share has waited for %s of 10 s, want at most 200 ms", modest.waited)
	}
}

func TestLimiter_HoldsFromTheFirstSecondWithManyUsers(t *testing.T) {
	b := newTestBroker(2)
	for i := range event.ConnID(500) {
		b.add(reader{user: Connection(i), shard: int(i % 2), size: 1_000_000})
	}
	if got := b.run(event.Second); !isNear(got, usable) {
		t.Errorf("500 new users get %d bytes in their first second, want %d", got, usable)
	}
}

// Each batch overdraws a small allowance. The replicas must not all repay first, and then all transfer.
func TestLimiter_SpacesLargeBatchesOfManyShards(t *testing.T) {
	const batch = 900_000
	b := newTestBroker(12)
	for i := range 36 {
		b.add(reader{user: Replica(event.NodeID(i % 3)), shard: i / 3, size: 50_000, batch: batch})
	}
	b.run(5 * event.Second) // The size of the batches is unknown at first.
	for second := range 30 {
		if got := b.run(event.Second); got > usable+3*batch {
			t.Errorf("in second %d, the replicas get %d bytes, want at most %d", second, got, usable+3*batch)
		}
	}
}

func TestLimiter_LeavesHalfToTheBrokersOwnUsers(t *testing.T) {
	b := newTestBroker(2)
	for i := range event.ConnID(30) {
		b.add(reader{user: Connection(i), size: 200_000})
	}
	copies := b.add(reader{user: Replica(2), shard: 1, size: 200_000})
	b.run(2 * event.Second)
	b.run(10 * event.Second)
	if got := copies.bytes / 10; !isNear(got, usable/2) {
		t.Errorf("a replica beside 30 consumers gets %d bytes per second, want %d", got, usable/2)
	}
}

func TestLimiter_ForgetsUsersThatHaveGone(t *testing.T) {
	b := newTestBroker(2)
	for i := range event.ConnID(1000) {
		b.add(reader{user: Connection(i), shard: 1, size: 1_000_000})
	}
	b.run(100 * ms)
	b.readers = nil
	b.run(accountLifetime + ms)
	for i := range b.shards {
		l := b.shards[i]
		if len(l.accounts)+len(l.link.requests)+l.link.users.Len() > 0 || l.Deadline() != event.Never {
			t.Errorf("shard %d has %d accounts, %d requests and the deadline %s, want none", i, len(l.accounts),
				len(l.link.requests), l.Deadline())
		}
	}
}

// A replica that has caught up must not go on saving for a fetch that takes the link a minute.
func TestLimiter_ForgetsAReplicaThatSavesUp(t *testing.T) {
	b := newTestBroker(2)
	b.add(reader{user: Replica(1), shard: 1, size: 60 * bandwidth})
	b.run(100 * ms)
	b.readers = nil
	b.run(2*accountLifetime + event.Second)
	if accounts, requests := len(b.shards[1].accounts), len(b.shards[0].link.requests); accounts+requests > 0 {
		t.Errorf("got %d accounts and %d requests, want none", accounts, requests)
	}
}

func TestLimiter_KeepsAReplicaThatWaits(t *testing.T) {
	b := newTestBroker(2)
	l := b.shards[1]
	l.Acquire(b.now, Replica(1), bandwidth)
	l.Spend(Replica(1), 10*usable)
	b.run(9 * event.Second)
	if !l.IsWaiting(Replica(1)) {
		t.Error("a debt of 10 s has ended after 9 s")
	}
}

// A follower learns the size of a batch only from the response, which a slow link can delay beyond accountLifetime.
func TestLimiter_ChargesAReplicaForALateResponse(t *testing.T) {
	b := newTestBroker(2)
	l := b.shards[1]
	l.Acquire(b.now, Replica(1), 60*bandwidth)
	b.run(accountLifetime + 2*event.Second)
	l.Spend(Replica(1), 60*bandwidth)
	if got := l.Acquire(b.now, Replica(1), bandwidth); got != 0 || l.accounts[Replica(1)].balance >= 0 {
		t.Errorf("got an allowance of %d and a balance of %d, want a debt", got, l.accounts[Replica(1)].balance)
	}
}

func TestLimiter_FollowsAChangeOfTheBandwidth(t *testing.T) {
	b := newTestBroker(2)
	r := b.add(reader{user: Uploads, shard: 1, size: 1_000_000})
	for _, n := range []int64{125_000, 0, bandwidth, 1_000_000} {
		b.run(50 * ms)
		b.setBandwidth(0) // What a user transfers meanwhile is no debt.
		b.run(event.Second)
		b.setBandwidth(n)
		b.run(10 * event.Second)
		got, want := b.run(10*event.Second), n*usablePercent/100
		if n == 0 && r.waited > 0 || n > 0 && !isNear(got, want) {
			t.Errorf("with a bandwidth of %d, got %d bytes per second and waited for %s, want %d",
				n, got, r.waited, want)
		}
	}
}

func TestLink_RejectsAMiscountedUser(t *testing.T) {
	l := link{ownUsers: 1}
	violation.Expect(t, "FL-4", func() { l.ask(0, 0, Connection(1), 0) })
}
