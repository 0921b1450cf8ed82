package fault

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Aged is the name of the profile whose runs last for days, with the server's default lifetimes.
const Aged = "aged"

// Job is the role of a client whose operations stand for short-lived applications. Each uses a new producer, group,
// transactional ID or topic.
const Job = "job"

// Longer units of simulated time.
const (
	Minute = 60 * event.Second
	Hour   = 60 * Minute
	Day    = 24 * Hour
)

// The course of an aged run. An offset or a transactional ID lasts for seven days, and its tombstone for up to two.
// Bursts of equal size follow each other for a day longer than that, and as many days of quiet let everything expire.
const (
	AgedLoadDays      = 10
	AgedDays          = 2 * AgedLoadDays
	AgedBurstInterval = 8 * Hour
	AgedBursts        = int(AgedLoadDays * Day / AgedBurstInterval)
	// AgedSampleAt is the time of day at which the brokers have always been running for a minute.
	AgedSampleAt = Day - 30*Minute
)

// ArchiveTopic is the topic of an aged run that is written once, and that only the scrubber reads.
const ArchiveTopic = "archive"

// AgedSetup makes the brokers use the server's defaults. The lifetimes in the rest of the header are then the
// documented ones, which only the checkers read.
type AgedSetup struct {
	// UptimeMs is the reading of each monotonic clock when its process starts.
	UptimeMs int64 `json:"uptime_ms,omitempty"`
	// FirstEpoch is the producer epoch of a new transactional ID.
	FirstEpoch int16 `json:"first_epoch,omitempty"`
	// Suspensions are in order of time.
	Suspensions []Suspension `json:"suspensions"`
}

// Suspension is a period in which no host runs, while all clocks advance. It begins once From has passed, the clients
// are idle and the cluster has converged.
type Suspension struct {
	From  event.Time `json:"from_ns"`
	Until event.Time `json:"until_ns"`
}

// validate accepts a nil setup.
func (x *AgedSetup) validate(h *Header) error {
	if x == nil {
		return nil
	}
	if !h.Replicated() || h.Trash == nil || h.Healing == nil {
		return fmt.Errorf("aged needs a replicated topic, and the documented limits in trash and healing")
	}
	err := cmp.Or(within("aged.uptime_ms", 0, 1<<42, x.UptimeMs), within("racks of an aged run", 0, 0, h.Racks))
	last := event.Time(0)
	for _, s := range x.Suspensions {
		err = cmp.Or(err, within("aged.suspensions.from_ns", last, s.Until, s.From))
		last = s.Until
	}
	return err
}

// NewAgedPlan returns the header and the faults of an aged run.
func NewAgedPlan(seed uint64) *Plan {
	s := KnobAged.Rand(seed).Seq()
	p := &Plan{Header: newAgedHeader(seed, s)}
	c := &agedCalendar{Seq: s, plan: p, victims: []int{s.Below(4), s.Below(4)}}
	c.addBursts()
	c.addQuietTime()
	p.Header.Aged.Suspensions = c.suspensions()
	return p
}

func newAgedHeader(seed uint64, s *Seq) Header {
	const dayMs = int64(Day / event.Millisecond)
	// A clock passes one of these readings, in milliseconds, within the first days.
	before := func(limits ...int64) int64 { return Pick(s, limits...) - int64(s.Below(int(6*dayMs))) }
	h := Header{
		Format: Format, Seed: seed, Profile: Aged, Label: LabelSurvive, Nodes: 4, Voters: 3,
		Shards: Pick(s, 1, 1, 2), MessageDelay: 50 * event.Microsecond, Turn: Pick(s, 4, 16),
		WallMs: before(1_800_000_000_000, 1<<31*1000, 1<<41), Disk: drawDisk(s), Net: drawNet(s), PeerNet: drawNet(s),
		FaultsUntil: AgedDays * Day, ServerDefaults: true, GroupSessionMs: 45_000, LazyWatermarks: true,
		Store: Store{
			InFlight: 4, ChunkSize: 256 << 10, MaxChunks: 8, MaxFrame: 256 << 10, Reserve: 128 << 10,
			WriteBehind: 16 << 10, TailBytes: 16 << 10, IndexInterval: 4096, EraseAfter: Day,
			PackFrames: true, FillBytes: 64 << 10, SparePercent: 25,
		},
		Topics: []Topic{
			{Name: "alpha", Partitions: 2, Segment: 8 << 10, Replicas: 3, MinInsync: 2, DefaultRetention: true},
			{Name: "beta", Partitions: 1, Replicas: 3, MinInsync: 2, DefaultRetention: true},
		},
		RetentionCheckMs: 300_000, ProducerExpiryMs: dayMs,
		Trash:   &TrashLimits{RetentionMs: dayMs, MaxPartitions: 10_000},
		Healing: &HealingSetup{TimeoutMs: 900_000, Rate: 100 << 20, LostPercent: 30, DiskBytes: 1 << 40},
		Aged: &AgedSetup{
			UptimeMs:   before(1<<31, 1<<32, 1<<53/1_000_000, 1<<31*1000),
			FirstEpoch: int16(math.MaxInt16 - s.Between(2, 8)),
		},
	}
	h.Net.Buffer, h.PeerNet.Buffer, h.PeerNet.Split = 64<<10, 64<<10, 0
	h.Disk.TailRatio = min(h.Disk.TailRatio, 100)
	nearWrap := func() int32 { return int32(math.MaxInt32 - s.Below(200)) }
	h.Clients = []Client{
		{Role: Admin},
		{Role: Producer, Idempotent: true, InFlight: 5, FirstSequence: nearWrap(), EpochStep: math.MaxInt16},
		{Role: Consumer, MaxWait: 50, Sessions: true},
		{Role: Job}, {Role: Job}, {Role: Job},
	}
	for i := range h.Clients {
		c := &h.Clients[i]
		c.Timeout, c.Backoff, c.FirstCorrelation = 3*event.Second, 200*event.Millisecond, nearWrap()
		c.Bootstrap = []int{i % 4, (i + 1) % 4, (i + 2) % 4, (i + 3) % 4}
	}
	return h
}

