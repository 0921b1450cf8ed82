package api

import (
	"cmp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// AlterConfigs (key 33), versions 0 to 2.
//
//	v0, v1  no change in layout
//	v2      flexible
//
// The given values replace the resource's whole dynamic configuration. Every occurrence of a duplicate resource is
// rejected.
func alterConfigs() handler {
	return handler{
		key:     kafka.KeyAlterConfigs,
		request: func() kmsg.Request { return kmsg.NewPtrAlterConfigsRequest() },
		decode:  decodeAlterConfigs,
		encode:  encodeAlterConfigs,
	}
}

func decodeAlterConfigs(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AlterConfigsRequest)
	n := p.indexResources(len(req.Resources), func(i int) (kmsg.ConfigResourceType, string) {
		return req.Resources[i].ResourceType, req.Resources[i].ResourceName
	})
	if n == 0 {
		return nil, alterConfigsResponse(p, nil)
	}
	body := &event.AlterConfigs{
		Replace: true, ValidateOnly: req.ValidateOnly, Resources: make([]event.ConfigAlteration, 0, n),
	}
	for i := range req.Resources {
		if p.coreIndex(i) < 0 {
			continue
		}
		r := &req.Resources[i]
		to := event.ConfigAlteration{
			Type: int8(r.ResourceType), Name: r.ResourceName, Ops: make([]event.ConfigOp, 0, len(r.Configs)),
		}
		for _, c := range r.Configs {
			to.Ops = append(to.Ops, event.ConfigOp{
				Op: event.ConfigSet, Key: c.Name, Value: value(c.Value), Null: c.Value == nil,
			})
		}
		body.Resources = append(body.Resources, to)
	}
	return body, nil
}

func encodeAlterConfigs(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return p.reply(alterConfigsResponse(p, as[*event.AlterConfigsReply](p, reply).Resources), len(p.coreIndexes))
}

func alterConfigsResponse(p *Pending, results []event.ConfigAlterationReply) kmsg.Response {
	req := p.request.(*kmsg.AlterConfigsRequest)
	p.checkAcceptedCount(len(results))
	resp := response(p, kmsg.NewPtrAlterConfigsResponse)
	resp.Resources = make([]kmsg.AlterConfigsResponseResource, len(req.Resources))
	for i := range req.Resources {
		to := kmsg.NewAlterConfigsResponseResource()
		to.ResourceType, to.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
		to.ErrorCode, to.ErrorMessage = p.resourceResult(i, results)
		resp.Resources[i] = to
	}
	return resp
}

// indexResources is indexItems for n configuration resources; it rejects duplicates.
func (p *Pending) indexResources(n int, resource func(i int) (kmsg.ConfigResourceType, string)) int {
	_, shared := duplicates(n, func(i, j int) int {
		a, left := resource(i)
		b, right := resource(j)
		return cmp.Or(cmp.Compare(a, b), strings.Compare(left, right))
	})
	return p.indexItems(n, func(i int) bool { return marked(shared, i) })
}

// resourceResult returns the outcome for resource i of the wire request.
func (p *Pending) resourceResult(i int, results []event.ConfigAlterationReply) (code int16, reason *string) {
	index := p.coreIndex(i)
	if index < 0 {
		return int16(event.CodeInvalidRequest), text("each resource must appear at most once")
	}
	return int16(results[index].Code), text(results[index].Reason)
}
