package api

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// DescribeClientQuotas (key 48), versions 0 and 1 (KIP-546). Version 1 is flexible.
var describeQuotas = handler{
	key:    kafka.KeyDescribeQuotas,
	decode: decodeDescribeQuotas,
	encode: encodeDescribeQuotas,
}

func decodeDescribeQuotas(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.DescribeClientQuotasRequest)
	body := &event.DescribeQuotas{Strict: req.Strict, Filters: make([]event.QuotaFilter, len(req.Components))}
	for i, c := range req.Components {
		body.Filters[i].QuotaComponent, body.Filters[i].Match = quotaComponent(c.EntityType, c.Match), int8(c.MatchType)
	}
	return body, nil
}

func quotaComponent(kind string, name *string) event.QuotaComponent {
	return event.QuotaComponent{Type: kind, Name: value(name), Default: name == nil}
}

func encodeDescribeQuotas(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.DescribeQuotasReply](p, reply), response(p, kmsg.NewPtrDescribeClientQuotasResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	resp.Entries = make([]kmsg.DescribeClientQuotasResponseEntry, len(r.Entries))
	for i, e := range r.Entries {
		to := &resp.Entries[i]
		for _, c := range e.Entity {
			to.Entity = append(to.Entity,
				kmsg.DescribeClientQuotasResponseEntryEntity{Type: c.Type, Name: nullable(c.Name, c.Default)})
		}
		for _, v := range e.Values {
			to.Values = append(to.Values,
				kmsg.DescribeClientQuotasResponseEntryValue{Key: v.Key, Value: math.Float64frombits(v.Bits)})
		}
	}
	return p.reply(resp, len(r.Entries))
}