// agedCalendar collects the periods in which the hosts run, and the faults in them.
type agedCalendar struct {
	*Seq
	plan    *Plan
	victims []int // The other brokers keep their processes for all days.
	running [][2]event.Time
}

// wakeTime is long enough for the cluster to recover from a suspension, and then to do the work that is due.
const wakeTime = 20 * event.Second

func (c *agedCalendar) run(from, length event.Time) {
	c.running = append(c.running, [2]event.Time{from, from + length})
}

// addBursts gives a fault to a third of the bursts. Two keep a broker away for nearly the replacement timeout, and for
// longer.
func (c *agedCalendar) addBursts() {
	const latest = AgedBursts - 10 // Replicas stay where they are on the days that show whether growth has ended.
	long := c.Between(1, latest)
	short := 1 + (long+c.Below(latest-1))%latest
	timeout := event.Time(c.plan.Header.Healing.TimeoutMs) * event.Millisecond
	for burst := range AgedBursts {
		at := event.Time(burst) * AgedBurstInterval
		f := Fault{
			ID: burst + 1, Do: Pick(c.Seq, DoKill, DoPowerLoss), Seed: c.Next(),
			On: Trigger{Node: Pick(c.Seq, c.victims...), Point: AtEvent, Nth: c.LogBetween(5, 500), NotBefore: at},
		}
		switch {
		case burst == long:
			f.For = timeout + event.Time(c.Between(100, 160))*event.Second
		case burst == short:
			f.For = timeout - event.Time(c.Between(10, 60))*event.Second
		case burst > 0 && c.OneIn(3):
			f.Do = Pick(c.Seq, DoKill, DoPowerLoss, DoStop, DoPartition)
			f.For = event.Time(c.LogBetween(100, 20_000)) * event.Millisecond
			f.Isolate = f.Do == DoPartition
		}
		if f.For > 0 {
			c.plan.Faults = append(c.plan.Faults, f)
		}
		c.run(at-wakeTime/2, 3*wakeTime+f.For)
		// Work that waits for one period after another needs a start for each.
		for _, after := range []event.Time{11 * Minute, 22 * Minute, 33 * Minute} {
			c.run(at+after, wakeTime)
		}
		c.run(at+event.Time(c.Between(60, 420))*Minute, wakeTime)
	}
}

// addQuietTime lets the hosts run through the ends of the first burst's lifetimes, and now and then after the load.
func (c *agedCalendar) addQuietTime() {
	c.run(Day-Minute, 28*Minute)
	c.run(7*Day-Minute, 13*Minute)
	for day := range event.Time(AgedDays) {
		c.run(day*Day+AgedSampleAt-Minute, Minute+wakeTime)
		for hour := event.Time(0); day >= AgedLoadDays && hour < 24; hour += 8 {
			c.run(day*Day+hour*Hour+event.Time(c.Below(300))*Minute, wakeTime)
		}
	}
	c.run(AgedDays*Day-wakeTime, wakeTime)
}

// suspensions returns the gaps between the running periods.
func (c *agedCalendar) suspensions() (gaps []Suspension) {
	slices.SortFunc(c.running, func(a, b [2]event.Time) int { return slices.Compare(a[:], b[:]) })
	end := event.Time(0)
	for _, period := range c.running {
		if period[0] > end+Minute {
			gaps = append(gaps, Suspension{From: end, Until: period[0]})
		}
		end = max(end, period[1])
	}
	return gaps
}
