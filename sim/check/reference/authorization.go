package reference

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// authorization checks what a restricted principal gets for one request against the committed ACLs. A broker may lag,
// but not behind its own start, a revocation that it acknowledged, or an image that it has adopted.
type authorization struct {
	m      *Model
	q      *request
	images []*metadata.Image // that may have decided the request
}

func (m *Model) authorizationOf(q *request) *authorization {
	images := m.images[q.aclFloor:]
	// The partitions of a share request are checked by another worker, whose image may be older.
	if _, isShare := q.body.(*event.ShareFetch); !isShare {
		images = imagesFrom(images, m.node.workers[m.worker].images[q.image])
	}
	return &authorization{m, q, images}
}

// imagesFrom returns the images that are not older than adopted, which may be nil, but at least the last one.
func imagesFrom(images []*metadata.Image, adopted *metadata.Image) []*metadata.Image {
	for adopted != nil && len(images) > 1 && images[0].Offset() < adopted.Offset() {
		images = images[1:]
	}
	return images
}

// expect fails the run unless holds is true under the ACLs of some image.
func (a *authorization) expect(what string, got any, holds func(*principal) bool) {
	limits := a.m.header.Erratic
	p := &principal{
		name: a.q.restricted, allowEveryone: limits != nil && limits.AllowEveryone, topicName: a.m.topicName,
	}
	for _, p.image = range a.images {
		if holds(p) {
			return
		}
	}
	a.m.failf(property.Authorization, "%s by %s: %s %s, which contradicts the ACLs from metadata offset %d on",
		pretty.Value(a.q.body), a.q.restricted, what, pretty.Value(got), a.images[0].Offset())
}

// topicName returns the name of a topic that exists or has existed, or "".
func (m *Model) topicName(id event.UUID) string {
	for i := len(m.images) - 1; i >= 0 && !id.IsZero(); i-- {
		if t := m.images[i].Topic(id); t != nil {
			return t.Name
		}
	}
	return ""
}

// checkForwarded checks that a coordinator receives only what the principal may ask of it, and notes what it lists.
func (m *Model) checkForwarded(q *request, call *event.CoordinatorCall) {
	if _, ok := call.Request.(event.KeyedRequest); ok && q.restricted != "" {
		m.authorizationOf(q).expect("a coordinator receives", call.Request, func(p *principal) bool {
			d := p.denials(call.Request)
			return cmp.Or(d.whole, cmp.Or(d.items...)) == event.CodeNone
		})
	}
}

// noteListed records the groups or transactional IDs in a coordinator's response, before the router filters them.
func (q *request) noteListed(reply event.Body) {
	switch r := reply.(type) {
	case *event.ListGroupsReply:
		for _, g := range r.Groups {
			q.listed = append(q.listed, g.ID)
		}
	case *event.ListTransactionsReply:
		for _, t := range r.Transactions {
			q.listed = append(q.listed, t.ID)
		}
	}
}

// checkAuthorization checks the response to a restricted principal.
func (m *Model) checkAuthorization(q *request, reply event.Body) {
	if m.routerImage() == nil {
		return
	}
	m.cl.Count(property.Authorization)
	a := m.authorizationOf(q)
	batch, isBatch := q.body.(*event.GroupBatch)
	if !isBatch {
		a.checkDenials(q.body, reply)
		a.checkVisibility(q.body, reply)
		a.checkAudited(reply)
		return
	}
	for i, item := range reply.(*event.GroupBatchReply).Items {
		a.checkDenials(batch.Items[i], item)
		a.checkVisibility(batch.Items[i], item)
	}
}

