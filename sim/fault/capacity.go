package fault

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Capacity gives all nodes of a run the same finite hardware; see package resource. Rates are per second, and 0 means
// no limit. The times add to those of Header.Net, Header.PeerNet and Header.Disk.
type Capacity struct {
	LinkRate       int64      `json:"link_rate,omitempty"` // bytes in each direction
	Queue          event.Time `json:"queue_ns,omitempty"`  // the delay of a full link
	DiskRate       int64      `json:"disk_rate,omitempty"` // bytes
	DiskOperations int64      `json:"disk_operations,omitempty"`
	StepTime       event.Time `json:"step_ns,omitempty"` // for each unit of a step's cost
	// Bandwidth is what the brokers are told of their links, in bytes. With 0 they are told nothing.
	Bandwidth int64 `json:"bandwidth,omitempty"`
	// Delays has an entry for each of the first nodes. The one-way delay between two nodes is the larger of theirs.
	Delays []event.Time `json:"delays_ns,omitempty"`

	Degradation *Degradation `json:"degradation,omitempty"`
	Overload    *Overload    `json:"overload,omitempty"`
}

// Delay returns the one-way delay between two nodes.
func (c *Capacity) Delay(from, to int) (delay event.Time) {
	for node, d := range c.Delays {
		if node == from || node == to {
			delay = max(delay, d)
		}
	}
	return delay
}

// PeerDelay returns the mean time of a small message between the two most distant workers, on idle links.
func (h *Header) PeerDelay() event.Time {
	delay := h.PeerNet.Min + h.PeerNet.Tail + h.MessageDelay
	if h.Capacity != nil && len(h.Capacity.Delays) > 0 {
		delay += slices.Max(h.Capacity.Delays)
	}
	return delay
}

// Degradation is a fault of one node that keeps recurring until the faults end. Each time, the node is healthy for
// Interval and then degraded for For.
type Degradation struct {
	Kind     string     `json:"kind"`
	Node     int        `json:"node"`
	Interval event.Time `json:"interval_ns"`
	For      event.Time `json:"for_ns"`
}

// The values of Degradation.Kind.
const (
	DegradeLink  = "link"  // its link has a tenth of its rate
	DegradeDisk  = "disk"  // its disks have a tenth of their rates
	DegradeLoss  = "loss"  // one packet in ten to and from other nodes is lost
	DegradeMTU   = "mtu"   // large packets to and from other nodes vanish
	DegradePause = "pause" // the process is suspended
)

var degradations = []string{DegradeLink, DegradeDisk, DegradeLoss, DegradeMTU, DegradePause}

// Overload is producers that offer one leader twice what its link can replicate, once the cluster has converged.
type Overload struct {
	Producers int  `json:"producers"`
	AcksOne   bool `json:"acks_one,omitempty"`
	// Readers, if set, adds a producer that sends little, and prolongs the overload for consumers of history.
	Readers *Readers `json:"readers,omitempty"`
}

// Readers is ordinary consumers: they are at a distance, take time for each response, and pause once.
type Readers struct {
	RoundTrip  event.Time `json:"round_trip_ns"`
	Processing event.Time `json:"processing_ns"`
	Pause      event.Time `json:"pause_ns"`
}

// DrawReaders gives readers to half of the overloads.
func DrawReaders(h *Header) {
	s := KnobReaders.Rand(h.Seed).Seq()
	if h.HasOverload() && s.OneIn(2) {
		draw := func(from, to int) event.Time { return event.Time(s.LogBetween(from, to)) * event.Millisecond }
		h.Capacity.Overload.Readers = &Readers{RoundTrip: draw(2, 70), Processing: draw(2, 50), Pause: draw(100, 1000)}
	}
}

// HasOverload reports whether the run has an Overload.
func (h *Header) HasOverload() bool { return h.Capacity != nil && h.Capacity.Overload != nil }

// leastBandwidth is the lowest value of Capacity.Bandwidth that a broker accepts, apart from 0.
const leastBandwidth = 125_000

