package reference

import (
	"reflect"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// permits evaluates the ACLs on a topic for a client at 127.0.0.1, without package acl or the image's indexes.
func permits(im *metadata.Image, principal string, op event.ACLOperation, topic string) (allowed bool) {
	for a := range im.ACLs() {
		covers := a.Name == topic || a.Name == "*"
		if a.Pattern == event.ACLPrefixed {
			covers = strings.HasPrefix(topic, a.Name)
		}
		if !covers || a.Principal != principal && a.Principal != "User:*" || strings.HasPrefix(a.Host, "10.") {
			continue
		}
		named := a.Operation == op || a.Operation == event.ACLAll
		if a.Permission == event.ACLAllow {
			allowed = allowed || named || op == event.ACLDescribe && a.Operation != event.ACLCreate
		} else if named {
			return false
		}
	}
	return allowed
}

// checkAuthorization checks the response to a restricted principal against the committed ACLs. A broker may lag, but
// not behind its own start, a revocation that it acknowledged, or an image that it has adopted. The controller may
// not lag.
func (m *Model) checkAuthorization(q *request, reply event.Body) {
	arrival := m.node.workers[m.worker].images[q.image]
	if m.routerImage() == nil {
		return
	}
	from := q.aclFloor
	for arrival != nil && from+1 < len(m.images) && m.images[from].Offset() < arrival.Offset() {
		from++
	}
	var op event.ACLOperation
	var at target
	var code event.Code
	switch req := q.body.(type) {
	case *event.Fetch:
		op, code = event.ACLRead, reply.(*event.FetchReply).Partitions[0].Code
		at.name, at.id = req.Partitions[0].Name, req.Partitions[0].ID
	case *event.Produce:
		op, code = event.ACLWrite, reply.(*event.ProduceReply).Partitions[0].Code
		at.name, at.id = req.Partitions[0].Name, req.Partitions[0].ID
	case *event.DescribeTopicPartitions:
		op, at.name, code = event.ACLDescribe, req.Names[0], reply.(*event.DescribeTopicPartitionsReply).Topics[0].Code
	case *event.CreatePartitions:
		op, at.name, code = event.ACLAlter, req.Topics[0].Name, reply.(*event.CreatePartitionsReply).Topics[0].Code
		if code == event.CodeInvalidPartitions { // the controller has accepted the principal
			from = max(from, q.latest)
		}
	}
	if code != event.CodeUnknownTopicID && !slices.ContainsFunc(m.images[from:], func(im *metadata.Image) bool {
		if t := im.Topic(at.id); t != nil {
			at.name = t.Name
		}
		return permits(im, q.restricted, op, at.name) == (code != event.CodeTopicAuthorizationFailed)
	}) {
		m.failf(property.Authorization,
			"%s on topic %s by %s got code %s, which contradicts the ACLs from metadata offset %d on", op, at.name,
			q.restricted, code, m.images[from].Offset())
	}
}

// checkACLChange checks that an acknowledged change held in an image committed while the request was in progress.
func (m *Model) checkACLChange(q *request, code event.Code, holds func(*metadata.Image) bool) {
	if code != event.CodeNone {
		return
	}
	at := slices.IndexFunc(m.images[q.latest:], holds)
	if at < 0 {
		m.failf(property.ACLChanges, "%T %+[1]v succeeded, but matches no metadata from offset %d on",
			q.body, m.images[q.latest].Offset())
	}
	m.node.aclFloor = max(m.node.aclFloor, q.latest+at)
}

func (m *Model) checkAccessChange(q *request, reply event.Body) {
	switch req := q.body.(type) {
	case *event.CreateACLs:
		for i, a := range req.ACLs {
			m.checkACLChange(q, reply.(*event.ItemsReply).Items[i].Code, func(im *metadata.Image) bool {
				return im.HasACL(a)
			})
		}
	case *event.DeleteACLs: // the explorer filters only by permission
		m.checkACLChange(q, reply.(*event.DeleteACLsReply).Filters[0].Code, func(im *metadata.Image) bool {
			return !slices.ContainsFunc(slices.Collect(im.ACLs()), func(a *metadata.ACLRecord) bool {
				return req.Filters[0].Permission == event.ACLAny || req.Filters[0].Permission == a.Permission
			})
		})
	case *event.AlterQuotas: // the explorer uses one quota
		m.checkACLChange(q, reply.(*event.ItemsReply).Items[0].Code, func(im *metadata.Image) bool {
			return req.Entries[0].Values[0].Remove == (im.QuotaCount() == 0)
		})
	}
}

// checkSameAccess compares a broker's image with the committed one, without relying on the snapshot code.
func (m *Model) checkSameAccess(got, want *metadata.Image) {
	if !reflect.DeepEqual(slices.Collect(got.ACLs()), slices.Collect(want.ACLs())) ||
		!reflect.DeepEqual(slices.Collect(got.Quotas()), slices.Collect(want.Quotas())) {
		m.failf(property.ACLChanges,
			"its %d ACLs and %d quotas at metadata offset %d differ from the %d and %d committed", got.ACLCount(),
			got.QuotaCount(), got.Offset(), want.ACLCount(), want.QuotaCount())
	}
}
