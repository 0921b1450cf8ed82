package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// UpdateFeatures (key 57), versions 0 to 2, all flexible (KIP-584).
//
//	v0   feature levels, each with an allow-downgrade flag
//	v1   upgrade type; validate only (KIP-778)
//	v2   top-level error only
//
// Updates are atomic, so in older versions every feature has the same result.
var updateFeatures = handler{
	key:    kafka.KeyUpdateFeatures,
	decode: decodeUpdateFeatures,
	encode: encodeUpdateFeatures,
}

func decodeUpdateFeatures(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.UpdateFeaturesRequest)
	body := &event.UpdateFeatures{TimeoutMs: req.TimeoutMillis, ValidateOnly: req.ValidateOnly}
	for _, u := range req.FeatureUpdates {
		to := event.FeatureUpdate{Name: u.Feature, Level: u.MaxVersionLevel, Mode: u.UpgradeType}
		if req.Version == 0 {
			to.Mode = event.FeatureUpgrade
			if u.AllowDowngrade {
				to.Mode = event.FeatureSafeDowngrade
			}
		}
		body.Updates = append(body.Updates, to)
	}
	return body, nil
}

func encodeUpdateFeatures(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	req, r := p.request.(*kmsg.UpdateFeaturesRequest), as[*event.AdminReply](p, reply)
	resp := response(p, kmsg.NewPtrUpdateFeaturesResponse)
	resp.ErrorCode, resp.ErrorMessage = int16(r.Code), text(r.Reason)
	for _, u := range req.FeatureUpdates {
		if req.Version > 1 {
			break
		}
		one := kmsg.NewUpdateFeaturesResponseResult()
		one.Feature, one.ErrorCode, one.ErrorMessage = u.Feature, int16(r.Code), p.itemText(r.Code, r.Reason)
		resp.Results = append(resp.Results, one)
	}
	return p.reply(resp, len(resp.Results))
}
