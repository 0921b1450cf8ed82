package acl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Limits on a Guard's cache: its entries, and the bytes of a resource name.
const (
	maxCached     = 1 << 14
	maxCachedName = 255
)

// Guard applies a Policy to requests and caches the results. It belongs to one state machine. A nil Guard allows
// everything.
type Guard struct {
	policy *Policy
	image  *metadata.Image // that the cache is valid for
	cache  map[cacheKey]event.ACLOperations

	// The denials of the request being screened.
	denials     int
	firstDenial string
}

type cacheKey struct {
	client *event.Identity
	kind   event.ACLResource // event.ACLAny for Policy.writesSomeTopic
	name   string
}

// NewGuard returns nil if s does not enable authorization.
func NewGuard(s *metadata.Settings) *Guard {
	p := NewPolicy(s)
	if p == nil {
		return nil
	}
	return &Guard{policy: p, cache: map[cacheKey]event.ACLOperations{}}
}

// Decision is the result of screening a request. If neither Request nor Reply is set, the request has no rule and
// must not be served.
type Decision struct {
	Request event.Request // the part to serve
	Reply   event.Body    // the response, if there is nothing to serve
	edits   []func(reply event.Body)
}

// NeedsFinish reports whether Finish has anything to do.
func (d Decision) NeedsFinish() bool { return len(d.edits) > 0 }

// Finish turns the response to d.Request into the response to the original request, in place. It adds the denied items
// and removes what the client may not see.
func (d Decision) Finish(reply event.Body) {
	for _, edit := range d.edits {
		edit(reply)
	}
}

// Within returns the decision for the original request, given that d was made about outer.Request.
func (d Decision) Within(outer Decision) Decision {
	d.edits = slices.Concat(d.edits, outer.edits)
	return d
}

// Screen decides which part of req the client may have served. It does not modify req. The partitions of a Fetch need
// CheckFetch, because they depend on its session.
func (g *Guard) Screen(im *metadata.Image, client *event.Identity, req event.Request, out *event.Buf) Decision {
	if g == nil || g.policy.exempt(client) {
		return serve(req)
	}
	d := access{g, im, client}.screen(req)
	g.auditDenials(client, req, out)
	return d
}

// CheckFetch calls deny with the index and the error of each partition that client may not read.
func (g *Guard) CheckFetch(
	im *metadata.Image, client *event.Identity, parts []event.FetchPartition, out *event.Buf,
	deny func(int, event.Code),
) {
	if g == nil || g.policy.exempt(client) {
		return
	}
	a, code := access{g, im, client}, event.CodeNone
	for i := range parts {
		if p := &parts[i]; i == 0 || p.ID != parts[i-1].ID || p.Name != parts[i-1].Name {
			code = a.topicOrID(event.ACLRead, p.Name, p.ID)
		}
		if code != event.CodeNone {
			deny(i, code)
		}
	}
	g.auditDenials(client, (*event.Fetch)(nil), out)
}

// SeesTopic reports whether client may describe the named topic.
func (g *Guard) SeesTopic(im *metadata.Image, client *event.Identity, name string) bool {
	return g == nil || access{g, im, client}.seesTopic(name)
}

// access evaluates the permissions of one client under one image.
type access struct {
	guard  *Guard
	image  *metadata.Image
	client *event.Identity
}

func (a access) operations(kind event.ACLResource, name string) event.ACLOperations {
	g := a.guard
	if mutant.Enabled(mutant.ACLCacheStale) {
		g.image = a.image
	}
	if g.image != a.image || len(g.cache) >= maxCached {
		g.image = a.image
		clear(g.cache)
	}
	ops, cached := g.cache[cacheKey{a.client, kind, name}]
	switch {
	case cached:
		return ops
	case kind != event.ACLAny:
		ops = g.policy.Operations(a.image, a.client, kind, name)
	case g.policy.writesSomeTopic(a.image, a.client):
		ops = 1 << event.ACLWrite
	}
	if len(name) <= maxCachedName {
		g.cache[cacheKey{a.client, kind, strings.Clone(name)}] = ops
	}
	return ops
}

// may is for filters and alternatives, whose refusals are not audited.
func (a access) may(op event.ACLOperation, kind event.ACLResource, name string) bool {
	return a.operations(kind, name).Has(op)
}