// checkAudited checks that a broker has audited a request that gets a denial. Coordinators also deny requests for
// reasons of their own, such as a reserved group.
func (a *authorization) checkAudited(reply event.Body) {
	if _, keyed := a.q.body.(event.KeyedRequest); keyed {
		return
	}
	whole, items := results(a.q.body, reply)
	isDenial := func(code event.Code) bool { return denial(code) != event.CodeNone }
	audited := a.m.audit.deniedAt >= a.q.event ||
		slices.ContainsFunc(a.m.cl.Audits(), func(entry event.Audit) bool { return entry.Denied })
	if !audited && (isDenial(whole) || slices.ContainsFunc(items, isDenial)) {
		a.m.failf(property.Authorization, "%s by %s is denied, but not audited", pretty.Value(a.q.body), a.q.restricted)
	}
}

// denial returns code if it reports a missing permission, and otherwise CodeNone.
func denial(code event.Code) event.Code {
	switch code {
	case event.CodeTopicAuthorizationFailed, event.CodeGroupAuthorizationFailed,
		event.CodeClusterAuthorizationFailed, event.CodeTxnIDAuthorizationFailed:
		return code
	}
	return event.CodeNone
}

// codeList collects the codes of a response.
type codeList []event.Code

// Count implements event.CodeCounter.
func (l *codeList) Count(code event.Code) { *l = append(*l, code) }

// results returns the error of a whole request, and otherwise the code of each of its items.
func results(req, reply event.Body) (whole event.Code, items []event.Code) {
	var all codeList
	reply.(event.Response).CountCodes(&all)
	switch r := reply.(type) {
	case *event.GroupReply, *event.OffsetFetchReply:
		return all[0], all[1:]
	case *event.FetchReply:
		return r.Code, each(r.Partitions, func(p *event.FetchPartitionReply) event.Code { return p.Code })
	case *event.ShareOffsetsReply:
		return r.Code, each(r.Topics, func(t *event.ShareTopicOffsets) event.Code { return t.Code })
	case *event.MetadataReply:
		return event.CodeNone, each(r.Topics, func(t *event.MetadataTopicReply) event.Code { return t.Code })
	case *event.ShareFetchReply:
		return r.Code, each(req.(*event.ShareFetch).Partitions, func(p *event.ShareFetchPartition) event.Code {
			i := slices.IndexFunc(r.Partitions, func(o event.ShareFetchResult) bool { return o.TP == p.TP })
			if i >= 0 {
				return r.Partitions[i].Code
			}
			return event.CodeNone
		})
	case *event.DescribeTopicPartitionsReply:
		return event.CodeNone, each(req.(*event.DescribeTopicPartitions).Names, func(name *string) event.Code {
			i := slices.IndexFunc(r.Topics, func(t event.MetadataTopicReply) bool { return t.Name == *name })
			if i >= 0 {
				return r.Topics[i].Code
			}
			return event.CodeUnknownTopicID // beyond the page
		})
	}
	return event.CodeNone, all
}

// checkDenials checks that exactly the parts of req fail that the ACLs do not allow.
func (a *authorization) checkDenials(req, reply event.Body) {
	whole, items := results(req, reply)
	describes := false
	switch reply.(type) {
	case *event.DescribeConsumerGroupReply, *event.DescribeStreamsGroupReply:
		describes = true
	}
	count := len((&principal{image: a.images[0], topicName: a.m.topicName}).denials(req).items)
	if whole != event.CodeNone || count == 0 {
		got := denial(whole)
		if whole == event.CodeNone {
			got = cmp.Or(each(items, func(code *event.Code) event.Code { return denial(*code) })...)
		}
		if describes && got == event.CodeTopicAuthorizationFailed { // the members' topics are not in the request
			got = event.CodeNone
		}
		a.expect("it gets", got, func(p *principal) bool { return p.denials(req).whole == got })
		return
	}
	if len(items) != count {
		a.m.failf(property.Authorization, "%s gets %d results for %d items", pretty.Value(req), len(items), count)
		return
	}
	_, isShare := req.(*event.ShareFetch)
	if isShare { // the router decides about the group, and the share manager later about the topics
		a.expect("it gets", whole, func(p *principal) bool { return p.denials(req).whole == event.CodeNone })
	}
	for i, got := range items {
		item := *a
		if got == event.CodeInvalidPartitions { // the controller has accepted the principal, and it may not lag
			item.images = a.m.images[max(a.q.latest, len(a.m.images)-len(a.images)):]
		}
		if _, isFetch := req.(*event.Fetch); isFetch && got == event.CodeNone { // a long poll ends with its permission
			item.images = imagesFrom(a.images, a.m.routerImage())
		}
		if got != event.CodeUnknownTopicID {
			item.expect("its items get", items, func(p *principal) bool {
				d := p.denials(req)
				if isShare {
					return d.items[i] == denial(got)
				}
				return cmp.Or(d.whole, d.items[i]) == denial(got)
			})
		}
	}
}

