package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ListGroups (key 16), versions 0 to 5.
//
//	v1   throttle time
//	v3   flexible
//	v4   states, and a filter on them (KIP-518)
//	v5   group types, and a filter on them (KIP-848)
var listGroups = handler{
	key:    kafka.KeyListGroups,
	decode: decodeListGroups,
	encode: encodeListGroups,
}

func decodeListGroups(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.ListGroupsRequest)
	for _, filter := range [][]string{req.StatesFilter, req.TypesFilter} {
		for i := range filter {
			filter[i] = strings.ToLower(strings.TrimSpace(filter[i]))
		}
		slices.Sort(filter)
	}
	return &event.ListGroups{States: req.StatesFilter, Types: req.TypesFilter}, nil
}

func encodeListGroups(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ListGroupsReply](p, reply), response(p, kmsg.NewPtrListGroupsResponse)
	resp.ErrorCode, resp.Groups = int16(r.Code), make([]kmsg.ListGroupsResponseGroup, len(r.Groups))
	for i, g := range r.Groups {
		resp.Groups[i] = kmsg.ListGroupsResponseGroup{
			Group: g.ID, ProtocolType: g.ProtocolType, GroupState: g.State, GroupType: g.Type,
		}
	}
	return p.reply(resp, len(r.Groups))
}
