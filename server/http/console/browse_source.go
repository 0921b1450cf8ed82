package console

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/filter"
)

// source is what a search has yet to pass in one partition.
type source struct {
	partition int32
	backwards bool
	ahead     []scanned // records that have been read, in the order of the search
	next, end int64     // the offsets between which nothing has been read; backwards, next is the larger one
	turn      int64     // the least turn comes first
	reads     int
}

// scanned is a record that has been examined.
type scanned struct {
	offset, timestamp int64
	match             *message // nil unless the search selects it
	opaque            bool
}

func (s *source) isFinished() bool { return len(s.ahead) == 0 && s.next == s.end }

func (b *browser) addSource(partition int32, start, end int64) {
	s := &source{partition: partition, next: b.page.Cursor[partition], end: end, turn: math.MinInt64}
	if b.search.From == "newest" {
		s.backwards, s.end = true, start
	}
	b.advance(s)
	if !s.isFinished() {
		b.sources = append(b.sources, s)
	}
}

// advance sets the page's position, and the turn of s, to the next record of s. If that has not been read, the time
// of the one before stands for its own.
func (b *browser) advance(s *source) {
	const exact = 1 << 53 // in JavaScript, which sends the position back
	cursor, time := &b.page.Cursor[s.partition], &b.page.Times[s.partition]
	*cursor = s.next
	if len(s.ahead) > 0 {
		*cursor, *time = s.ahead[0].offset, new(min(max(s.ahead[0].timestamp, -exact), exact))
		if s.backwards {
			*cursor++
		}
	}
	if *time != nil {
		s.turn = **time
		if s.backwards {
			s.turn = -s.turn
		}
	}
}

// compareSources orders sources by their turn. Of two with the same, one that needs no read comes first, so that every
// page makes progress.
func compareSources(a, b *source) int {
	return cmp.Or(cmp.Compare(a.turn, b.turn), cmp.Compare(min(len(b.ahead), 1), min(len(a.ahead), 1)),
		cmp.Compare(a.partition, b.partition))
}

// share limits one read.
type share struct{ records, fetched, examined int }

var errNoProgress = errors.New("the leader has returned no records")

// read fills s.ahead. It starts with an equal share for each of the page's sources, and doubles that with each read, so
// that little is read which the page does not pass.
func (b *browser) read(ctx context.Context, s *source) error {
	const mostShares = 50
	growth, sources := min(s.reads, 16), len(b.sources)
	limit := share{
		records:  min((1+pageMessages/sources)<<growth, pageScanned-b.page.Scanned),
		fetched:  min((1+pageBytes/sources)<<growth, pageBytes),
		examined: min(pageExamined/min(sources, mostShares), pageExamined-b.examined),
	}
	read := b.readFirst
	if s.backwards {
		read = b.readLast
	}
	found, next, err := read(ctx, s, limit)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	if next == s.next {
		return errNoProgress
	}
	s.ahead, s.next = found, next
	s.reads++
	b.reads++
	for _, r := range found {
		if r.match != nil {
			b.held++
		}
	}
	return nil
}

// readFirst returns the records from s.next on, and the offset that follows them.
func (b *browser) readFirst(ctx context.Context, s *source, limit share) (found []scanned, next int64, err error) {
	c, before, matches := logs.Cursor{Topic: b.topic, Partition: s.partition, Offset: s.next}, b.examined, 0
	err = c.Scan(ctx, b.request.Kafka(), s.end, limit.fetched, func(r logs.Record) bool {
		if len(found) == limit.records || matches == pageMessages || b.examined-before >= limit.examined {
			return false
		}
		found = append(found, b.examine(ctx, s.partition, r))
		if found[len(found)-1].match != nil {
			matches++
		}
		return ctx.Err() == nil
	})
	b.fetched += c.Fetched
	return found, min(c.Offset, s.end), err
}

// readLast returns the records before s.next, the last one first, and the offset from which it has read all.
func (b *browser) readLast(ctx context.Context, s *source, limit share) (found []scanned, next int64, err error) {
	width, narrowed := int64(limit.records), false
	for before := b.examined; ; found, b.examined = nil, before {
		first := max(s.end, s.next-width)
		c, matches := logs.Cursor{Topic: b.topic, Partition: s.partition, Offset: first}, 0
		next = first
		err = c.Scan(ctx, b.request.Kafka(), s.next, limit.fetched, func(r logs.Record) bool {
			if b.examined-before >= limit.examined {
				return false
			}
			found = append(found, b.examine(ctx, s.partition, r))
			if found[len(found)-1].match != nil {
				matches++
			}
			for ; matches > pageMessages; found = found[1:] {
				if found[0].match != nil {
					matches--
				}
				next, found[0].match = found[0].offset+1, nil
			}
			return ctx.Err() == nil
		})
		b.fetched += c.Fetched
		switch err = cmp.Or(err, ctx.Err()); {
		case err != nil:
			return nil, 0, err
		case c.Offset == first:
			return nil, 0, errNoProgress
		case c.Offset < s.next:
			width, narrowed = max(1, (c.Offset-first)/2), true
		case 4*len(found) < limit.records && next == first && first > s.end && !narrowed: // mostly compacted or aborted
			width *= 4
		default:
			slices.Reverse(found)
			return found, next, nil
		}
	}
}

// examine applies the search to a record.
func (b *browser) examine(ctx context.Context, partition int32, r logs.Record) scanned {
	result := scanned{offset: r.Offset, timestamp: r.Timestamp}
	key, value := b.decode(ctx, r)
	matched := b.contains == nil || b.contains(key.data) || b.contains(value.data)
	b.examined += len(key.data) + len(value.data)
	for name, data := range r.Headers() {
		b.examined += len(name) + len(data)
		matched = matched || b.contains(name) || b.contains(data)
	}
	if matched && b.where != nil {
		matched, result.opaque = b.where.Match(filter.Record{Key: key.data, Value: value.data, Headers: r.Headers()})
	}
	if matched {
		result.match = &message{partition, r.Offset, r.Timestamp, key.show(previewBytes), value.show(previewBytes)}
	}
	return result
}
