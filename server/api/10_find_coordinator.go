package api

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// FindCoordinator (key 10), versions 0 to 6.
//
//	v0   one group
//	v1   key type: 0 group, 1 transaction; error message, throttle time
//	v2   no change in layout
//	v3   flexible
//	v4   several keys at once, results in a list; the single fields are gone (KIP-699)
//	v5   no change in layout
//	v6   key type 2, share groups (KIP-932)
//
// Duplicate keys get one result.
var findCoordinator = handler{
	key:    kafka.KeyFindCoordinator,
	decode: decodeFindCoordinator,
	encode: encodeFindCoordinator,
}

// batchedVersion is the first version that accepts several keys.
const batchedVersion = 4

func decodeFindCoordinator(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.FindCoordinatorRequest)
	req.CoordinatorKeys = deduplicate(req.CoordinatorKeys, func(a, b *string) int { return strings.Compare(*a, *b) })
	body := &event.FindCoordinator{Type: req.CoordinatorType, Keys: coordinatorKeys(req)}
	if req.CoordinatorType < 0 || req.CoordinatorType > 2 || req.CoordinatorType == 2 && req.Version < 6 {
		results := make([]event.CoordinatorReply, len(body.Keys))
		for i, key := range body.Keys {
			results[i] = event.CoordinatorReply{
				Code: event.CodeInvalidRequest, Reason: "unknown coordinator type", Key: key, Node: -1,
				Port: -1,
			}
		}
		return nil, findCoordinatorResponse(p, results)
	}
	if len(body.Keys) == 0 {
		return nil, findCoordinatorResponse(p, nil)
	}
	return body, nil
}

func coordinatorKeys(req *kmsg.FindCoordinatorRequest) []string {
	if req.Version < batchedVersion {
		return []string{req.CoordinatorKey}
	}
	return req.CoordinatorKeys
}

func encodeFindCoordinator(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	results := as[*event.FindCoordinatorReply](p, reply).Coordinators
	return p.reply(findCoordinatorResponse(p, results), len(results))
}

func findCoordinatorResponse(p *Pending, results []event.CoordinatorReply) kmsg.Response {
	req := p.request.(*kmsg.FindCoordinatorRequest)
	p.checkCount(len(results), len(coordinatorKeys(req)))
	resp := response(p, kmsg.NewPtrFindCoordinatorResponse)
	if req.Version < batchedVersion {
		r := &results[0]
		resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
		resp.NodeID, resp.Host, resp.Port = int32(r.Node), r.Host, r.Port
		return resp
	}
	resp.Coordinators = make([]kmsg.FindCoordinatorResponseCoordinator, len(results))
	for i := range results {
		r, to := &results[i], kmsg.NewFindCoordinatorResponseCoordinator()
		to.Key, to.ErrorCode, to.ErrorMessage = r.Key, int16(r.Code), text(r.Reason)
		to.NodeID, to.Host, to.Port = int32(r.Node), r.Host, r.Port
		resp.Coordinators[i] = to
	}
	return resp
}
