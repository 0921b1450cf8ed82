package replog

import (
	"bytes"
	"errors"
	"math/rand/v2"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
)

// stepTime is the resolution of the simulated clock.
const stepTime = 10 * event.Millisecond

// memFile is a File that knows which of its bytes are durable.
type memFile struct {
	data   []byte
	synced int
}

func (f *memFile) ReadAt(p []byte, pos int64) (int, error) {
	return bytes.NewReader(f.data).ReadAt(p, pos)
}

func (f *memFile) WriteAt(p []byte, pos int64) (int, error) {
	f.data = append(f.data[:pos], p...) // A node writes only at the end.
	return len(p), nil
}

func (f *memFile) Truncate(size int64) error {
	f.data = f.data[:size]
	f.synced = min(f.synced, len(f.data))
	return nil
}

func (f *memFile) Sync() error {
	f.synced = len(f.data)
	return nil
}

// host is the machine of one node.
type host struct {
	node  *Node // nil while the host is down
	files [3]memFile

	downUntil, isolatedUntil, stalledUntil, noMetadataUntil event.Time
}

// cluster simulates the clock, the disks and the network of three nodes. The same seed gives the same run.
type cluster struct {
	t        *rapid.T
	rand     *rand.Rand
	now      event.Time
	hosts    [3]host
	inFlight map[event.Time][]Message // by time of arrival
}

func newCluster(t *rapid.T, seed uint64) *cluster {
	return &cluster{t: t, rand: rand.New(rand.NewPCG(seed, 0)), inFlight: map[event.Time][]Message{}}
}

func (c *cluster) check(err error) {
	if err != nil && !errors.Is(err, ErrNotLeader) {
		c.t.Fatalf("at %v: %v", c.now, err)
	}
}

// send delays every message, and loses or duplicates some.
func (c *cluster) send(from *host, m Message) {
	for _, h := range []*host{from, &c.hosts[m.To]} {
		if c.now < h.isolatedUntil || m.Raft != nil && c.now < h.noMetadataUntil {
			return
		}
	}
	deliverWithin := func(steps int) {
		at := c.now + stepTime*event.Time(1+c.rand.IntN(steps))
		c.inFlight[at] = append(c.inFlight[at], m)
	}
	if c.rand.IntN(20) > 0 {
		deliverWithin(3)
	}
	if c.rand.IntN(20) == 0 {
		deliverWithin(200)
	}
}

// cutPower stops a host. Each file keeps a random prefix of its unsynced bytes.
func (c *cluster) cutPower(h *host, until event.Time) {
	h.node = nil
	h.downUntil = until
	for i := range h.files {
		f := &h.files[i]
		f.data = f.data[:f.synced+c.rand.IntN(len(f.data)-f.synced+1)]
	}
}

// step advances the clock, and gives each node its inputs.
func (c *cluster) step() {
	c.now += stepTime
	for _, m := range c.inFlight[c.now] {
		if n := c.hosts[m.To].node; n != nil {
			c.check(n.Receive(c.now, m))
		}
	}
	delete(c.inFlight, c.now)
	for id := range c.hosts {
		h := &c.hosts[id]
		if c.now < h.downUntil {
			continue
		}
		if h.node == nil {
			n, err := Open(c.now, Config{
				ID: event.NodeID(id), State: &h.files[0], Metadata: &h.files[1], Data: &h.files[2],
				Send: func(m Message) { c.send(h, m) },
			})
			c.check(err)
			h.node = n
		}
		if c.now%TickInterval == 0 {
			c.check(h.node.Tick(c.now))
		}
		if c.now >= h.stalledUntil && c.rand.IntN(2) == 0 {
			c.check(h.node.Flush(c.now))
		}
	}
}

// leader returns the partition's leader in the newest assignment of any running node, or 0 if there is none.
func (c *cluster) leader() int {
	var newest event.Assignment
	for _, h := range c.hosts {
		if h.node != nil && h.node.assignment.LeaderEpoch > newest.LeaderEpoch {
			newest = h.node.assignment
		}
	}
	return int(newest.Leader)
}
