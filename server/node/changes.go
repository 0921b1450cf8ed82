package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/server/metrics"
)

// How often the cells are looked at for changes, and how long produce must have gone on freely before a throttle counts as over.
const (
	lookEvery  = time.Second
	freeBefore = 5 * time.Second
)

// namedWithin is how many looks damage may wait for the name of its topic. A topic that is gone has none.
const namedWithin = 5

// tellChanges writes a line for each change that an operator wants to hear of. It goes by what the loops show: they write no lines,
// because a line may have to wait for whoever reads it.
func (s *Server) tellChanges() {
	w := watcher{server: s, workers: make([]watched, len(s.count.Workers))}
	look := time.NewTicker(lookEvery)
	defer look.Stop()
	began, ready, halted := time.Now(), s.Ready(), s.crew.halt
	for {
		select {
		case <-ready:
			ready = nil
			s.log.Info("ready", "listening", s.Addresses(), "shards", s.Shards(), "disk_loop", s.DiskLoop(), "partitions", s.partitions(),
				"took", time.Since(began).Round(time.Millisecond))
		case <-halted:
			halted = nil
			if end := s.crew.reason(); end.Code != event.HaltClean {
				s.log.Error("halted", "why", end.Error())
			}
		case <-s.done:
			return
		case now := <-look.C:
			w.look(now)
			s.relieve()
		}
	}
}

// partitions is how many the cells say they hold.
func (s *Server) partitions() (n int) {
	for _, c := range s.count.Workers {
		n += c.Read().Shard.Store.Partitions
	}
	return n
}

// watcher is what tellChanges knows of the cells.
type watcher struct {
	server  *Server
	workers []watched
}

// watched is one cell as it was.
type watched struct {
	told      []found // damage that was told
	stopped   int     // replicas whose end was told
	givenUp   int     // replicas that dropped records, and that was told
	unlike    int     // ranges of which that was told
	held      uint64  // EverHeld of the last look
	throttled time.Time
	last      time.Time // when produce was last held back
	before    uint64    // EverHeld when the throttle began
	failed    bool      // its disk, and that was told
	full      time.Time // when the file system was first seen to be full
	healed    uint64    // Healed of the last look
	repaired  int       // times that a log was mended, and that was told
	nameless  int       // looks in a row that found damage of a topic whose name the shard had not heard
}

// found is one range of damage.
type found struct {
	tp       event.TP
	from, to int64
}

// look tells what has changed since the last look.
func (w *watcher) look(now time.Time) {
	for i, c := range w.server.count.Workers {
		s := c.Read()
		w.workers[i].damage(w.server, &s)
		w.workers[i].replicas(w.server, &s)
		w.workers[i].throttle(w.server, i, &s, now)
		w.workers[i].room(w.server, i, &s, now)
	}
}

// damage tells what was not told before.
func (c *watched) damage(server *Server, s *metrics.Snapshot) {
	if s.Healed > c.healed {
		c.healed = s.Healed
		server.log.Warn("damage found in the metadata log, and mended: what this broker knows took its place. Nothing is lost, but the disk returned other " +
			"bytes than it was given")
	}
	for i := range s.Shard.Repaired[c.repaired:] {
		r, copied := &s.Shard.Repaired[c.repaired+i], "what was lost"
		if r.Anew {
			copied = "all of the partition"
		}
		server.tellDamage(slog.LevelWarn, "damage found, and mended from other brokers", &r.Wounded, "copied", copied)
	}
	c.repaired = len(s.Shard.Repaired)
	if len(c.told)+len(s.Wounded) == 0 {
		return
	}
	known, nameless := make(map[found]bool, len(c.told)), false
	for _, f := range c.told {
		known[f] = true
	}
	c.told = c.told[:0]
	for i := range s.Wounded {
		d := &s.Wounded[i]
		f := found{d.TP, d.Damage.From, d.Damage.To}
		if f.tp == metadata.LogTP() && !s.Frozen {
			continue // it is being mended
		}
		if d.Name == "" && !known[f] && c.nameless < namedWithin {
			nameless = true
			continue // found before the shard was told what it holds: who reads the line needs the topic's name
		}
		if c.told = append(c.told, f); !known[f] {
			what := "damage found: the partition is offline for appends"
			if f.tp == metadata.LogTP() {
				what = "damage found in the metadata log: topics cannot be changed, and the next start will be refused. " +
					"Copy the records to another broker while this one serves them"
			}
			server.tellDamage(slog.LevelError, what, d)
		}
	}
	if c.nameless++; !nameless {
		c.nameless = 0
	}
}

