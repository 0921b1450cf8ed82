package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// IncrementalAlterConfigs (key 44), versions 0 and 1 (KIP-339).
//
//	v0  set, delete, append to a list, subtract from a list
//	v1  flexible
//
// Unlisted keys are unchanged. Every occurrence of a duplicate resource is rejected.
var incrementalAlterConfigs = handler{
	key:    kafka.KeyIncrementalAlterConfigs,
	decode: decodeIncrementalAlterConfigs,
	encode: encodeIncrementalAlterConfigs,
}

func decodeIncrementalAlterConfigs(a *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.IncrementalAlterConfigsRequest)
	n := p.indexResources(len(req.Resources), func(i int) (kmsg.ConfigResourceType, string) {
		return req.Resources[i].ResourceType, req.Resources[i].ResourceName
	})
	body := &event.AlterConfigs{ValidateOnly: req.ValidateOnly, Resources: make([]event.ConfigAlteration, 0, n)}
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
				Op: int8(c.Op), Key: c.Name, Value: value(c.Value), Null: c.Value == nil,
			})
		}
		body.Resources = append(body.Resources, to)
	}
	p.screenResources(a.ConfigScreen, body)
	if len(body.Resources) == 0 {
		return nil, incrementalAlterConfigsResponse(p, nil)
	}
	return body, nil
}

func encodeIncrementalAlterConfigs(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return p.reply(incrementalAlterConfigsResponse(p, as[*event.AlterConfigsReply](p, reply).Resources),
		len(p.coreIndexes))
}

func incrementalAlterConfigsResponse(p *Pending, results []event.ConfigAlterationReply) kmsg.Response {
	req := p.request.(*kmsg.IncrementalAlterConfigsRequest)
	p.checkAcceptedCount(len(results))
	resp := response(p, kmsg.NewPtrIncrementalAlterConfigsResponse)
	resp.Resources = make([]kmsg.IncrementalAlterConfigsResponseResource, len(req.Resources))
	for i := range req.Resources {
		to := kmsg.NewIncrementalAlterConfigsResponseResource()
		to.ResourceType, to.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
		to.ErrorCode, to.ErrorMessage = p.resourceResult(i, results)
		resp.Resources[i] = to
	}
	return resp
}
