package kafka

import "github.com/highwater-log/highwater/core/event"

// EncodeShareFetch encodes a ShareFetch or ShareAcknowledge response like a FetchEncoder. The second has a subset of
// the fields of the first.
func EncodeShareFetch(h Header, reply *event.ShareFetchReply) [][]byte {
	e := &fetchEncoder{encoder: encoder{version: h.Version, flexible: true}}
	e.buf = h.appendHeader(make([]byte, 0, 64+96*len(reply.Partitions)))
	e.int32(h.ThrottleMs)
	e.failure(reply.Failure)
	if h.Key == KeyShareFetch || h.Version >= 2 {
		e.int32(reply.LockMs)
	}
	var topics [][]event.ShareFetchResult
	for rest, n := reply.Partitions, 0; len(rest) > 0; rest, n = rest[n:], 0 {
		for n < len(rest) && rest[n].TP.Topic == rest[0].TP.Topic {
			n++
		}
		topics = append(topics, rest[:n])
	}
	e.length(len(topics))
	for _, results := range topics {
		e.buf = append(e.buf, results[0].TP.Topic[:]...)
		e.length(len(results))
		for i := range results {
			e.sharePartition(&results[i], h.Key == KeyShareFetch)
		}
		e.tagsEnd()
	}
	e.endpointList(reply.Leaders)
	e.tagsEnd()
	return e.finish()
}

func (e *fetchEncoder) sharePartition(p *event.ShareFetchResult, withRecords bool) {
	e.int32(p.TP.Partition)
	if withRecords {
		e.failure(event.Failure{Code: p.Code, Reason: p.Reason})
	}
	e.failure(p.Ack)
	e.int32(int32(p.Leader.Node))
	e.int32(p.Leader.Epoch)
	e.tagsEnd()
	if withRecords {
		e.length(sizeOf(p.Records))
		e.splice(p.Records)
		e.length(len(p.Acquired))
		for _, a := range p.Acquired {
			e.int64(a.First)
			e.int64(a.Last)
			e.int16(a.Deliveries)
			e.tagsEnd()
		}
	}
	e.tagsEnd()
}

// failure writes an error code and a nullable message, in a flexible version.
func (e *encoder) failure(f event.Failure) {
	e.int16(int16(f.Code))
	if f.Reason == "" {
		e.length(-1)
		return
	}
	e.length(len(f.Reason))
	e.buf = append(e.buf, f.Reason...)
}

// estimateShareFetch is estimateFetch for ShareFetch.
func estimateShareFetch(frame []byte) int {
	h, body, err := ReadHeader(frame)
	if err != nil {
		return 0
	}
	w := newScanner(h, body)
	w.str(true)
	w.str(true)
	w.span(3 * 4) // session epoch, max wait, min bytes
	return max(int(w.int32()), minFetchEstimate)
}
