package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DeleteGroups (key 42), versions 0 to 3.
//
//	v2   flexible
//	v3   error message, which is null for the errors returned here, as in Kafka
var deleteGroups = handler{
	key:    kafka.KeyDeleteGroups,
	decode: decodeDeleteGroups,
	encode: encodeDeleteGroups,
}

func decodeDeleteGroups(_ *API, p *Pending) (event.Body, kmsg.Response) {
	return groupBatch(&p.request.(*kmsg.DeleteGroupsRequest).Groups, func(id event.GroupID) event.KeyedRequest {
		return &event.DeleteGroup{GroupID: id}
	}), nil
}

func encodeDeleteGroups(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, resp := p.request.(*kmsg.DeleteGroupsRequest), response(p, kmsg.NewPtrDeleteGroupsResponse)
	resp.Groups = make([]kmsg.DeleteGroupsResponseGroup, len(req.Groups))
	for i, r := range groupResults[*event.GroupReply](p, reply, len(req.Groups)) {
		resp.Groups[i].Group, resp.Groups[i].ErrorCode = req.Groups[i], int16(r.Code)
		resp.Groups[i].ErrorMessage = text(r.Reason)
	}
	return p.reply(resp, len(resp.Groups))
}
