package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DeleteAcls (key 31), versions 1 to 3 (KIP-140). Version 2 is flexible, and 3 adds user resources.
func deleteACLs() handler {
	return handler{
		key:     kafka.KeyDeleteACLs,
		request: func() kmsg.Request { return kmsg.NewPtrDeleteACLsRequest() },
		decode:  decodeDeleteACLs,
		encode:  encodeDeleteACLs,
		senders: []sender{{
			accepts: isType[*event.DeleteACLs],
			request: deleteACLsRequest,
			parse:   parseDeleteACLsResponse,
		}},
	}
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

func deleteACLsRequest(sent event.Body) kmsg.Request {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, a := range sent.(*event.DeleteACLs).Filters {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: kmsg.ACLResourceType(a.Resource), Operation: kmsg.ACLOperation(a.Operation),
			ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
			PermissionType:      kmsg.ACLPermissionType(a.Permission),
			ResourceName:        nullable(a.Name, a.AnyName),
			Principal:           nullable(a.Principal, a.AnyPrincipal), Host: nullable(a.Host, a.AnyHost),
		})
	}
	return req
}

func parseDeleteACLsResponse(sent event.Body, result kmsg.Response) event.Body {
	results := result.(*kmsg.DeleteACLsResponse).Results
	if len(results) != len(sent.(*event.DeleteACLs).Filters) {
		return nil
	}
	reply := &event.DeleteACLsReply{Filters: make([]event.MatchedACLs, len(results))}
	for i, r := range results {
		to := &reply.Filters[i]
		to.Code, to.Reason = event.Code(r.ErrorCode), value(r.ErrorMessage)
		for _, m := range r.MatchingACLs {
			to.ACLs = append(to.ACLs, event.ACL{
				Resource: event.ACLResource(m.ResourceType), Pattern: event.ACLPattern(m.ResourcePatternType),
				Operation: event.ACLOperation(m.Operation), Permission: event.ACLPermission(m.PermissionType),
				Name: m.ResourceName, Principal: m.Principal, Host: m.Host,
			})
		}
	}
	return reply
}
