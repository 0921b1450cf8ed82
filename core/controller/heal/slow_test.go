package heal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// linkFunc returns the bytes per second, and the delay and the round trip in milliseconds, of a link.
type linkFunc func(leader, follower event.NodeID) (bytes int64, delay, roundTrip event.Time)

// replicate makes every broker report the links that f describes, and read bytes for the consumers of broker 1.
func (x *cluster) replicate(f linkFunc, read int64) {
	x.amend = func(b *metadata.Broker, report *event.LoadReport) {
		work := &report.Work
		var produced int64
		for other := range x.im.Brokers() {
			if other == b {
				continue
			}
			copied, _, _ := f(other.Node, b.Node)
			work.Written += copied
			if bytes, delay, roundTrip := f(b.Node, other.Node); bytes > 0 {
				produced = max(produced, bytes)
				work.Followers = append(work.Followers, event.FollowerWork{
					Node: other.Node, Bytes: bytes, Delay: delay * event.Millisecond,
					RoundTrip: roundTrip * event.Millisecond, LeastDelay: delay * event.Millisecond,
				})
			}
		}
		work.Written += produced
		if b.Node == 1 {
			work.Read = read
		}
	}
}

// linksOf returns links of 1 MB/s and 10 ms, except for the listed ones, such as "12" from broker 1 to broker 2.
func linksOf(listed string, bytes int64, delay, roundTrip event.Time) linkFunc {
	return func(leader, follower event.NodeID) (int64, event.Time, event.Time) {
		if strings.Contains(listed, fmt.Sprintf("%d%d", leader, follower)) {
			return bytes, delay, roundTrip
		}
		return 1e6, 10, 2
	}
}

// expectDegraded compares the brokers that are demoted, and those that the status names, with want.
func (x *cluster) expectDegraded(want ...event.NodeID) {
	x.t.Helper()
	var demoted, named []event.NodeID
	for b := range x.im.Brokers() {
		if b.Slow {
			demoted = append(demoted, b.Node)
		}
	}
	for _, w := range x.healer.Status().Waits {
		if event.IsDegraded(w.Kind) {
			named = append(named, w.Broker)
		}
	}
	if !slices.Equal(demoted, want) || !slices.Equal(named, want) {
		x.t.Errorf("brokers %v are demoted and %v are named, want %v", demoted, named, want)
	}
}

func TestSlowLinks(t *testing.T) {
	for name, c := range map[string]struct {
		links linkFunc
		read  int64
		want  []event.NodeID
	}{
		"both directions":    {links: linksOf("12 13 21 31", 1e6, 300, 2), want: on(1)},
		"receiving":          {links: linksOf("21 31", 1e6, 300, 2), want: on(1)},
		"longer route":       {links: linksOf("12 13 21 31", 1e6, 150, 2)},
		"sending":            {links: linksOf("12 13", 5e5, 300, 2), want: on(1)},
		"large batches":      {links: linksOf("12 13", 1e6, 150, 2)},
		"one link":           {links: linksOf("12", 1e6, 300, 2)},
		"all links":          {links: linksOf("12 13 21 23 31 32", 1e6, 300, 2)},
		"more producers":     {links: linksOf("12 13", 15e5, 300, 2)},
		"more consumers":     {links: linksOf("12 13 21 31", 1e6, 300, 2), read: 5e6},
		"distance":           {links: linksOf("12 13 21 31", 1e6, 250, 70)},
		"no comparable link": {links: linksOf("21 31", 1e8, 300, 2)},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaa", on(1, 2, 3))
			x.replicate(c.links, c.read)
			x.run(14)
			x.expectDegraded()
			x.run(6)
			x.expectDegraded(c.want...)
			x.run(100)
			x.expectDegraded(c.want...)
		})
	}
}

