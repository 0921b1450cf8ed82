package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ListConfigResources (key 74), versions 0 and 1, flexible.
//
//	v0   only client metrics subscriptions (KIP-1000)
//	v1   resources of any type (KIP-1142)
var listConfigResources = handler{
	key: kafka.KeyListConfigResources,
	decode: func(_ *API, p *Pending) (event.Body, kmsg.Response) {
		req := p.request.(*kmsg.ListConfigResourcesRequest)
		if req.Version == 0 {
			return &event.ListConfigResources{Types: []int8{event.ResourceClientMetrics}}, nil
		}
		return &event.ListConfigResources{Types: req.ResourceTypes}, nil
	},
	encode: func(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
		r := as[*event.ListConfigResourcesReply](p, reply)
		resp := response(p, kmsg.NewPtrListConfigResourcesResponse)
		resp.ErrorCode = int16(r.Code)
		for _, from := range r.Resources {
			resp.ConfigResources = append(resp.ConfigResources,
				kmsg.ListConfigResourcesResponseConfigResource{Name: from.Name, Type: from.Type})
		}
		return p.reply(resp, len(r.Resources))
	},
}