func (s *Server) tellDamage(level slog.Level, what string, w *shard.Wounded, more ...any) {
	found := "read"
	if w.Damage.Kept {
		found = "recovery"
	}
	s.log.Log(context.Background(), level, what, append([]any{"topic", w.Name, "topic_id", w.TP.Topic.String(),
		"partition", w.TP.Partition, "from", w.Damage.From, "to", w.Damage.To, "found", found, "why", w.Damage.Reason}, more...)...)
}

// replicas tells which of them follow nobody any more, and which have other records than their leader.
func (c *watched) replicas(server *Server, s *metrics.Snapshot) {
	for _, r := range s.Shard.Stopped[c.stopped:] {
		server.log.Error("a replica has stopped: what it knows to be committed is not what its leader has. Keep this data directory: the records may be here alone",
			"topic", r.Name, "topic_id", r.TP.Topic.String(), "partition", r.TP.Partition, "why", r.Reason)
	}
	c.stopped = len(s.Shard.Stopped)
	for _, r := range s.Shard.GivenUp[c.givenUp:] {
		server.log.Warn("an operator had a replica lead that lacks records: what this one had was dropped, and the leader's log is copied",
			"topic", r.Name, "topic_id", r.TP.Topic.String(), "partition", r.TP.Partition, "had", r.Reason)
	}
	c.givenUp = len(s.Shard.GivenUp)
	for _, u := range s.Shard.Unlike[c.unlike:] {
		server.log.Error("two replicas have different records where both say that they are committed, and each is as it was written. Keep both data directories",
			"topic", u.Name, "topic_id", u.TP.Topic.String(), "partition", u.TP.Partition, "from", u.From, "to", u.To, "unlike_broker", u.Node)
	}
	c.unlike = len(s.Shard.Unlike)
}

// throttle tells when the journal begins to hold produce back, and when that is over.
func (c *watched) throttle(server *Server, worker int, s *metrics.Snapshot, now time.Time) {
	held := s.Shard.Held > 0 || s.Shard.EverHeld > c.held
	switch {
	case held && c.throttled.IsZero():
		c.throttled, c.before = now, c.held
		j := &s.Shard.Store
		server.log.Warn("produce is held back: the disk does not keep up", "cell", worker, "waiting", s.Shard.Held,
			"journal_bytes", j.Occupied+j.Referred, "of", j.Capacity, "unwritten_bytes", j.Unwritten)
	case !held && !c.throttled.IsZero() && now.Sub(c.last) >= freeBefore:
		server.log.Info("produce is not held back any more", "cell", worker, "took", c.last.Sub(c.throttled).Round(time.Second),
			"requests", s.Shard.EverHeld-c.before)
		c.throttled = time.Time{}
	}
	if held {
		c.last = now
	}
	c.held = s.Shard.EverHeld
}

// room tells when the disk fails, when it is full, and when that is over.
func (c *watched) room(server *Server, worker int, s *metrics.Snapshot, now time.Time) {
	if failed := s.Shard.Store.ReadOnly || s.Metadata.ReadOnly; failed && !c.failed {
		c.failed = true
		server.log.Error("the disk failed: nothing is written any more, reads are served", "cell", worker, "data", server.DataDir())
	}
	switch full := s.Shard.Store.Full || s.Metadata.Full; {
	case full && c.full.IsZero():
		c.full = now
		server.log.Error("the file system is full: produce is refused until there is room", "cell", worker, "data", server.DataDir())
	case !full && !c.full.IsZero():
		server.log.Info("the file system has room again", "cell", worker, "took", now.Sub(c.full).Round(time.Second))
		c.full = time.Time{}
	}
}
