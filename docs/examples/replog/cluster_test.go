package replog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// stepTime is the resolution of the simulated clock.
const stepTime = 10 * event.Millisecond

// memFile is a File that knows which of its bytes are durable.
type memFile struct {
	data, durable []byte
	unsynced      []write
}

type write struct {
	pos  int
	data []byte
}

func (w write) applyTo(file []byte) []byte {
	file = append(file, make([]byte, max(0, w.pos+len(w.data)-len(file)))...)
	copy(file[w.pos:], w.data)
	return file
}

func (f *memFile) ReadAt(p []byte, pos int64) (int, error) {
	return bytes.NewReader(f.data).ReadAt(p, pos)
}

func (f *memFile) WriteAt(p []byte, pos int64) (int, error) {
	w := write{int(pos), slices.Clone(p)}
	f.data = w.applyTo(f.data)
	f.unsynced = append(f.unsynced, w)
	return len(p), nil
}

func (f *memFile) Sync() error {
	for _, w := range f.unsynced {
		f.durable = w.applyTo(f.durable)
	}
	f.unsynced = nil
	return nil
}

// host is the machine of one node.
type host struct {
	node  *Node // nil while the host is down
	files [3]memFile
	disk  event.VoterID // from the last Format

	downUntil, isolatedUntil, stalledUntil, noMetadataUntil event.Time

	damaged bool // a fault has changed its files since the node last started
}

// failer is the part of *rapid.T and *testing.T that a cluster uses.
type failer interface {
	Fatalf(format string, args ...any)
}

// cluster simulates the clock, the disks and the network of three nodes. The same seed gives the same run.
type cluster struct {
	t        failer
	random   *rand.ChaCha8
	rand     *rand.Rand
	now      event.Time
	hosts    [3]host
	voters   [3]event.VoterID
	inFlight map[event.Time][]Message // by time of arrival
}

func newCluster(t failer, seed uint64) *cluster {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], seed)
	c := &cluster{t: t, random: rand.NewChaCha8(key), inFlight: map[event.Time][]Message{}}
	c.rand = rand.New(c.random)
	for id := range c.hosts {
		c.format(id)
		c.voters[id] = c.hosts[id].disk
	}
	return c
}

func (c *cluster) format(id int) {
	disk, err := Format(&c.hosts[id].files[0], event.NodeID(id), c.random)
	c.check(err)
	c.hosts[id].disk = disk
}

// start starts a node. Like an operator, it formats one that has lost data.
func (c *cluster) start(id int, send func(Message)) {
	h := &c.hosts[id]
	cfg := Config{
		Voters: c.voters, State: &h.files[0], Metadata: &h.files[1], Data: &h.files[2], Send: send, Random: c.random,
	}
	n, err := Open(c.now, cfg)
	if errors.Is(err, ErrLostData) && h.damaged {
		c.format(id)
		n, err = Open(c.now, cfg)
	}
	c.check(err)
	h.node, h.damaged = n, false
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

// cutPower stops a host. Each unsynced write is lost, torn or complete.
func (c *cluster) cutPower(h *host, until event.Time) {
	h.node = nil
	h.downUntil = until
	for i := range h.files {
		f := &h.files[i]
		for _, w := range f.unsynced {
			w.data = w.data[:len(w.data)*c.rand.IntN(3)/2]
			f.durable = w.applyTo(f.durable)
		}
		f.data, f.unsynced = slices.Clone(f.durable), nil
	}
}

// damage stops a host and changes its files, unless the cluster has yet to replace the last disk that it lost. No
// system of three nodes survives the loss of two disks.
func (c *cluster) damage(h *host, until event.Time, change func(files *[3]memFile)) {
	if !c.isRedundant() {
		return
	}
	c.cutPower(h, until)
	change(&h.files)
	for i := range h.files {
		h.files[i].data = slices.Clone(h.files[i].durable)
	}
	h.damaged = true
}

// isRedundant reports whether the current disks are intact and are the committed voters, and two are in the ISR.
func (c *cluster) isRedundant() bool {
	n := c.newest()
	if n == nil || n.latestVoters().offset >= n.appliedMetadata || len(n.image.ISR) < minISR {
		return false
	}
	for id := range c.hosts {
		if h := &c.hosts[id]; h.damaged || !slices.Contains(n.latestVoters().voters, h.disk) {
			return false
		}
	}
	return true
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
			c.start(id, func(m Message) { c.send(h, m) })
		}
		if c.now%TickInterval == 0 {
			c.check(h.node.Tick(c.now))
		}
		if c.now >= h.stalledUntil && c.rand.IntN(2) == 0 {
			c.check(h.node.Flush(c.now))
		}
	}
}

// newest returns the running node that has applied the most metadata, or nil.
func (c *cluster) newest() (newest *Node) {
	for id := range c.hosts {
		if n := c.hosts[id].node; n != nil && (newest == nil || n.appliedMetadata > newest.appliedMetadata) {
			newest = n
		}
	}
	return newest
}

// leader returns the partition's leader, or 0 if no running node knows of one.
func (c *cluster) leader() int {
	if n := c.newest(); n != nil {
		return int(max(n.image.Leader, 0))
	}
	return 0
}