// Broker 1 sends four times as much as each of its peers, whose links have a delay of 10 ms unless a case sets it.
func TestSlowLinks_BusiestBroker(t *testing.T) {
	for name, c := range map[string]struct {
		before int64 // bytes per second on each of its links
		idle   int   // seconds between that load and the delays
		others event.Time
		read   int64
		want   []event.NodeID
	}{
		"the others are slow too": {before: 1e7, others: 50},
		"throughput has fallen":   {before: 1e7, want: on(1)},
		"throughput has risen":    {before: 3e6},
		"the peak was long ago":   {before: 1e7, idle: 600},
		"consumers take its link": {before: 1e7, read: 12e6},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaa", on(1, 2, 3))
			x.replicate(linksOf("12 13", c.before, 10, 2), 0)
			x.run(30)
			x.replicate(linksOf("", 0, 0, 0), 0)
			x.run(c.idle)
			x.replicate(func(leader, _ event.NodeID) (int64, event.Time, event.Time) {
				if leader == 1 {
					return 4e6, 500, 2
				}
				return 1e6, cmp.Or(c.others, 10), 2
			}, c.read)
			x.run(60)
			x.expectDegraded(c.want...)
		})
	}
}

// A broker that is slow only in sending has no symptom while it is demoted, so each trial must demote it again.
func TestSlowLinks_BusiestBrokerFailsItsTrials(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	x.replicate(linksOf("12 13", 1e7, 10, 2), 0)
	x.run(30)
	x.replicate(func(leader, _ event.NodeID) (int64, event.Time, event.Time) {
		switch {
		case leader != 1:
			return 1e6, 10, 2
		case x.im.Broker(1).Slow:
			return 0, 0, 0
		}
		return 4e6, 500, 2
	}, 0)
	demotions := 0
	for range 600 {
		wasSlow := x.im.Broker(1).Slow
		x.run(1)
		if !wasSlow && x.im.Broker(1).Slow {
			demotions++
		}
	}
	if demotions != 4 {
		t.Errorf("broker 1 was demoted %d times in 10 minutes, want 4: for 1, 2, 4 and 8 minutes", demotions)
	}
}

func TestSlowLinks_FollowerHasNotReported(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	x.silent = 1
	x.replicate(linksOf("21 31", 4e6, 500, 2), 0)
	x.run(20)
	x.expectDegraded()
}

func TestSlowLinks_OneLeader(t *testing.T) {
	for bytes, want := range map[int64][]event.NodeID{1e6: on(3), 6e6: nil} {
		x := newCluster(t, "aaa", on(1, 2, 3))
		lead := func(bytes int64, delay event.Time) {
			x.replicate(func(leader, follower event.NodeID) (int64, event.Time, event.Time) {
				if leader != 1 {
					return 0, 0, 0
				}
				return bytes, map[event.NodeID]event.Time{2: 10, 3: delay}[follower], 2
			}, 0)
			x.run(25)
		}
		lead(3e6, 10)
		lead(bytes, 300)
		x.expectDegraded(want...)
	}
}

func TestSlowLinks_OneStallIsForgotten(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	for range 5 {
		x.replicate(linksOf("", 0, 0, 0), 0)
		x.run(30)
		x.expectDegraded()
		x.replicate(linksOf("12 13 21 31", 1e6, 20_000, 2), 0)
		x.run(1)
	}
}

// stallBeforeRareWrites delays the links of broker 1 for 3 s. All links are then fast, and carry a write every 5 s.
func (x *cluster) stallBeforeRareWrites() {
	x.replicate(linksOf("12 13 21 31", 1e6, 2000, 2), 0)
	x.run(3)
	for range 6 {
		x.replicate(func(_, _ event.NodeID) (int64, event.Time, event.Time) { return 0, 0, 0 }, 0)
		x.run(4)
		x.replicate(linksOf("", 0, 0, 0), 0)
		x.run(1)
	}
}

func TestSlowLinks_RareWritesDoNotProlongAStall(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	x.stallBeforeRareWrites()
	x.expectDegraded()
}