// checkVisibility checks that a response omits exactly what the principal may not describe.
func (a *authorization) checkVisibility(req, reply event.Body) {
	switch r := reply.(type) {
	case *event.ListGroupsReply:
		for i := 0; r.Code == event.CodeNone && i < len(a.q.listed); i++ {
			id := a.q.listed[i]
			listed := slices.ContainsFunc(r.Groups, func(g event.ListedGroup) bool { return g.ID == id })
			a.expect("it gets", r.Groups, func(p *principal) bool {
				return listed == (min(p.cluster(event.ACLDescribe), p.group(event.ACLDescribe, id)) == event.CodeNone)
			})
		}
	case *event.ListTransactionsReply:
		for i := 0; r.Code == event.CodeNone && i < len(a.q.listed); i++ {
			id := a.q.listed[i]
			listed := slices.ContainsFunc(r.Transactions, func(t event.ListedTransaction) bool { return t.ID == id })
			a.expect("it gets", r.Transactions, func(p *principal) bool {
				return listed == p.may(event.ACLDescribe, event.ACLTransactionalID, id)
			})
		}
	case *event.MetadataReply:
		a.checkTopics(r.Topics, req.(*event.Metadata).All)
	case *event.DescribeTopicPartitionsReply:
		a.checkTopics(r.Topics, req.(*event.DescribeTopicPartitions).All && r.Next == nil)
	case *event.DescribeClusterReply:
		a.expect("it is denied", r.Denied, func(p *principal) bool {
			if p.cluster(event.ACLDescribe) != event.CodeNone {
				return r.Denied == ^event.ACLOperations(0)
			}
			return p.isDenied(r.Denied, event.ACLCluster, event.ACLClusterName)
		})
	case *event.ListDeletedTopicsReply:
		a.checkTrash(r.Topics)
	case *event.ProduceReply:
		for i, named := range req.(*event.Produce).Partitions {
			got, name := &r.Partitions[i], a.m.topicName(named.ID)
			if name != "" && got.Code == event.CodeTopicAuthorizationFailed {
				a.expect("it is told", got.Reason, func(p *principal) bool {
					return strings.Contains(got.Reason, name) == p.may(event.ACLDescribe, event.ACLTopic, name)
				})
			}
		}
	case *event.CreateTopicsReply:
		for i := range r.Topics {
			if t := &r.Topics[i]; t.Code == event.CodeNone {
				a.expect("it gets", *t, func(p *principal) bool {
					return t.Hidden != p.may(event.ACLDescribeConfigs, event.ACLTopic, t.Name)
				})
			}
		}
	default:
		a.checkCoordinatorVisibility(req, reply)
	}
}

// checkTrash checks the list of deleted topics.
func (a *authorization) checkTrash(listed []event.DeletedTopic) {
	a.expect("it sees the deleted topics", listed, func(p *principal) bool {
		visible := slices.DeleteFunc(slices.Clone(a.m.routerImage().Trash()), func(t *metadata.Topic) bool {
			return !p.may(event.ACLDescribe, event.ACLTopic, formerName(t.Name))
		})
		return slices.EqualFunc(visible, listed, describesDeleted)
	})
}