func (a access) mayOnCluster(op event.ACLOperation) bool {
	return a.may(op, event.ACLCluster, event.ACLClusterName)
}
func (a access) seesTopic(name string) bool { return a.may(event.ACLDescribe, event.ACLTopic, name) }

// require returns CodeNone, or notes a denial and returns code.
func (a access) require(op event.ACLOperation, kind event.ACLResource, name string, code event.Code) event.Code {
	if a.may(op, kind, name) {
		return event.CodeNone
	}
	a.guard.denials++
	if a.guard.denials == 1 {
		a.guard.firstDenial = fmt.Sprintf("%s on %s %.255s", op, kind, name)
	}
	return code
}

func (a access) cluster(op event.ACLOperation) event.Code {
	return a.require(op, event.ACLCluster, event.ACLClusterName, event.CodeClusterAuthorizationFailed)
}

func (a access) group(op event.ACLOperation, id string) event.Code {
	return a.require(op, event.ACLGroup, id, event.CodeGroupAuthorizationFailed)
}

func (a access) transaction(op event.ACLOperation, id string) event.Code {
	return a.require(op, event.ACLTransactionalID, id, event.CodeTxnIDAuthorizationFailed)
}

func (a access) topic(op event.ACLOperation, name string) event.Code {
	return a.require(op, event.ACLTopic, name, event.CodeTopicAuthorizationFailed)
}

// topicOrID rejects an unknown ID itself, because the component that serves the request may have a newer image.
func (a access) topicOrID(op event.ACLOperation, name string, id event.UUID) event.Code {
	if id.IsZero() {
		return a.topic(op, name)
	}
	if t := a.image.Topic(id); t != nil {
		return a.topic(op, t.Name)
	}
	return event.CodeUnknownTopicID
}

func serve(req event.Request) Decision { return Decision{Request: req} }

// whole serves req if code is CodeNone, and fails all of it otherwise.
func whole(req event.Request, code event.Code) Decision {
	if code == event.CodeNone {
		return serve(req)
	}
	return Decision{Reply: req.(event.Rejectable).ErrorReply(event.Failure{Code: code, Reason: reason(code)})}
}

func reason(code event.Code) string {
	if code == event.CodeUnknownTopicID || code == event.CodeUnknownTopicOrPartition {
		return "The topic does not exist."
	}
	return "The ACLs do not allow this operation."
}

// then adds an edit of the response, if d has a request to serve.
func then[P event.Body](d Decision, edit func(P)) Decision {
	if d.Request != nil {
		d.edits = append(d.edits, func(reply event.Body) { edit(reply.(P)) })
	}
	return d
}

// split returns the items that pass check, and the code of every item. If all pass, it returns no codes and does not
// allocate.
func split[I any](items []I, check func(*I) event.Code) (allowed []I, codes []event.Code) {
	allowed = items
	for i := range items {
		switch code := check(&items[i]); {
		case code != event.CodeNone:
			if codes == nil {
				allowed, codes = items[:i:i], make([]event.Code, len(items))
			}
			codes[i] = code
		case codes != nil:
			allowed = append(allowed, items[i])
		}
	}
	return allowed, codes
}

// merge reverses split for the results.
func merge[R any](served []R, codes []event.Code, denied func(i int) R) []R {
	all := make([]R, len(codes))
	for i, code := range codes {
		if code == event.CodeNone {
			all[i], served = served[0], served[1:]
		} else {
			all[i] = denied(i)
		}
	}
	return all
}

// PerItem serves the items of req that pass check. items and results locate the parallel lists of the request Q and
// its response P, and denied builds the result of any other item.
func PerItem[Q, P, I, R any](
	req *Q, items func(*Q) *[]I, results func(*P) *[]R, check func(*I) event.Code, denied func(*I, event.Code) R,
) Decision {
	all := *items(req)
	allowed, codes := split(all, check)
	if codes == nil {
		return serve(any(req).(event.Request))
	}
	part := new(*req)
	*items(part) = allowed
	d := then(serve(any(part).(event.Request)), func(reply event.Body) {
		list := results(any(reply).(*P))
		*list = merge(*list, codes, func(i int) R { return denied(&all[i], codes[i]) })
	})
	if empty, ok := d.Request.(event.Rejectable); ok && len(allowed) == 0 {
		reply := empty.ErrorReply(event.Failure{})
		d.Finish(reply)
		return Decision{Reply: reply}
	}
	return d
}
