package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/filter"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// Limits on one page of the message browser.
const (
	pageMessages = 100
	pageScanned  = 50_000   // records, with a filter
	pageExamined = 32 << 20 // bytes of records after decompression and decoding
	pageHeld     = 1500     // messages that have been read, of which the page returns only the first
	// A response has at least one batch, of any size. A page therefore ends only once it has reached both of these.
	pageBytes, pageReads = 8 << 20, 128

	previewBytes = 512 // of a key or value
)

// search selects messages. "newest" pages backwards, and "tail" forwards from the end.
type search struct {
	From      string `json:"from"` // newest, tail, beginning, offset or time
	At        int64  `json:"at"`   // the offset or the time
	Partition *int32 `json:"partition"`
	Filter    string `json:"filter"` // text in the key, the value or a header
	Where     string `json:"where"`  // a filter on fields; see package filter
	position         // from the previous page
}

// position is where a search continues.
type position struct {
	Cursor []int64 `json:"cursor"` // by partition; -1 if not yet known
	// Times has the timestamp that each partition has reached, or nil. With it, a page reads only the partitions whose
	// turn has come.
	Times   []*int64 `json:"times"`
	TopicID string   `json:"topic_id"`
	Began   int64    `json:"began"` // the time of the first page, in Unix milliseconds
}

// page has the next messages of all available partitions, merged by time. Each partition keeps its own order.
type page struct {
	Messages []message `json:"messages"`
	position
	More        bool  `json:"more"`
	Scanned     int   `json:"scanned"`     // records that the cursor has passed
	Opaque      int   `json:"opaque"`      // those in which search.Where found no JSON
	Remaining   int64 `json:"remaining"`   // offsets beyond the cursor, in the partitions that are available
	Pending     int64 `json:"pending"`     // offsets that wait for an open transaction
	Deleted     int64 `json:"deleted"`     // offsets that were deleted before the search reached them
	Unavailable int   `json:"unavailable"` // partitions
	Recreated   bool  `json:"recreated"`   // the tail continues at the start of a new topic with the same name
}

// browser fills one page.
type browser struct {
	decoder
	search   search
	page     page
	contains func([]byte) bool // nil without search.Filter
	where    *filter.Filter    // nil without search.Where
	sources  []*source

	reads, fetched, examined, held int // so far
}

func (c *console) browse(r *gateway.Request) (_ any, err error) {
	b := &browser{decoder: decoder{console: c, request: r}, page: page{Messages: []message{}}}
	if err := r.ReadJSON(&b.search); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"newest", "tail", "beginning", "offset", "time"}, b.search.From) || b.search.At < 0 {
		return nil, gateway.Invalidf("from must be newest, tail, beginning, offset or time, and at must be 0 or more")
	}
	if b.search.Filter != "" {
		b.contains = filter.Search(b.search.Filter)
	}
	if strings.TrimSpace(b.search.Where) != "" {
		b.where, err = filter.Parse(b.search.Where)
		if err != nil {
			return nil, gateway.Invalidf("%v", err)
		}
	}
	b.topic, err = r.Topic()
	if err != nil {
		return nil, err
	}
	if p := b.search.Partition; p != nil {
		if err := b.topic.Check(*p); err != nil {
			return nil, err
		}
		b.topic = b.topic.Only(*p)
	}
	if _, err := r.Reserve(pageHeld * 2 * previewBytes); err != nil {
		return nil, err
	}
	if err := b.locate(); err != nil {
		return nil, err
	}
	err = b.merge()
	return b.page, err
}

