package api

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/net/kafka"
)

// Fetch (key 1), versions 4 to 18.
//
//	v4   isolation level; last stable offset and aborted transactions in the reply
//	v5   log start offset
//	v6   no change in layout
//	v7   sessions (KIP-227); top-level error
//	v8   no change in layout
//	v9   current leader epoch (KIP-320)
//	v10  zstd allowed (KIP-110)
//	v11  rack of the client, preferred replica (KIP-392)
//	v12  flexible; last fetched epoch and diverging epoch; leader hint (KIP-595)
//	v13  topics by id (KIP-516)
//	v14  no change in layout
//	v15  replica id becomes a tagged field (KIP-903)
//	v16  node endpoints in the reply (KIP-951)
//	v17, v18  fields that only replicas set
//
// The core manages fetch sessions. Every client is treated as a consumer regardless of its replica ID, but one that
// sends a last fetched epoch gets the divergence check.
//
// This is a hot path, so it uses a dedicated codec in net/kafka instead of kmsg, and later requests use the memory of
// earlier ones.
var fetch = handler{key: kafka.KeyFetch, direct: decodeFetch, encode: encodeFetch}

// fetchCall holds the memory of one Fetch, from its decoding until its response has been sent.
type fetchCall struct {
	Pending
	request kafka.FetchRequest
	reply   *event.FetchReply // set by Encode, and passed on as the next request's Spare
	encoder kafka.FetchEncoder
	encoded bool
	pool    *FetchPool // nil if the call is used only once
}

// FetchPool holds the memory of Fetch requests that have been released. The zero value is empty. It is safe for
// concurrent use.
type FetchPool struct{ calls sync.Pool }

// take returns a call for a request body of that many bytes. p may be nil.
func (p *FetchPool) take(body int) *fetchCall {
	if p != nil {
		if c, ok := p.calls.Get().(*fetchCall); ok && c.size() <= fetchSlack+kafka.CostPerByte/2*body {
			return c
		}
	}
	return &fetchCall{pool: p}
}

const (
	// maxReusedFetch is the size in bytes of the largest call that is kept until its response has been sent.
	maxReusedFetch = 256 << 10
	// fetchSlack is the size in bytes of a call that any request may get. A fetch can wait for long, so a larger call
	// must be in proportion to its request.
	fetchSlack = 32 << 10
)

// size returns about the bytes of memory that c keeps.
func (c *fetchCall) size() int {
	const partitionBytes, resultBytes = 64, 136
	size := partitionBytes*cap(c.request.Partitions) + c.encoder.Size()
	if c.reply != nil {
		size += partitionBytes*cap(c.reply.Named) + resultBytes*cap(c.reply.Partitions)
	}
	return size
}

func decodeFetch(a *API, t event.RequestID, h kafka.Header, body []byte) Outcome {
	c := a.fetches.take(len(body))
	req := &c.request
	if err := req.Decode(h, body, &a.names); err != nil {
		return malformed(h, err)
	}
	c.Pending = Pending{RequestID: t, header: h, fetch: c}
	if len(req.Partitions) == 0 && req.Session.Step != event.SessionNext && req.Session.ID == 0 { // nothing to wait for
		bufs, _ := c.Pending.reply(response(&c.Pending, kmsg.NewPtrFetchResponse), 0)
		return Outcome{Response: bufs}
	}
	req.Spare, c.reply = c.reply, nil
	return Outcome{Body: &req.Fetch, Pending: &c.Pending}
}

func encodeFetch(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	c := p.fetch
	c.reply, c.encoded = as[*event.FetchReply](p, reply), true
	n := len(c.reply.Named)
	if c.reply.Named == nil {
		n = len(c.request.Partitions)
	}
	p.checkCount(len(c.reply.Partitions), n)
	return c.encoder.Encode(p.header, &c.request, c.reply), false
}

// IsReusable reports whether it is worth keeping p after Encode, in order to call Release.
func (p *Pending) IsReusable() bool {
	return p.fetch != nil && p.fetch.pool != nil && p.fetch.size() <= maxReusedFetch
}

// Release lets a later request use the memory of p, which must be reusable. The caller must have sent or discarded the
// result of Encode, and must keep no reference to it, to p, to the request or to the core's response.
func (p *Pending) Release() {
	c := p.fetch
	if c == nil || !c.encoded {
		invariant.Violated("A-7: request %s is released twice, or before its response is encoded", p.RequestID)
	}
	c.Pending, c.encoded = Pending{}, false
	c.request.Fetch = event.Fetch{Partitions: event.Emptied(c.request.Partitions)}
	c.reply.Reset()
	c.encoder.Reset()
	c.pool.calls.Put(c)
}
