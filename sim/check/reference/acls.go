package reference

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/pretty"
)

// checkACLChange checks that an acknowledged change held in an image committed while the request was in progress.
func (m *Model) checkACLChange(q *request, code event.Code, holds func(*metadata.Image) bool) {
	if code != event.CodeNone {
		return
	}
	m.cl.Count(property.ACLChanges)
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
			code := reply.(*event.ItemsReply).Items[i].Code
			m.checkValidity(a, isValidACL(&a), code)
			m.checkACLChange(q, code, func(im *metadata.Image) bool { return im.HasACL(a) })
		}
	case *event.DeleteACLs:
		for i := range req.Filters {
			m.checkDeletedACLs(q, &req.Filters[i], &reply.(*event.DeleteACLsReply).Filters[i])
		}
	case *event.DescribeACLs:
		m.checkACLDescription(req, reply.(*event.MatchedACLs))
	case *event.AlterQuotas:
		for i, e := range req.Entries {
			entity, _ := metadata.NewQuotaEntity(e.Entity) // A change of an invalid one cannot succeed.
			m.checkACLChange(q, reply.(*event.ItemsReply).Items[i].Code, func(im *metadata.Image) bool {
				return !slices.ContainsFunc(e.Values, func(v event.QuotaValue) bool {
					has := im.Quota(entity, v.Key)
					return v.Remove != (has == nil) || has != nil && has.QuotaValue != v
				})
			})
		}
	}
}

// checkValidity checks that exactly the invalid ACLs and filters are rejected as such.
func (m *Model) checkValidity(item any, valid bool, code event.Code) {
	if valid && code == event.CodeInvalidRequest || !valid && code == event.CodeNone {
		m.failf(property.ACLChanges, "the ACL or filter %s gets error %s", pretty.Value(item), code)
	}
}

// selected returns the ACLs of im that f selects.
func selected(im *metadata.Image, f *event.ACLFilter) (acls []event.ACL) {
	for a := range im.ACLs() {
		if selects(f, &a.ACL) {
			acls = append(acls, a.ACL)
		}
	}
	return acls
}

// checkDeletedACLs checks that got lists what a filter selected at some time, and that it then selected nothing.
func (m *Model) checkDeletedACLs(q *request, f *event.ACLFilter, got *event.MatchedACLs) {
	m.checkValidity(*f, isValidFilter(f), got.Code)
	m.checkACLChange(q, got.Code, func(im *metadata.Image) bool { return len(selected(im, f)) == 0 })
	if got.Code == event.CodeNone && !slices.ContainsFunc(m.images[q.latest:], func(im *metadata.Image) bool {
		return slices.Equal(selected(im, f), got.ACLs)
	}) {
		m.failf(property.ACLChanges, "the filter %s deletes %+v, which matches no metadata from offset %d on",
			pretty.Value(*f), got.ACLs, m.images[q.latest].Offset())
	}
}

// auditLog is what the brokers have audited, and the ACL changes that clients have requested.
type auditLog struct {
	deniedAt  uint64   // event number of the last denial
	changes   []string // details of the changes of ACLs
	creations map[event.ACL]bool
	filters   []event.ACLFilter
}

// noteRequest records the ACL changes in a request.
func (l *auditLog) noteRequest(body event.Body) {
	switch req := body.(type) {
	case *event.CreateACLs:
		for _, a := range req.ACLs {
			l.creations[a] = true
		}
	case *event.DeleteACLs:
		l.filters = append(l.filters, req.Filters...)
	}
}

// noteAudits records the audit entries of the current step.
func (m *Model) noteAudits(cl *cluster.Cluster, _ int) {
	for _, entry := range cl.Audits() {
		if entry.Denied {
			m.audit.deniedAt = cl.Event()
		} else if strings.HasSuffix(entry.Request, "ACLs") {
			m.audit.changes = append(m.audit.changes, entry.Detail)
		}
	}
}

// checkChangedACLs checks that each ACL which one batch has added or removed was requested and audited.
func (m *Model) checkChangedACLs(before, im *metadata.Image) {
	check := func(a *event.ACL, requested bool) {
		text := fmt.Sprintf("%+v", *a)
		audited := false
		for i := len(m.audit.changes) - 1; i >= 0 && !audited; i-- {
			audited = strings.Contains(m.audit.changes[i], text)
		}
		if !requested || !audited {
			m.failf(property.ACLChanges, "the ACL %s changes at metadata offset %d (requested: %t, audited: %t)", text,
				im.Offset(), requested, audited)
		}
	}
	if before.ACLCount() < im.ACLCount() {
		for a := range im.ACLs() {
			if !before.HasACL(a.ACL) {
				check(&a.ACL, m.audit.creations[a.ACL] && isValidACL(&a.ACL))
			}
		}
	} else if before.ACLCount() > im.ACLCount() {
		for a := range before.ACLs() {
			if !im.HasACL(a.ACL) {
				check(&a.ACL, slices.ContainsFunc(m.audit.filters, func(f event.ACLFilter) bool {
					return isValidFilter(&f) && selects(&f, &a.ACL)
				}))
			}
		}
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
