package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// CreateAcls (key 30), versions 1 to 3 (KIP-140). Version 2 is flexible, and 3 adds user resources.
func createACLs() handler {
	return handler{
		key:     kafka.KeyCreateACLs,
		request: func() kmsg.Request { return kmsg.NewPtrCreateACLsRequest() },
		decode:  decodeCreateACLs,
		encode:  encodeCreateACLs,
		senders: []sender{{
			accepts: isType[*event.CreateACLs],
			request: createACLsRequest,
			parse:   parseCreateACLsResponse,
		}},
	}
}

func decodeCreateACLs(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.CreateACLsRequest)
	body := &event.CreateACLs{ACLs: make([]event.ACL, len(req.Creations))}
	for i, c := range req.Creations {
		body.ACLs[i] = event.ACL{
			Resource: event.ACLResource(c.ResourceType), Pattern: event.ACLPattern(c.ResourcePatternType),
			Operation: event.ACLOperation(c.Operation), Permission: event.ACLPermission(c.PermissionType),
			Name: c.ResourceName, Principal: c.Principal, Host: c.Host,
		}
	}
	return body, nil
}

func encodeCreateACLs(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ItemsReply](p, reply), response(p, kmsg.NewPtrCreateACLsResponse)
	p.checkCount(len(r.Items), len(p.request.(*kmsg.CreateACLsRequest).Creations))
	resp.Results = make([]kmsg.CreateACLsResponseResult, len(r.Items))
	for i, f := range r.Items {
		resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(f.Code), p.itemText(f.Code, f.Reason)
	}
	return p.reply(resp, len(r.Items))
}

func createACLsRequest(sent event.Body) kmsg.Request {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, a := range sent.(*event.CreateACLs).ACLs {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceType(a.Resource), Operation: kmsg.ACLOperation(a.Operation),
			ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
			PermissionType:      kmsg.ACLPermissionType(a.Permission),
			ResourceName:        a.Name, Principal: a.Principal, Host: a.Host,
		})
	}
	return req
}

func parseCreateACLsResponse(sent event.Body, result kmsg.Response) event.Body {
	results, reply := result.(*kmsg.CreateACLsResponse).Results, &event.ItemsReply{}
	if len(results) != len(sent.(*event.CreateACLs).ACLs) {
		return nil
	}
	for _, r := range results {
		reply.Items = append(reply.Items, event.Failure{Code: event.Code(r.ErrorCode), Reason: value(r.ErrorMessage)})
	}
	return reply
}
