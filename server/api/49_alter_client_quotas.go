package api

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterClientQuotas (key 49), versions 0 and 1 (KIP-546). Version 1 is flexible.
var alterQuotas = handler{
	key:    kafka.KeyAlterQuotas,
	decode: decodeAlterQuotas,
	encode: encodeAlterQuotas,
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
