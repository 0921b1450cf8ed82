package api

import (
	"cmp"
	"slices"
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
var alterConfigs = handler{
	key:    kafka.KeyAlterConfigs,
	decode: decodeAlterConfigs,
	encode: encodeAlterConfigs,
}

func decodeAlterConfigs(a *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.AlterConfigsRequest)
	n := p.indexResources(len(req.Resources), func(i int) (kmsg.ConfigResourceType, string) {
		return req.Resources[i].ResourceType, req.Resources[i].ResourceName
	})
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
	p.screenResources(a.ConfigScreen, body)
	if len(body.Resources) == 0 {
		return nil, alterConfigsResponse(p, nil)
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

// ConfigScreen checks a change of configs against what only the receiving process knows, such as its files.
type ConfigScreen interface {
	// ScreenConfigs returns why the change is invalid, or "". It may refuse only the process's own broker resource.
	// replace is as in event.AlterConfigs.
	ScreenConfigs(r *event.ConfigAlteration, replace bool) (reason string)
}

// refusedResource is the resource that a ConfigScreen has refused.
type refusedResource struct {
	item   int // in the wire request
	reason string
}

// screenResources removes the resource that screen refuses from body. screen may be nil.
func (p *Pending) screenResources(screen ConfigScreen, body *event.AlterConfigs) {
	if screen == nil {
		return
	}
	for i := range body.Resources {
		if reason := screen.ScreenConfigs(&body.Resources[i], body.Replace); reason != "" {
			before := p.coreIndexes
			p.refused = &refusedResource{slices.Index(before, int32(i)), reason}
			p.indexItems(len(before), func(item int) bool { return before[item] < 0 || item == p.refused.item })
			body.Resources = slices.Delete(body.Resources, i, i+1)
			return
		}
	}
}

// resourceResult returns the outcome for resource i of the wire request.
func (p *Pending) resourceResult(i int, results []event.ConfigAlterationReply) (code int16, reason *string) {
	if p.refused != nil && p.refused.item == i {
		return int16(event.CodeInvalidRequest), text(p.refused.reason)
	}
	index := p.coreIndex(i)
	if index < 0 {
		return int16(event.CodeInvalidRequest), text("each resource must appear at most once")
	}
	return int16(results[index].Code), text(results[index].Reason)
}
