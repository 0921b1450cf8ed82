package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeAcls (key 29), versions 1 to 3 (KIP-140). Version 2 is flexible, and 3 adds user resources.
var describeACLs = handler{
	key:    kafka.KeyDescribeACLs,
	decode: decodeDescribeACLs,
	encode: encodeDescribeACLs,
}

func decodeDescribeACLs(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeACLsRequest)
	return &event.DescribeACLs{Filter: aclFilter(&kmsg.DeleteACLsRequestFilter{
		ResourceType: req.ResourceType, ResourceName: req.ResourceName, ResourcePatternType: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, PermissionType: req.PermissionType,
	})}, nil
}

func encodeDescribeACLs(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.MatchedACLs](p, reply), response(p, kmsg.NewPtrDescribeACLsResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	var last event.ACL
	for i, a := range r.ACLs {
		if i == 0 || a.Resource != last.Resource || a.Pattern != last.Pattern || a.Name != last.Name {
			resp.Resources = append(resp.Resources, kmsg.DescribeACLsResponseResource{
				ResourceType: kmsg.ACLResourceType(a.Resource), ResourceName: a.Name,
				ResourcePatternType: kmsg.ACLResourcePatternType(a.Pattern),
			})
		}
		to := &resp.Resources[len(resp.Resources)-1]
		to.ACLs = append(to.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal: a.Principal, Host: a.Host,
			Operation: kmsg.ACLOperation(a.Operation), PermissionType: kmsg.ACLPermissionType(a.Permission),
		})
		last = a
	}
	return p.reply(resp, len(r.ACLs))
}
