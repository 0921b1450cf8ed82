package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// CreateAcls (key 30), versions 1 to 3 (KIP-140). Version 2 is flexible, and 3 adds user resources.
var createACLs = handler{
	key:    kafka.KeyCreateACLs,
	decode: decodeCreateACLs,
	encode: encodeCreateACLs,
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