// locate sets the page's position, and adds a source for each partition that has something to read.
func (b *browser) locate() error {
	s, p, ctx, cl := &b.search, &b.page, b.request.Context(), b.request.Kafka()
	p.TopicID, p.Began = metadata.IDString(b.topic.ID), cmp.Or(s.Began, time.Now().UnixMilli())
	p.Recreated = s.TopicID != "" && s.TopicID != p.TopicID
	if p.Recreated && s.From != "tail" {
		return gateway.Errorf(http.StatusConflict, kerr.UnknownTopicID.Message,
			"topic %q was deleted and created again: repeat the search", b.topic.Name)
	}
	offsets := func(timestamp int64) []int64 { return logs.Offsets(ctx, cl, timestamp, b.topic)[b.topic.Name] }
	var starts, stable, ends []int64
	var requests sync.WaitGroup
	requests.Go(func() { starts = offsets(logs.Earliest) })
	requests.Go(func() { ends, stable = offsets(logs.Latest), offsets(logs.LastStable) })
	requests.Wait()
	atTime := sync.OnceValue(func() []int64 { return offsets(s.At) })
	atBeginning := sync.OnceValue(func() []int64 { return offsets(p.Began) })

	p.Cursor, p.Times = make([]int64, len(ends)), make([]*int64, len(ends))
	for i := range ends {
		at, isAdded := s.At, len(s.Cursor) > 0 && i >= len(s.Cursor)
		continues := !p.Recreated && i < len(s.Cursor) && s.Cursor[i] >= 0
		switch {
		case continues:
			at = s.Cursor[i]
		case s.From == "time":
			at = atTime()[i]
		case s.From != "newest" && s.From != "tail":
		case p.Recreated, isAdded:
			at = 0
		case s.From == "tail" && s.Began > 0: // The partition was unavailable when the tail began.
			at = atBeginning()[i]
		default:
			at = stable[i]
		}
		if continues && i < len(s.Times) {
			p.Times[i] = s.Times[i]
		}
		if min(at, starts[i], stable[i]) < 0 {
			p.Cursor[i] = at
			if at == logs.AfterEnd { // too large for JavaScript
				p.Cursor[i] = -1
			}
			if s.Partition == nil || int(*s.Partition) == i {
				p.Unavailable++
			}
			continue
		}
		if continues {
			p.Deleted += max(starts[i]-at, 0)
		}
		p.Pending += max(ends[i]-stable[i], 0)
		p.Cursor[i] = min(max(at, starts[i]), stable[i])
		b.addSource(int32(i), starts[i], stable[i])
	}
	return nil
}

// merge passes the records of all sources in the order of time. It ends rather than pass over a source that it cannot
// read within the limits of a page, which would leave a hole in the list.
func (b *browser) merge() error {
	ctx, cancel := context.WithTimeout(b.request.Context(), pageTimeout)
	defer cancel()
	p, began := &b.page, time.Now()
	queue := slices.SortedFunc(slices.Values(b.sources), compareSources)
	for len(queue) > 0 && len(p.Messages) < pageMessages && p.Scanned < pageScanned {
		s := queue[0]
		if len(s.ahead) > 0 {
			b.pass(s)
		} else if b.isSpent() || time.Since(began) > pageTimeout/4 {
			break
		} else if err := b.read(ctx, s); err != nil {
			if errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ThrottlingQuotaExceeded) {
				return err
			}
			p.Unavailable++
			queue = queue[1:]
			continue
		}
		b.advance(s)
		if s.isFinished() {
			queue = queue[1:]
			continue
		}
		i, _ := slices.BinarySearchFunc(queue[1:], s, compareSources)
		copy(queue, queue[1:i+1])
		queue[i] = s
	}
	for _, s := range b.sources {
		p.More = p.More || !s.isFinished()
		p.Remaining += max(s.end-p.Cursor[s.partition], p.Cursor[s.partition]-s.end)
	}
	return nil
}

func (b *browser) isSpent() bool {
	return b.examined >= pageExamined || b.held >= pageHeld || b.fetched >= pageBytes && b.reads >= pageReads
}

// pass moves the next record of s to the page.
func (b *browser) pass(s *source) {
	r := s.ahead[0]
	s.ahead = s.ahead[1:]
	b.page.Scanned++
	if r.opaque {
		b.page.Opaque++
	}
	if r.match != nil {
		b.page.Messages = append(b.page.Messages, *r.match)
	}
}
