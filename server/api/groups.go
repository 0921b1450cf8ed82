package api

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// groupBatch returns a request with one item for each distinct ID. It removes duplicates from *ids.
func groupBatch[ID ~string](ids *[]string, item func(ID) event.KeyedRequest) *event.GroupBatch {
	*ids = deduplicate(*ids, func(a, b *string) int { return strings.Compare(*a, *b) })
	body := &event.GroupBatch{Items: make([]event.KeyedRequest, len(*ids))}
	for i, id := range *ids {
		body.Items[i] = item(ID(id))
	}
	return body
}

// groupResults returns the n results of a GroupBatch.
func groupResults[B event.Body](p *Pending, reply event.Body, n int) []B {
	items := as[*event.GroupBatchReply](p, reply).Items
	p.checkCount(len(items), n)
	results := make([]B, n)
	for i := range items {
		results[i] = as[B](p, items[i])
	}
	return results
}

// itemCodes returns a code for each of the n items of a request. A top-level error applies to all of them.
func itemCodes(p *Pending, r *event.GroupReply, n int) []event.Code {
	if r.Code != event.CodeNone {
		return slices.Repeat([]event.Code{r.Code}, n)
	}
	p.checkCount(len(r.Items), n)
	return r.Items
}

func groupMember(id string, instance *string) event.Member {
	return event.Member{MemberID: id, InstanceID: value(instance)}
}

// client returns the sender of p's request. The I/O layer adds the host.
func (p *Pending) client() event.Client { return event.Client{ClientID: string(p.header.ClientID)} }