func (a *authorization) checkCoordinatorVisibility(req, reply event.Body) {
	var shown []string // topics that the request does not name
	show := func(topics []event.TopicPartitions) {
		for _, t := range topics {
			shown = append(shown, t.Name)
		}
	}
	checkGroup := func(code event.Code, denied event.ACLOperations) {
		if id := req.(event.KeyedRequest).CoordinatorKey(); code == event.CodeNone {
			a.expect("it is denied", denied, func(p *principal) bool { return p.isDenied(denied, event.ACLGroup, id) })
		}
	}
	switch r := reply.(type) {
	case *event.DescribeGroupReply:
		checkGroup(r.Code, r.Denied)
	case *event.DescribeConsumerGroupReply:
		checkGroup(r.Code, r.Denied)
		for i := range r.Members {
			show(slices.Concat(r.Members[i].Assignment, r.Members[i].Target))
		}
	case *event.DescribeStreamsGroupReply:
		checkGroup(r.Code, r.Denied)
		shown = r.Topology.Topics()
	case *event.DescribeTransactionReply:
		show(r.Topics)
	case *event.OffsetFetchReply:
		for i := 0; req.(*event.OffsetFetch).All && i < len(r.Topics); i++ {
			shown = append(shown, r.Topics[i].Name)
		}
	case *event.ShareOffsetsReply:
		for i := 0; req.(*event.ShareOffsets).Topics == nil && i < len(r.Topics); i++ {
			shown = append(shown, r.Topics[i].Name)
		}
	case *event.ShareFetchReply:
		for i := range r.Partitions {
			if got := &r.Partitions[i]; len(got.Records) > 0 {
				a.expect("it gets records of", got.TP, func(p *principal) bool {
					return p.topicOrID(event.ACLRead, "", got.TP.Topic) == event.CodeNone
				})
			}
		}
	}
	for _, name := range shown {
		a.expect("it sees the topic", name, func(p *principal) bool {
			return p.may(event.ACLDescribe, event.ACLTopic, name)
		})
	}
}

// checkTopics checks the topics of a response. If all is set, it must list every topic that the principal may describe.
func (a *authorization) checkTopics(topics []event.MetadataTopicReply, all bool) {
	for i := range topics {
		if t := &topics[i]; t.Code == event.CodeNone {
			a.expect("it sees", *t, func(p *principal) bool {
				return !t.Denied.Has(event.ACLDescribe) && p.isDenied(t.Denied, event.ACLTopic, t.Name)
			})
		}
	}
	a.expect("it sees only", topics, func(p *principal) bool {
		for t := range p.image.Topics() {
			if all && p.may(event.ACLDescribe, event.ACLTopic, t.Name) &&
				!slices.ContainsFunc(topics, func(got event.MetadataTopicReply) bool { return got.Name == t.Name }) {
				return false
			}
		}
		return true
	})
}

// isDenied reports whether denied has exactly the operations that p may not perform on a resource (KIP-430).
func (p *principal) isDenied(denied event.ACLOperations, kind event.ACLResource, name string) bool {
	for op := event.ACLRead; op <= event.ACLIdempotentWrite; op++ {
		if denied.Has(op) == p.may(op, kind, name) {
			return false
		}
	}
	return true
}

// checkACLDescription compares the response to DescribeACLs with the router's image.
func (m *Model) checkACLDescription(req *event.DescribeACLs, reply *event.MatchedACLs) {
	m.checkValidity(req.Filter, isValidFilter(&req.Filter), reply.Code)
	want := selected(m.routerImage(), &req.Filter)
	if reply.Code == event.CodeNone && !slices.Equal(reply.ACLs, want) {
		m.failf(property.ACLChanges, "the filter %s selects %+v, expected %+v", pretty.Value(req.Filter),
			reply.ACLs, want)
	}
}
