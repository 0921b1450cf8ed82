package fault

import (
	"github.com/highwater-log/highwater/core/event"
)

// LargeSetup holds the settings of a large cluster. The header lists only the topics that clients use. The others,
// which have most of the partitions, are created by operations.
type LargeSetup struct {
	// SnapshotBytes is broker.Config.SnapshotBytes.
	SnapshotBytes int64 `json:"snapshot_bytes"`
}

// LargeSize is the size of a large cluster. It has three racks, and each partition has three replicas.
type LargeSize struct {
	Brokers    int // at least 3
	Shards     int // per broker
	Partitions int // in all topics; at least 3 per broker
}

// LargestSize is the size of every 25th seed of the profile Large, from 0.
var LargestSize = LargeSize{Brokers: 30, Shards: 12, Partitions: 30_000}

// isCostly reports whether a run has to do less. Every broker applies every change of the metadata.
func (s LargeSize) isCostly() bool { return s.Brokers*s.Partitions > 40_000 }

const largeRacks = 3

// DrawLargeSize returns the size of the cluster that a seed of the profile Large simulates.
func DrawLargeSize(seed uint64) LargeSize {
	if seed%25 == 0 {
		return LargestSize
	}
	s := KnobLargeSize.Rand(seed).Seq()
	brokers := Pick(s, 6, 6, 7, 9, 9, 11, 12, 15, 18, 20, 24, 30)
	return LargeSize{
		Brokers: brokers, Shards: Pick(s, 2, 3, 4, 6, 7, 8, 12), Partitions: s.LogBetween(1000, 1000*brokers),
	}
}

// Times of a large plan.
const (
	// largeStart is when the clients start. The brokers have registered by then, so all of them get replicas.
	largeStart = 4 * event.Second
	// largeQuiet is a time without requests or faults that is long enough to count the messages of an idle cluster.
	largeQuiet = 4 * event.Second
	// BurstLength is for how long clients work from each of the times that NewLargePlan returns.
	BurstLength = event.Second
)

// NewLargePlan returns a plan without operations for a large cluster, and the times at which clients should work for
// their requests to meet the faults. The last client is an admin.
func NewLargePlan(seed uint64, size LargeSize) (p *Plan, bursts []event.Time) {
	p = &Plan{Header: newLargeHeader(seed, size)}
	g := &lossGenerator{Seq: KnobLargeFaults.Rand(seed).Seq(), plan: p, now: largeStart + event.Second}
	g.addBurst(g.now)
	g.now += BurstLength + largeQuiet
	losses := g.Between(2, 3)
	if size.isCostly() {
		losses--
	}
	if size == LargestSize { // It is too rare to leave its hardest case to chance.
		g.loseRack()
		losses--
	}
	for range losses {
		Pick(g.Seq, g.loseBroker, g.loseController, g.loseRack, g.restartBrokers)()
	}
	p.Header.FaultsUntil = g.now + Pick(g.Seq, 0, largeQuiet)
	return p, g.bursts
}

