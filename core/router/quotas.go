package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// throttleFetch responds without partitions. An incremental fetch still updates its session, and a full one starts
// none.
func (rt *Router) throttleFetch(now event.Time, t event.RequestID, req event.Fetch, out *event.Buf) {
	if req.Session.Step == event.SessionNew {
		req.Session.Step = event.SessionNone
	}
	if s, ok := rt.openFetch(now, t, &req, out); ok {
		reply := &event.FetchReply{Named: []event.FetchPartition{}}
		if s != nil && !s.ended {
			reply.Session = s.id
		}
		out.Reply(t, reply)
	}
}

func (rt *Router) describeQuotas(req *event.DescribeQuotas) *event.DescribeQuotasReply {
	reply := &event.DescribeQuotasReply{Failure: checkQuotaFilters(req.Filters)}
	if reply.Code != event.CodeNone {
		return reply
	}
	var last metadata.QuotaEntity
	for r := range rt.image.Quotas() {
		excludes := func(f event.QuotaFilter) bool {
			return !slices.ContainsFunc(r.Entity, func(c event.QuotaComponent) bool {
				return c == f.QuotaComponent || c.Type == f.Type && f.Match == event.QuotaMatchAny
			})
		}
		if req.Strict && len(r.Entity) != len(req.Filters) || slices.ContainsFunc(req.Filters, excludes) {
			continue
		}
		if entity, _ := metadata.NewQuotaEntity(r.Entity); entity != last {
			reply.Entries, last = append(reply.Entries, event.QuotaEntry{Entity: r.Entity}), entity
		}
		entry := &reply.Entries[len(reply.Entries)-1]
		entry.Values = append(entry.Values, r.QuotaValue)
	}
	return reply
}

func checkQuotaFilters(filters []event.QuotaFilter) event.Failure {
	for i, f := range filters {
		failure := event.Failure{Code: event.CodeInvalidRequest}
		switch {
		case f.Type != event.QuotaUser && f.Type != event.QuotaClientID && f.Type != event.QuotaIP:
			failure.Reason = "The entity type must be user, client-id or ip."
			if f.Type != "" {
				failure.Code = event.CodeUnsupportedVersion
			}
		case slices.ContainsFunc(filters[:i], func(o event.QuotaFilter) bool { return o.Type == f.Type }):
			failure.Reason = "Entity type " + f.Type + " is given twice."
		case f.Type == event.QuotaIP && len(filters) > 1:
			failure.Reason = "Entity type ip cannot be combined with another."
		case f.Match < 0 || f.Match > event.QuotaMatchAny || (f.Match == event.QuotaMatchExact) == f.Default:
			failure.Reason = "A filter needs match type 0 with a name, or 1 or 2 without one."
		default:
			continue
		}
		return failure
	}
	return event.Failure{}
}
