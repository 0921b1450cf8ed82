package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// A full file system is no failure (DISK7). An order that found no room is kept with all that it needs, and given anew: the bytes
// are the same, the place is the same, and nobody has believed what a part of it may have left there. Whatever waits for it
// waits on: a checkpoint, a segment's next write, a start.
//
//	order --> no room --> waits --- knock: the oldest one, alone; 10 ms, 20 ms, ... 1 s apart ---> room: the next one at once
//	                        |
//	                        +------ its segment or partition is given up: it counts as done, because the removal waits for it
//
// Meanwhile the store is Full. Its journal has its chunks, so what frees room goes on: a deletion and a log's beginning are
// records there, and removals. What would need more room is refused by the store's owner.
//
// A sync that finds no room is none of these: what it covered may be gone, and no second one would say so (DISK6).

// room is the books of the orders that found none.
type room struct {
	waiting []roomless // oldest first
	knock   event.IOID // the one that was given anew and has not ended; 0 for none
	at      event.Time // when the next one knocks
	pause   event.Time // between two of them
	forgone bool       // a segment or a partition was given up since the last look
}

// roomless is an order that found no room.
type roomless struct {
	file  event.File
	again func(*event.Buf) // gives the order anew
	then  func(*event.Buf) // what follows it
	bound bool             // a frame of the journal refers to what it writes: it has to come about, whoever wants it
}

// Pauses between two knocks. They double: whoever frees room by hand waits for a second at most, and a disk that stays full for a
// day is asked once in that.
const (
	shortestPause = 10 * event.Millisecond
	longestPause  = event.Second
)

// Full reports whether something waits for room on the file system. What would need more of it is better refused.
func (s *Store) Full() bool {
	return len(s.room.waiting) > 0 || s.room.knock != 0 || s.reserve.missed || s.journal.Starved()
}

// MayFree reports whether a log start may be staged. On a full file system always: the checkpoint that would free the ring may be what
// waits for room. The ring's reserve is for that, and the frames that this checkpoint needs are before any that come now.
func (s *Store) MayFree() bool { return s.Room() > 0 || s.state == Ready && s.Full() }

// hurry has the record of what frees room written, on a full file system from the ring's reserve.
func (s *Store) hurry(seq uint64, out *event.Buf) {
	if s.Full() {
		s.journal.Demand(seq, s.now, out)
	}
}

// wait keeps an order that found no room.
func (s *Store) wait(x roomless, out *event.Buf) {
	r := &s.room
	out.Hit("store/no-room")
	skip := !x.bound && s.unwanted(x.file)
	if mutant.Enabled(mutant.LostAtRoll) {
		skip = skip || !x.bound && s.rolledPast(x.file)
	}
	if skip {
		x.then(out)
		return
	}
	if len(r.waiting) == 0 {
		r.pause = max(r.pause, shortestPause)
		r.at = s.now + r.pause
	}
	r.waiting = append(r.waiting, x)
	s.giveUpReserve(out)
	if s.stopAsked && r.pause == longestPause {
		s.giveUpStop(x.file)
	}
}

// answered takes the end of any order that changes the disk: one that had knocked says whether there is room.
func (r *room) answered(ev *event.Event) {
	if ev.IO != r.knock {
		return
	}
	r.knock = 0
	if ev.Status == event.StatusNoSpace {
		r.pause = min(2*r.pause, longestPause)
		r.at = ev.Now + r.pause
	} else {
		r.pause, r.at = 0, ev.Now
	}
}

// knockAgain gives the oldest order anew when it is time to, after those were let go that nobody waits for any more.
func (s *Store) knockAgain(out *event.Buf) {
	r := &s.room
	s.journal.Leave(s.state != Opening && (len(r.waiting) > 0 || r.knock != 0))
	if len(r.waiting) == 0 {
		return
	}
	if r.forgone {
		r.forgone = false
		s.forgoOrders(out)
	}
	if r.knock != 0 || s.now < r.at || len(r.waiting) == 0 {
		return
	}
	x := r.waiting[0]
	r.waiting = slices.Delete(r.waiting, 0, 1)
	x.again(out)
	r.knock = event.NewIOID(s.cfg.Machine, s.io)
}

// forgoOrders lets orders count as done whose files are to be removed: that is what will make room.
func (s *Store) forgoOrders(out *event.Buf) {
	waiting := s.room.waiting
	s.room.waiting = nil
	for _, x := range waiting {
		if x.bound || !s.unwanted(x.file) {
			s.room.waiting = append(s.room.waiting, x)
			continue
		}
		out.Hit("store/no-room-needed")
		x.then(out)
	}
}

// unwanted reports whether a file belongs to a segment that its log has given up, or to a deleted partition.
func (s *Store) unwanted(f event.File) bool {
	if f.Kind != event.FileSegment && f.Kind != event.FileIndex || s.state == Opening {
		return false
	}
	p := s.Get(f.TP())
	return p == nil || p.file(f.Base) == nil || s.replaces(f.TP())
}

// rolledPast is the planted bug: whose segment takes no appends any more is taken for somebody whom nobody waits for.
func (s *Store) rolledPast(f event.File) bool {
	if f.Kind != event.FileSegment || s.state == Opening {
		return false
	}
	segment := s.Get(f.TP()).file(f.Base)
	return segment.sealed && segment.exists
}

// dueRoom is when the next order knocks.
func (s *Store) dueRoom() event.Time {
	if len(s.room.waiting) == 0 || s.room.knock != 0 || s.state == Failed || s.state == Refused || s.state == ReadOnly {
		return event.Never
	}
	return s.room.at
}

// giveUpStop ends a stop that finds no room for its last checkpoint: to wait for somebody who makes some would keep the process for
// ever, and nothing needs it.
func (s *Store) giveUpStop(file event.File) {
	s.state = Failed
	s.refusal = Refusal{Code: event.HaltDisk, Text: "the file system is full: " + file.Path() + " could not be written for a clean stop. " +
		"Nothing that was acknowledged is lost: the journal has it. Make room, and start again"}
}
