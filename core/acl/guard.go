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
	reasons     ReasonBudget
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

// CheckFetch calls deny with the index and the error of each of n partitions that client may not read.
func (g *Guard) CheckFetch(
	im *metadata.Image, client *event.Identity, n int, part func(int) *event.FetchPartition, out *event.Buf,
	deny func(int, event.Code),
) {
	if g == nil || g.policy.exempt(client) {
		return
	}
	a, code := access{g, im, client}, event.CodeNone
	for i := range n {
		p := part(i)
		startsTopic := i == 0 || p.ID != part(i-1).ID || p.Name != part(i-1).Name
		if mutant.Enabled(mutant.ACLFetchChecksFirstID) {
			startsTopic = i == 0 || p.Name != part(i-1).Name
		}
		if startsTopic {
			code = a.topicOrID(event.ACLRead, p.Name, p.ID).Code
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

// require returns the zero Failure, or notes a denial and returns it.
func (a access) require(op event.ACLOperation, kind event.ACLResource, name string) event.Failure {
	return a.requireAs(op, kind, name, name)
}

// requireAs is require for a resource whose name the client has not sent. The reason calls it shown, which may be "".
func (a access) requireAs(op event.ACLOperation, kind event.ACLResource, name, shown string) event.Failure {
	if a.may(op, kind, name) {
		return event.Failure{}
	}
	a.guard.denials++
	if a.guard.denials == 1 {
		a.guard.firstDenial = fmt.Sprintf("%s on %s %.255s", op, kind, name)
	}
	f := event.Failure{Code: DenialCode(kind)}
	if !a.guard.reasons.isSpent() {
		denial := Denial{Principal: a.client.Principal, Operation: op, Resource: kind, Name: shown}
		f.Reason = a.guard.reasons.Take(f.Code, denial.String())
	}
	return f
}

func (a access) cluster(op event.ACLOperation) event.Failure {
	return a.require(op, event.ACLCluster, event.ACLClusterName)
}

func (a access) group(op event.ACLOperation, id string) event.Failure {
	return a.require(op, event.ACLGroup, id)
}

func (a access) transaction(op event.ACLOperation, id string) event.Failure {
	return a.require(op, event.ACLTransactionalID, id)
}

func (a access) topic(op event.ACLOperation, name string) event.Failure {
	return a.require(op, event.ACLTopic, name)
}

// topicOrID rejects an unknown ID itself, because the component that serves the request may have a newer image. The
// reason names a topic with a known ID only if the client may describe it.
func (a access) topicOrID(op event.ACLOperation, name string, id event.UUID) event.Failure {
	if id.IsZero() {
		return a.topic(op, name)
	}
	switch t := a.image.Topic(id); {
	case t == nil:
		return event.Failure{Code: event.CodeUnknownTopicID, Reason: noSuchTopic}
	case a.may(op, event.ACLTopic, t.Name):
		return event.Failure{}
	case a.seesTopic(t.Name):
		return a.topic(op, t.Name)
	default:
		return a.requireAs(op, event.ACLTopic, t.Name, "")
	}
}

const noSuchTopic = "The topic does not exist."

func serve(req event.Request) Decision { return Decision{Request: req} }

// whole serves req if f is the zero Failure, and fails all of it otherwise. The encoder of a response that repeats f
// for each item must apply a ReasonBudget.
func whole(req event.Request, f event.Failure) Decision {
	if f.Code == event.CodeNone {
		return serve(req)
	}
	return Decision{Reply: req.(event.Rejectable).ErrorReply(f)}
}

// then adds an edit of the response, if d has a request to serve.
func then[P event.Body](d Decision, edit func(P)) Decision {
	if d.Request != nil {
		d.edits = append(d.edits, func(reply event.Body) { edit(reply.(P)) })
	}
	return d
}

// split returns the items that pass check, and the failure of every item. If all pass, it returns no failures and does
// not allocate.
func split[I any](items []I, check func(*I) event.Failure) (allowed []I, failures []event.Failure) {
	allowed = items
	for i := range items {
		switch f := check(&items[i]); {
		case f.Code != event.CodeNone:
			if failures == nil {
				allowed, failures = items[:i:i], make([]event.Failure, len(items))
			}
			failures[i] = f
		case failures != nil:
			allowed = append(allowed, items[i])
		}
	}
	return allowed, failures
}

// merge reverses split for the results.
func merge[R any](served []R, failures []event.Failure, denied func(i int) R) []R {
	all := make([]R, len(failures))
	for i, f := range failures {
		if f.Code == event.CodeNone {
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
	req *Q, items func(*Q) *[]I, results func(*P) *[]R, check func(*I) event.Failure,
	denied func(*I, event.Failure) R,
) Decision {
	all := *items(req)
	allowed, failures := split(all, check)
	if failures == nil {
		return serve(any(req).(event.Request))
	}
	part := new(*req)
	*items(part) = allowed
	d := then(serve(any(part).(event.Request)), func(reply event.Body) {
		list := results(any(reply).(*P))
		*list = merge(*list, failures, func(i int) R { return denied(&all[i], failures[i]) })
	})
	if empty, ok := d.Request.(event.Rejectable); ok && len(allowed) == 0 {
		reply := empty.ErrorReply(event.Failure{})
		d.Finish(reply)
		return Decision{Reply: reply}
	}
	return d
}
