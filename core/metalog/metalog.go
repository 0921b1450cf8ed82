package metalog

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/raft"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
)

// Config is what a log is told about its world.
type Config struct {
	TP      event.TP // of the log in its store
	Cluster event.UUID
	Self    event.VoterID
	First   []event.Voter // that founded the cluster, this one among them if it did; the one with the lowest id stands first
	// ElectionTimeout, FetchTimeout and Retry are the machine's (raft.Config).
	ElectionTimeout, FetchTimeout, Retry event.Time
	SnapshotPiece                        int32
	Rand                                 *rand.Source
	// Asked counts the questions of this broker, over all who ask: each has a number of its own.
	Asked *uint64
}

// Log is the metadata log as one member has it.
type Log struct {
	cfg   Config
	store *store.Store
	part  *store.Partition
	raft  *raft.Raft
	now   event.Time
	wall  int64 // milliseconds, for timestamps

	base      event.SnapshotID // what the log begins with; none while it begins at 0
	kept      snapshot         // the newest one
	draft     *draft           // the next one
	ship      *shipment        // the newest one in memory
	trimming  int64            // the start that the log was told to have
	marks     marks            // what the control records of the log say
	unmade    bool             // the log began anew, and that is not durable
	regrouped bool             // the voters have changed, and the machine was not told
	joining   []event.Voter    // of the change that is being ordered: who is added, with its address,
	replacing []event.NodeID   // and who is removed to come back with another directory

	moved    bool     // the log has changed, and the machine was not told
	saves    []save   // of the hard state, that are not durable yet
	came     [][]byte // records of the answer that the machine is taking
	piece    event.FetchSnapshotReply
	early    early
	fetching uint64     // number of the question that fetched last
	late     bool       // the answer at hand is to one before that
	fetches  []fetch    // of others, that are not answered yet
	readers  []reader   // answers that wait for their records
	cookies  uint64     // of the last reader
	reading  uint64     // the read that is under way for Read or ReadBase, by its cookie
	read     []readDone // and was, at most one
	told     int64      // the high watermark that the leader of the epoch told last, -1 for none
	epoch    int32      // of told
	halted   string     // why the machine stopped
}

// save is a hard state on its way to the disk.
type save struct {
	number     uint64 // by the store's count
	generation uint64 // by the machine's
}

// New begins to take part. s is ready and Settled, and holds what was durable when it was opened (WAL10). An error says that a part of the log
// is missing.
func New(now event.Time, wall int64, cfg Config, s *store.Store, out *event.Buf) (*Log, error) {
	l := &Log{cfg: cfg, store: s, now: now, wall: wall, told: -1}
	if err := l.findSnapshots(out); err != nil {
		return nil, err
	}
	ids := make([]event.VoterID, len(cfg.First))
	for i, v := range cfg.First {
		ids[i] = v.VoterID
	}
	h := s.Hard()
	l.raft = raft.New(now, raft.Config{
		Cluster: cfg.Cluster, Self: cfg.Self, Voters: ids, ElectionTimeout: cfg.ElectionTimeout, FetchTimeout: cfg.FetchTimeout,
		Retry: cfg.Retry, SnapshotPiece: cfg.SnapshotPiece, Rand: cfg.Rand,
		Founds: !slices.ContainsFunc(ids, func(v event.VoterID) bool { return v.Node < cfg.Self.Node }),
	}, raft.HardState{
		Epoch: h.Term, Vote: event.VoterID{Node: h.Vote, Directory: h.VoteDirectory}, Amnesiac: h.Amnesiac,
	}, books{l}, l.part.HighWater())
	l.regrouped = len(l.marks.sets) > 0
	l.do(nil, out)
	l.do(l.raft.Tick(now), out)
	return l, nil
}

// Follow does what the progress of the store and the time allow. It is to be called after every event.
func (l *Log) Follow(now event.Time, wall int64, out *event.Buf) {
	l.now, l.wall = now, wall
	for len(l.saves) > 0 && l.store.HardSaves() >= l.saves[0].number {
		generation := l.saves[0].generation
		l.saves = l.saves[1:]
		l.do(l.raft.Persisted(now, generation), out)
	}
	if len(l.store.TakeFlushed()) > 0 {
		l.moved = true
	}
	if l.unmade && l.store.Made(l.part) {
		l.unmade, l.moved = false, true
	}
	for _, done := range l.store.TakeReads() {
		l.onRead(done, out)
	}
	if _, leads := l.raft.Leads(); l.raft.NextDeadline() <= now && (leads || !l.hurt()) { // who cannot append does not stand
		l.do(l.raft.Tick(now), out)
	}
	l.do(nil, out)
	l.mature(out)
	l.wake(out)
}

