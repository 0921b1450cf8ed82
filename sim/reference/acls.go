package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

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
	case *event.DeleteACLs:
		m.checkACLChange(q, reply.(*event.DeleteACLsReply).Filters[0].Code, func(im *metadata.Image) bool {
			return !slices.ContainsFunc(slices.Collect(im.ACLs()), func(a *metadata.ACLRecord) bool {
				return selects(&req.Filters[0], &a.ACL)
			})
		})
		for _, a := range reply.(*event.DeleteACLsReply).Filters[0].ACLs {
			if !selects(&req.Filters[0], &a) {
				m.failf(property.ACLChanges, "the filter %s deletes %+v", pretty.Value(req.Filters[0]), a)
			}
		}
	case *event.DescribeACLs:
		m.checkACLDescription(req, reply.(*event.MatchedACLs))
	case *event.AlterQuotas: // the explorer uses one quota
		m.checkACLChange(q, reply.(*event.ItemsReply).Items[0].Code, func(im *metadata.Image) bool {
			return req.Entries[0].Values[0].Remove == (im.QuotaCount() == 0)
		})
	}
}

// checkSameAccess compares a broker's image with the committed one, without relying on the snapshot code.
func (m *Model) checkSameAccess(got, want *metadata.Image) {
	sameACL := func(a, b *metadata.ACLRecord) bool { return *a == *b }
	sameQuota := func(a, b *metadata.QuotaRecord) bool {
		return a.QuotaValue == b.QuotaValue && slices.Equal(a.Entity, b.Entity)
	}
	if !slices.EqualFunc(slices.Collect(got.ACLs()), slices.Collect(want.ACLs()), sameACL) ||
		!slices.EqualFunc(slices.Collect(got.Quotas()), slices.Collect(want.Quotas()), sameQuota) {
		m.failf(property.ACLChanges,
			"its %d ACLs and %d quotas at metadata offset %d differ from the %d and %d committed", got.ACLCount(),
			got.QuotaCount(), got.Offset(), want.ACLCount(), want.QuotaCount())
	}
}