// drawCapacity gives finite hardware to one in eight of the runs that draw all features.
func drawCapacity(h *Header, p *Profile) {
	const ms = event.Millisecond
	s := NewRand(h.Seed, StreamCapacity, 0).Seq()
	if !s.OneIn(8) && p.Name != FiniteCapacity || !p.drawsAllFeatures() {
		return
	}
	c := &Capacity{
		LinkRate: int64(s.LogBetween(1, 128)) << 20, Queue: Pick(s, 5*ms, 20*ms),
		DiskRate: int64(s.LogBetween(32, 1024)) << 20, DiskOperations: int64(s.LogBetween(10_000, 200_000)),
		StepTime: event.Time(s.LogBetween(100, 5000)),
	}
	h.Capacity = c
	if !s.OneIn(4) {
		c.Degradation = &Degradation{
			Kind: Pick(s, degradations...), Node: s.Below(h.NodeCount()),
			Interval: event.Time(s.Between(500, 3000)) * ms, For: event.Time(s.Between(200, 4000)) * ms,
		}
	}
	// Upgrades and mirrors move leaders or use the links at times of their own.
	isUndisturbed := !p.Upgrade && !p.Mirrored
	switch {
	case p.Replicated && h.BrokerCount() >= 3 && isUndisturbed && s.OneIn(2) && (!p.Unscripted || s.OneIn(4)):
		c.Overload = &Overload{Producers: s.Between(6, 12), AcksOne: s.OneIn(3)}
		makeLinksTheLimit(h)
		c.Bandwidth = Pick(s, 0, c.LinkRate, c.LinkRate)
		return
	case h.PeerNet.Min < ms: // Otherwise all nodes are distant already.
		for range h.NodeCount() {
			c.Delays = append(c.Delays, Pick(s, 0, event.Time(s.LogBetween(5, 70))*ms/2))
		}
	}
	// The little data of a run waits only for a setting that is far too low.
	c.Bandwidth = Pick(s, 0, c.LinkRate, leastBandwidth, leastBandwidth)
}

// makeLinksTheLimit lowers the links' rate to one that is cheap to fill, and lifts the other limits above it.
func makeLinksTheLimit(h *Header) {
	h.Capacity.LinkRate = 1 << 20
	h.PeerNet.Min = min(h.PeerNet.Min, event.Millisecond)
	h.PeerNet.Tail = min(h.PeerNet.Tail, event.Millisecond)
	h.Disk.TailRatio = min(h.Disk.TailRatio, 50)
	h.Store.MaxReadBytes = 64 << 10
	h.Store.keepJournal()
}

// validate accepts a nil capacity.
func (c *Capacity) validate(h *Header) error {
	if c == nil {
		return nil
	}
	err := cmp.Or(
		within("a rate of the capacity", 0, 1<<40, c.LinkRate, c.DiskRate, c.DiskOperations),
		within("a time of the capacity", 0, event.Second, append([]event.Time{c.Queue, c.StepTime}, c.Delays...)...),
	)
	if c.Bandwidth != 0 {
		err = cmp.Or(err, within("bandwidth", leastBandwidth, 1<<39, c.Bandwidth))
	}
	if d := c.Degradation; d != nil {
		err = cmp.Or(err,
			oneOf("degradation kind", d.Kind, degradations),
			within("degradation node", 0, h.NodeCount()-1, d.Node),
			within("a time of the degradation", event.Millisecond, 60*event.Second, d.Interval, d.For))
	}
	if o := c.Overload; o != nil {
		err = cmp.Or(err,
			within("overload producers", 1, 100, o.Producers),
			within("the number of brokers with an overload", 3, maxNodes, h.BrokerCount()),
			within("link_rate with an overload", 64<<10, 16<<20, c.LinkRate))
		if x := o.Readers; x != nil {
			err = cmp.Or(err, within("a time of the readers", 0, event.Second, x.RoundTrip, x.Processing, x.Pause))
		}
	}
	return err
}