func TestSlowLinks_DemotedWhileFarBehind(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	x.replicate(linksOf("13 23", 1e6, 300, 2), 0)
	x.run(4)
	x.amend = func(_ *metadata.Broker, report *event.LoadReport) {
		for i := range report.Partitions {
			report.Partitions[i].Lagging = []event.FollowerOffset{{Node: 3, Flushed: int64(x.now), FarBehind: true}}
		}
	}
	x.run(16)
	x.expectDegraded(3)
	x.failOver()
	x.run(300)
	x.amend = nil
	x.run(59)
	x.expectDegraded(3)
	x.run(1)
	x.expectDegraded()
}

// pause fences the brokers, and lets them return a second apart.
func (x *cluster) pause(brokers ...event.NodeID) {
	for _, n := range brokers {
		x.fence(n, true)
	}
	for _, n := range brokers {
		before := x.im
		x.fence(n, false)
		x.outages.ObserveChange(x.now, before, x.im)
		x.run(1)
	}
}

func TestPauses(t *testing.T) {
	for name, c := range map[string]struct {
		brokers []event.NodeID
		seconds int // between pauses
		want    []event.NodeID
	}{
		"one broker":  {on(1), 15, on(1)},
		"rarely":      {on(1), 200, nil},
		"all brokers": {on(1, 2, 3), 15, nil},
	} {
		t.Run(name, func(t *testing.T) {
			x := newCluster(t, "aaa", on(1, 2, 3))
			for i := 1; i <= 2*maxPauses; i++ {
				x.pause(c.brokers...)
				x.run(c.seconds)
				if i < 3 {
					x.expectDegraded()
					x.failOver()
				} else {
					x.expectDegraded(c.want...)
				}
			}
			x.run(60)
			x.expectDegraded()
			if got, limit := len(x.outages.pauses), maxPauses*len(c.brokers); got > limit {
				t.Errorf("%d pauses are remembered, want at most %d", got, limit)
			}
		})
	}
}

func TestPauses_RestartsDoNotCount(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	for range 5 {
		x.fence(1, true)
		before, b := x.im, x.im.Broker(1)
		x.apply(&metadata.RegisterBrokerRecord{
			Broker: 1, Epoch: b.Epoch + 1, Endpoints: b.Endpoints, Directories: b.Directories, Layout: b.Layout,
		})
		x.outages.ObserveChange(x.now, before, x.im)
		x.run(5)
		x.expectDegraded()
	}
}

// The flushes of broker 1 become very slow, while the others write 5 MB a second.
func TestSlowDisk_OnlyMuchMoreWorkExplainsIt(t *testing.T) {
	for name, c := range map[string]struct {
		healthyFor    int
		written, read int64
		want          []event.NodeID
	}{
		"a little more work":      {written: 6e6, want: on(1)},
		"far more writes":         {written: 20e6},
		"far more reads":          {written: 5e6, read: 50e6},
		"work that it did before": {healthyFor: 60, written: 20e6, read: 50e6, want: on(1)},
	} {
		t.Run(name, func(t *testing.T) {
			x, flush := newCluster(t, "aaa", on(1, 2, 3)), 3*event.Millisecond
			x.amend = func(b *metadata.Broker, report *event.LoadReport) {
				report.Work.Written = 5e6
				if b.Node == 1 {
					report.Work = event.Work{Written: c.written, Read: c.read}
					report.Flush = flush
				}
			}
			x.run(c.healthyFor)
			flush = 900 * event.Millisecond
			x.run(60)
			x.expectDegraded(c.want...)
		})
	}
}

func TestSlowLinks_AreNotBlamedForAFullDisk(t *testing.T) {
	x := newCluster(t, "aaa", on(1, 2, 3))
	x.replicate(linksOf("21 31", 1e6, 300, 2), 0)
	amend := x.amend
	x.amend = func(b *metadata.Broker, report *event.LoadReport) {
		amend(b, report)
		report.Full = b.Node == 1
	}
	x.run(120)
	x.expectDegraded()
}
