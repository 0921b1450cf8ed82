package load

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/cluster"
)

// codeDisconnected is NETWORK_EXCEPTION, which clients report for a request that got no response.
const codeDisconnected event.Code = 13

// Figures is what some clients and their topic have seen in one period.
type Figures struct {
	Rate int64 // bytes per second that were acknowledged or consumed
	// P50, P99 and Max are the delays of those records. Without any, they are Stall.
	P50, P99, Max event.Time
	// Stall is the longest time for which a partition had no success. It may have begun before the period.
	Stall       event.Time
	BelowMinISR event.Time // how long any partition had too few in-sync replicas

	Shrinks, Expansions int // replicas that have left and joined an ISR
	LeaderMoves         int
	Fencings            int        // of any broker
	Rejected            int        // batches or fetches that got an error or no response
	FirstError          event.Code // of those
	Dropped             int        // records that found their producer's buffer full
}

// String returns the figures in one line.
func (f Figures) String() string {
	const ms = event.Millisecond
	text := fmt.Sprintf("%.2f MB/s, p50/p99/max %d/%d/%d ms, stall %d ms, ISR -%d +%d, below minimum %d ms, "+
		"moves %d, fencings %d, dropped %d, rejected %d", float64(f.Rate)/1e6, f.P50/ms, f.P99/ms, f.Max/ms, f.Stall/ms,
		f.Shrinks, f.Expansions, f.BelowMinISR/ms, f.LeaderMoves, f.Fencings, f.Dropped, f.Rejected)
	if f.Rejected > 0 {
		text += fmt.Sprintf(" (first %v)", f.FirstError)
	}
	return text
}

// Meter measures from its creation or the last Load.ResetMeters.
type Meter struct {
	cluster     *cluster.Cluster
	topic       string
	image       *metadata.Image
	observedAt  event.Time
	lastSuccess []event.Time // by partition

	began  event.Time
	bytes  int64
	delays []event.Time
	counts Figures
}

func (l *Load) newMeter(topic string) *Meter {
	m := &Meter{cluster: l.cluster, topic: topic, image: l.cluster.Ledger().Image()}
	m.lastSuccess = slices.Repeat([]event.Time{l.cluster.Now()}, int(m.image.TopicNamed(topic).Count()))
	m.reset()
	l.meters = append(l.meters, m)
	return m
}

func (m *Meter) reset() {
	m.began, m.observedAt = m.cluster.Now(), m.cluster.Now()
	m.bytes, m.delays, m.counts = 0, nil, Figures{}
}

// Figures returns the figures of the period so far.
func (m *Meter) Figures() Figures {
	now := m.cluster.Now()
	m.observe(now, m.cluster.Ledger().Image())
	f := m.counts
	f.Rate = m.bytes * 1000 / max(1, int64((now-m.began)/event.Millisecond))
	f.Stall = max(f.Stall, now-slices.Min(m.lastSuccess))
	f.P50, f.P99, f.Max = f.Stall, f.Stall, f.Stall
	if last := len(m.delays) - 1; last >= 0 {
		slices.Sort(m.delays)
		f.P50, f.P99, f.Max = m.delays[last/2], m.delays[last*99/100], m.delays[last]
	}
	return f
}

// Rejected returns Figures.Rejected, and costs less.
func (m *Meter) Rejected() int { return m.counts.Rejected }

func (m *Meter) addSuccess(now event.Time, partition int32, bytes int, delay event.Time) {
	m.bytes += int64(bytes)
	m.delays = append(m.delays, delay)
	m.counts.Stall = max(m.counts.Stall, now-m.lastSuccess[partition])
	m.lastSuccess[partition] = now
}

func (m *Meter) addError(code event.Code) {
	if m.counts.Rejected == 0 {
		m.counts.FirstError = code
	}
	m.counts.Rejected++
}

// observe counts the changes from the previous image, which has held until now, to im.
func (m *Meter) observe(now event.Time, im *metadata.Image) {
	topic, below := m.image.TopicNamed(m.topic), false
	for old := range topic.Partitions() {
		p := im.TopicNamed(m.topic).Partition(old.Number)
		below = below || len(old.ISR) < m.image.MinISR().Of(topic, old)
		m.counts.Shrinks += countMissing(old.ISR, p.ISR)
		m.counts.Expansions += countMissing(p.ISR, old.ISR)
		if p.Leader != old.Leader {
			m.counts.LeaderMoves++
		}
	}
	if below {
		m.counts.BelowMinISR += now - m.observedAt
	}
	for b := range im.Brokers() {
		if old := m.image.Broker(b.Node); b.Fenced && old != nil && !old.Fenced {
			m.counts.Fencings++
		}
	}
	m.image, m.observedAt = im, now
}

// countMissing returns how many of nodes are not in list.
func countMissing(nodes, list []event.NodeID) (missing int) {
	for _, n := range nodes {
		if !slices.Contains(list, n) {
			missing++
		}
	}
	return missing
}
