package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DeleteAcls (key 31), versions 1 to 3 (KIP-140). Version 2 is flexible, and 3 adds user resources.
var deleteACLs = handler{
	key:    kafka.KeyDeleteACLs,
	decode: decodeDeleteACLs,
	encode: encodeDeleteACLs,
}

func decodeDeleteACLs(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DeleteACLsRequest)
	body := &event.DeleteACLs{Filters: make([]event.ACLFilter, len(req.Filters))}
	for i := range req.Filters {
		body.Filters[i] = aclFilter(&req.Filters[i])
	}
	return body, nil
}

func aclFilter(f *kmsg.DeleteACLsRequestFilter) event.ACLFilter {
	return event.ACLFilter{
		ACL: event.ACL{
			Resource: event.ACLResource(f.ResourceType), Pattern: event.ACLPattern(f.ResourcePatternType),
			Operation: event.ACLOperation(f.Operation), Permission: event.ACLPermission(f.PermissionType),
			Name: value(f.ResourceName), Principal: value(f.Principal), Host: value(f.Host),
		},
		AnyName: f.ResourceName == nil, AnyPrincipal: f.Principal == nil, AnyHost: f.Host == nil,
	}
}

func encodeDeleteACLs(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.DeleteACLsReply](p, reply), response(p, kmsg.NewPtrDeleteACLsResponse)
	p.checkCount(len(r.Filters), len(p.request.(*kmsg.DeleteACLsRequest).Filters))
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(r.Filters))
	for i, f := range r.Filters {
		to := &resp.Results[i]
		to.ErrorCode, to.ErrorMessage = int16(f.Code), p.itemText(f.Code, f.Reason)
		for _, a := range f.ACLs {
			to.MatchingACLs = append(to.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: kmsg.ACLResourceType(a.Resource), Operation: kmsg.ACLOperation(a.Operation),
				ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
				PermissionType:      kmsg.ACLPermissionType(a.Permission),
				ResourceName:        a.Name, Principal: a.Principal, Host: a.Host,
			})
		}
	}
	return p.reply(resp, len(r.Filters))
}