// Question takes a packet that another member asks with. It is answered by a Reply to its ticket, at once or later.
func (l *Log) Question(now event.Time, p event.Packet, out *event.Buf) {
	l.now = now
	if f, ok := p.Message.(event.QuorumFetch); ok {
		l.fetches = append(l.fetches, fetch{question: p, asks: f, until: l.now + l.hold()})
	}
	l.do(l.raft.Receive(l.now, p), out)
	l.wake(out)
}

// Answer takes the answer to the question of this member that has the number.
func (l *Log) Response(now event.Time, number uint64, p event.Packet, out *event.Buf) {
	l.now, l.late = now, number != l.fetching
	if m, ok := p.Message.(event.QuorumFetchReply); ok {
		l.came = m.Records
		if m.ErrorCode == event.CodeNone {
			l.told, l.epoch = m.HighWatermark, m.AskedEpoch
		}
	}
	if m, ok := p.Message.(event.FetchSnapshotReply); ok {
		l.piece = m
	}
	l.do(l.raft.Receive(l.now, p), out)
	l.came, l.piece = nil, event.FetchSnapshotReply{}
	l.mature(out)
	l.wake(out)
}

// Lost takes the news that a question of this member gets no answer. gone: nobody listens where it went.
func (l *Log) Lost(now event.Time, number uint64, gone bool, out *event.Buf) {
	if l.now = now; number != l.fetching {
		return // asked again by the clock
	}
	if gone {
		out.Hit("metalog/leader-gone")
	}
	l.do(l.raft.Unanswered(now, gone), out)
}

// Forget drops the questions of a connection that has ended.
func (l *Log) Forget(c event.ConnID) {
	l.fetches = slices.DeleteFunc(l.fetches, func(f fetch) bool { return f.question.RequestID.Conn == c })
}

// Resign gives a leadership up: before a clean stop, or because the disk failed.
func (l *Log) Resign(now event.Time, out *event.Buf) { l.do(l.raft.Resign(now), out) }

// NextDeadline is when Follow is due at the latest.
func (l *Log) NextDeadline() event.Time {
	next := l.raft.NextDeadline()
	if _, leads := l.raft.Leads(); l.hurt() && !leads {
		next = event.Never
	}
	for i := range l.fetches {
		if l.fetches[i].parked {
			next = min(next, l.fetches[i].until)
		}
	}
	return next
}

// Halted is why this member takes no part any more, "" while it does.
func (l *Log) Halted() string { return l.halted }

// Partition is the log in its store.
func (l *Log) Partition() *store.Partition { return l.part }

// End is the offset behind the last record, committed or not.
func (l *Log) End() int64 { return l.part.Log().End() }

// HighWatermark is the offset behind the last record that is known to be committed.
func (l *Log) HighWatermark() int64 { return l.raft.HighWatermark() }

// Leads tells the epoch, and whether this member leads it.
func (l *Log) Leads() (epoch int32, yes bool) { return l.raft.Leads() }

// Leader is who leads the epoch, as far as this member knows.
func (l *Log) Leader() event.Leader { return l.raft.Leader() }

// Current reports whether who has applied everything below next, the last of it in epoch, knows everything that was committed when the leader
// of now began to lead, and that it has told of since: no older life of anybody knew more.
func (l *Log) Current(next int64, epoch int32) bool {
	now, leads := l.raft.Leads()
	if epoch != now {
		return false
	}
	return leads || l.epoch == now && l.told >= 0 && next >= l.told
}

// Voters are those in effect.
func (l *Log) Voters() []event.Voter {
	if n := len(l.marks.sets); n > 0 {
		return l.marks.sets[n-1].voters
	}
	return l.cfg.First
}

// Awaited are the nodes that shall vote again with another directory than before.
func (l *Log) Awaited() []event.NodeID {
	if n := len(l.marks.sets); n > 0 {
		return l.marks.sets[n-1].awaited
	}
	return nil
}

// Replicas is what this member knows of the others, and of itself: the leader knows how far each of them is.
func (l *Log) Replicas() []raft.Replica { return l.raft.Replicas() }

// Committed reports whether everything below end is committed, and the last record of that was appended under epoch.
func (l *Log) Committed(epoch int32, end int64) bool {
	known, to := l.part.Log().EndOffsetFor(epoch)
	return known == epoch && to >= end && l.HighWatermark() >= end
}

// Address is where a voter listens for other brokers, "" if it is not known.
func (l *Log) Address(n event.NodeID) string {
	for _, v := range slices.Concat(l.cfg.First, l.Voters()) {
		if v.Node == n && v.Address != "" {
			return v.Address
		}
	}
	return ""
}

// Ask sends a question of any kind to a voter, and returns its number.
func (l *Log) Ask(to event.NodeID, body event.Body, out *event.Buf) uint64 {
	*l.cfg.Asked++
	out.SendRequest(to, l.Address(to), *l.cfg.Asked, body)
	return *l.cfg.Asked
}