func newLargeHeader(seed uint64, size LargeSize) Header {
	s := KnobLargeHeader.Rand(seed).Seq()
	h := Header{
		Format: Format, Seed: seed, Profile: Large, Label: LabelSurvive,
		Nodes: size.Brokers, Voters: Pick(s, 3, 5), Racks: largeRacks, Shards: size.Shards,
		Turn: Pick(s, 4, 16, 64), WallMs: 1_700_000_000_000 + int64(s.Below(1_000_000_000)),
		Disk: drawDisk(s), Net: drawNet(s), PeerNet: drawNet(s),
		MessageDelay: event.Time(s.LogBetween(1, 200)) * event.Microsecond,
		// A simulated disk is kept in memory, so the journals of 360 shards cannot have their production size.
		Store: Store{
			InFlight: 4, Writing: 1, ChunkSize: 128 << 10, MaxChunks: 16, MaxFrame: 64 << 10, Reserve: 64 << 10,
			SealAfter: event.Millisecond, WriteBehind: 64 << 10, CheckpointAge: 10 * event.Second, CheckpointAt: 50,
			TailBytes: 512 << 10, SegmentBytes: 1 << 20, IndexInterval: 4096, MaxReadBytes: 64 << 10, MaxReads: 32,
			PackFrames: true,
		},
		ServerDefaults: true, LazyWatermarks: true,
		FaultEvents:    1 << 40, // The times of the faults and operations limit the run.
		Large:          &LargeSetup{SnapshotBytes: Pick[int64](s, 256<<10, 8<<20)},
		NoFinalRestart: !s.OneIn(3) || size.isCostly(),
	}
	h.Disk.TailRatio = min(h.Disk.TailRatio, 100) // The bounds on failover assume healthy disks.
	h.PeerNet.Buffer, h.PeerNet.Split = 256<<10, 0
	for i, name := range []string{"alpha", "beta"} { // Every broker leads a partition of each.
		h.Topics = append(h.Topics, Topic{
			Name: name, Partitions: int32((1 + i) * size.Brokers), Segment: 64 << 10, Replicas: 3, MinInsync: 2,
		})
	}
	for _, role := range []string{Producer, Producer, Producer, Consumer, Consumer, Admin} {
		c := Client{
			Role: role, ByID: s.OneIn(2), Start: largeStart, Timeout: 2 * event.Second,
			Backoff: 100 * event.Millisecond,
		}
		switch role {
		case Producer:
			c.Idempotent, c.InFlight = !s.OneIn(4), 5
		case Consumer:
			c.MaxWait, c.Sessions = int32(s.LogBetween(1, 30)), s.OneIn(2)
		}
		first := s.Below(size.Brokers)
		for i := range largeRacks {
			c.Bootstrap = append(c.Bootstrap, (first+i)%size.Brokers)
		}
		h.Clients = append(h.Clients, c)
	}
	return h
}

// lossGenerator adds the faults of a large plan, one loss after the other.
type lossGenerator struct {
	*Seq
	plan   *Plan
	now    event.Time // when the cluster has probably recovered from the faults so far
	bursts []event.Time
}

func (g *lossGenerator) addBurst(at event.Time) { g.bursts = append(g.bursts, at) }

// addLoss makes the brokers that the triggers select fail together. They stay away for longer than their failover may
// take, so that their return cannot hide a slow one.
func (g *lossGenerator) addLoss(do string, triggers ...Trigger) {
	at, down := g.now+BurstLength/3, event.Time(g.Between(4000, 5500))*event.Millisecond
	if do == DoKill {
		down -= 1500 * event.Millisecond
	}
	for _, on := range triggers {
		on.Point, on.Nth, on.NotBefore, on.AfterAcks = AtEvent, 1, at, 10
		f := Fault{Do: do, On: on, For: down, Isolate: do == DoPartition}
		if do == DoKill || do == DoPowerLoss {
			keep := generator{Seq: g.Seq}
			f.Seed, f.InFlight, f.Data, f.Meta = g.Next(), keep.drawKeep(), keep.drawKeep(), keep.drawKeep()
		}
		g.plan.AddFaults(f)
	}
	g.addBurst(g.now)
	g.addBurst(at + down - BurstLength/2)
	g.now = at + down + event.Time(g.Between(1000, 2000))*event.Millisecond
}

func (g *lossGenerator) drawAction() string {
	return Pick(g.Seq, DoKill, DoKill, DoPowerLoss, DoPause, DoPartition)
}

func (g *lossGenerator) loseBroker() {
	g.addLoss(g.drawAction(), Trigger{Node: g.Below(g.plan.Header.Nodes)})
}

func (g *lossGenerator) loseController() { g.addLoss(g.drawAction(), Trigger{Leads: true}) }

func (g *lossGenerator) loseRack() {
	var rack []Trigger
	for node := g.Below(largeRacks); node < g.plan.Header.Nodes; node += largeRacks {
		rack = append(rack, Trigger{Node: node})
	}
	g.addLoss(Pick(g.Seq, DoKill, DoPowerLoss, DoPartition, DoPartition), rack...)
}

// restartBrokers adds a part of a rolling restart.
func (g *lossGenerator) restartBrokers() {
	first := g.Below(g.plan.Header.Nodes)
	for i := range g.Between(2, 3) {
		g.plan.AddFaults(Fault{Do: DoStop, For: 1200 * event.Millisecond, On: Trigger{
			Node: (first + i) % g.plan.Header.Nodes, Point: AtEvent, Nth: 1, NotBefore: g.now + BurstLength/3,
			AfterAcks: 10,
		}})
		g.addBurst(g.now)
		g.now += 2500 * event.Millisecond
	}
}
