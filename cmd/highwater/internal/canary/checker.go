package canary

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

// Kinds of violation. They are metric labels, so they are stable.
const (
	lost       = "lost"
	duplicated = "duplicated"
	reordered  = "reordered"
	corrupted  = "corrupted"
)

var violationKinds = []string{lost, duplicated, reordered, corrupted}

// violation is one record that the cluster has mishandled.
type violation struct{ kind, detail string }

// windowRecords is how many acknowledged records each probe reads again, so that it notices a later truncation.
const windowRecords = 32

// checker numbers the records of one partition, and compares the log with their acknowledgments.
type checker struct {
	prefix []byte // of its values; random, so that it ignores other writers and earlier runs
	last   uint64 // the sequence number of the latest write
	window []ack  // the latest acknowledgments, oldest first
	// uncertain is the latest write without an acknowledgment. Such a write may be appended later, or never.
	uncertain uint64
}

// ack is an acknowledged write.
type ack struct {
	sequence uint64
	offset   int64
	at       time.Time
}

// stored is a record of the checker's in the log.
type stored struct {
	sequence uint64 // 0 if the value is not one that was written
	offset   int64
}

func newChecker() *checker { return &checker{prefix: []byte("highwater-canary " + rand.Text() + " ")} }

// nextValue returns the value for a new write. The caller reports its outcome to acknowledged or failed.
func (c *checker) nextValue() []byte {
	c.last++
	return c.encode(c.last)
}

func (c *checker) encode(sequence uint64) []byte {
	value := fmt.Appendf(bytes.Clone(c.prefix), "%d ", sequence)
	return fmt.Appendf(value, "%08x", crc32.ChecksumIEEE(value))
}

// decode identifies a record. ours is false for that of another writer.
func (c *checker) decode(offset int64, value []byte) (s stored, ours bool) {
	rest, ours := bytes.CutPrefix(value, c.prefix)
	if !ours {
		return s, false
	}
	s.offset = offset
	if _, err := fmt.Sscanf(string(rest), "%d", &s.sequence); err != nil || !bytes.Equal(value, c.encode(s.sequence)) {
		s.sequence = 0
	}
	return s, true
}

func (c *checker) acknowledged(offset int64, now time.Time) {
	c.window = append(c.window, ack{c.last, offset, now})
	c.window = slices.Delete(c.window, 0, max(len(c.window)-windowRecords, 0))
}

func (c *checker) failed() { c.uncertain = c.last }

// offsets returns where to start reading, and the offset of the latest write. The window must not be empty.
func (c *checker) offsets() (from, latest int64) {
	latest = c.window[len(c.window)-1].offset
	from = latest
	for _, a := range c.window {
		from = min(from, a.offset)
	}
	return from, latest
}

// check compares the window with log, which has the checker's records between offsets, from the log start offset start
// on. After a violation it empties the window, so that each is reported once.
func (c *checker) check(log []stored, start int64, now time.Time) (found []violation) {
	report := func(kind, format string, args ...any) {
		found = append(found, violation{kind, fmt.Sprintf(format, args...)})
	}
	seen, damaged := map[uint64]int64{}, map[int64]bool{}
	for _, s := range log {
		first, repeated := seen[s.sequence]
		switch {
		case s.sequence == 0 || s.sequence > c.last:
			damaged[s.offset] = true
			report(corrupted, "offset %d has a value that was never written", s.offset)
		case repeated:
			report(duplicated, "record %d is at offsets %d and %d", s.sequence, first, s.offset)
		case s.sequence < c.window[0].sequence && s.sequence > c.uncertain:
			report(duplicated, "record %d appears again at offset %d", s.sequence, s.offset)
		default:
			seen[s.sequence] = s.offset
		}
	}
	previous := stored{offset: -1}
	for _, a := range c.window {
		offset, present := seen[a.sequence]
		switch {
		case !present && a.offset < start && now.Sub(a.at) > retention/2: // retention may have deleted it
		case !present && damaged[a.offset]:
		case !present:
			report(lost, "record %d was acknowledged at offset %d, and is not in the log", a.sequence, a.offset)
		case offset < previous.offset:
			report(reordered, "record %d at offset %d precedes record %d at offset %d", a.sequence, offset,
				previous.sequence, previous.offset)
		case !slices.Contains(log, stored{a.sequence, a.offset}):
			report(reordered, "record %d was acknowledged at offset %d, and is at %d", a.sequence, a.offset, offset)
		}
		if present {
			previous = stored{a.sequence, offset}
		}
	}
	c.window = slices.DeleteFunc(c.window, func(a ack) bool { return len(found) > 0 || a.offset < start })
	return found
}
