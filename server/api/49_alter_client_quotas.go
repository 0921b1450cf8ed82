package api

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterClientQuotas (key 49), versions 0 and 1 (KIP-546). Version 1 is flexible.
func alterQuotas() handler {
	return handler{
		key:     kafka.KeyAlterQuotas,
		request: func() kmsg.Request { return kmsg.NewPtrAlterClientQuotasRequest() },
		decode:  decodeAlterQuotas,
		encode:  encodeAlterQuotas,
		senders: []sender{{
			accepts: isType[*event.AlterQuotas],
			request: alterQuotasRequest,
			parse:   parseAlterQuotasResponse,
		}},
	}
}

func decodeAlterQuotas(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AlterClientQuotasRequest)
	body := &event.AlterQuotas{ValidateOnly: req.ValidateOnly, Entries: make([]event.QuotaEntry, len(req.Entries))}
	for i, e := range req.Entries {
		to := &body.Entries[i]
		to.Entity, to.Values = make([]event.QuotaComponent, len(e.Entity)), make([]event.QuotaValue, len(e.Ops))
		for j, c := range e.Entity {
			to.Entity[j] = quotaComponent(c.Type, c.Name)
		}
		for j, op := range e.Ops {
			to.Values[j] = event.QuotaValue{Key: op.Key, Bits: math.Float64bits(op.Value), Remove: op.Remove}
		}
	}
	return body, nil
}

func encodeAlterQuotas(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.ItemsReply](p, reply), response(p, kmsg.NewPtrAlterClientQuotasResponse)
	entries := p.request.(*kmsg.AlterClientQuotasRequest).Entries
	p.checkCount(len(r.Items), len(entries))
	resp.Entries = make([]kmsg.AlterClientQuotasResponseEntry, len(entries))
	for i, f := range r.Items {
		to := &resp.Entries[i]
		to.ErrorCode, to.ErrorMessage = int16(f.Code), p.itemText(f.Code, f.Reason)
		to.Entity = make([]kmsg.AlterClientQuotasResponseEntryEntity, len(entries[i].Entity))
		for j, c := range entries[i].Entity {
			to.Entity[j].Type, to.Entity[j].Name = c.Type, c.Name
		}
	}
	return p.reply(resp, len(entries))
}

func alterQuotasRequest(sent event.Body) kmsg.Request {
	b, req := sent.(*event.AlterQuotas), kmsg.NewPtrAlterClientQuotasRequest()
	req.ValidateOnly, req.Entries = b.ValidateOnly, make([]kmsg.AlterClientQuotasRequestEntry, len(b.Entries))
	for i, e := range b.Entries {
		to := &req.Entries[i]
		for _, c := range e.Entity {
			to.Entity = append(to.Entity,
				kmsg.AlterClientQuotasRequestEntryEntity{Type: c.Type, Name: nullable(c.Name, c.Default)})
		}
		for _, v := range e.Values {
			to.Ops = append(to.Ops,
				kmsg.AlterClientQuotasRequestEntryOp{Key: v.Key, Value: math.Float64frombits(v.Bits), Remove: v.Remove})
		}
	}
	return req
}

func parseAlterQuotasResponse(sent event.Body, result kmsg.Response) event.Body {
	results, reply := result.(*kmsg.AlterClientQuotasResponse).Entries, &event.ItemsReply{}
	if len(results) != len(sent.(*event.AlterQuotas).Entries) {
		return nil
	}
	for _, r := range results {
		reply.Items = append(reply.Items, event.Failure{Code: event.Code(r.ErrorCode), Reason: value(r.ErrorMessage)})
	}
	return reply
}
