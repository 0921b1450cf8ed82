package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/dirlayout"
	"github.com/highwater-log/highwater/net/kafka"
)

// BrokerRegistration (key 62), version 4, between brokers (KIP-631). Custom tagged fields in the response carry the
// error message and the metadata offset of the registration.
func brokerRegistration() handler {
	return handler{
		key:     kafka.KeyBrokerRegistration,
		request: func() kmsg.Request { return kmsg.NewPtrBrokerRegistrationRequest() },
		decode:  decodeBrokerRegistration,
		encode:  encodeBrokerRegistration,
		senders: []sender{{
			accepts: isType[*event.RegisterBroker],
			request: brokerRegistrationRequest,
			parse:   parseBrokerRegistrationResponse,
		}},
	}
}

func brokerRegistrationRequest(sent event.Body) kmsg.Request {
	b := sent.(*event.RegisterBroker)
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID, req.ClusterID, req.IncarnationID, req.Rack = int32(b.Broker), formatClusterID(b.Cluster),
		b.Incarnation, text(b.Rack)
	if b.Previous > 0 {
		req.PreviousBrokerEpoch = b.Previous
	}
	for _, e := range b.Endpoints {
		l := kmsg.NewBrokerRegistrationRequestListener()
		l.Name, l.Host, l.Port, l.SecurityProtocol = e.Name, e.Host, e.Port, e.Security
		req.Listeners = append(req.Listeners, l)
	}
	for _, f := range b.Features {
		to := kmsg.NewBrokerRegistrationRequestFeature()
		to.Name, to.MinSupportedVersion, to.MaxSupportedVersion = f.Name, f.Min, f.Max
		req.Features = append(req.Features, to)
	}
	for _, id := range b.Directories {
		req.LogDirs = append(req.LogDirs, id)
	}
	var offline []byte
	for _, id := range b.Offline {
		offline = append(offline, id[:]...)
	}
	setString(&req.UnknownTags, tagOffline, string(offline))
	if b.Layout != nil {
		req.UnknownTags.Set(tagLayout, dirlayout.Encode(b.Layout))
	}
	return req
}

func decodeBrokerRegistration(_ *API, p *Pending) (event.Body, kmsg.Response) {
	req := p.request.(*kmsg.BrokerRegistrationRequest)
	cluster, ok := parseClusterID(req.ClusterID)
	if !ok {
		return nil, nil
	}
	b := &event.RegisterBroker{
		Cluster: cluster, Broker: event.NodeID(req.BrokerID), Incarnation: req.IncarnationID, Rack: value(req.Rack),
		Previous: max(req.PreviousBrokerEpoch, 0),
	}
	for i := range req.Listeners {
		l := &req.Listeners[i]
		b.Endpoints = append(b.Endpoints, event.Endpoint{
			Name: l.Name, Host: l.Host, Port: l.Port, Security: l.SecurityProtocol,
		})
	}
	for i := range req.Features {
		f := &req.Features[i]
		b.Features = append(b.Features, event.Feature{
			Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion,
		})
	}
	for _, id := range req.LogDirs {
		b.Directories = append(b.Directories, id)
	}
	for id := range slices.Chunk([]byte(taggedString(&req.UnknownTags, tagOffline)), len(event.UUID{})) {
		if len(id) != len(event.UUID{}) {
			return nil, nil
		}
		b.Offline = append(b.Offline, event.UUID(id))
	}
	if data := taggedString(&req.UnknownTags, tagLayout); data != "" {
		var err error
		b.Layout, err = dirlayout.Decode([]byte(data))
		if err != nil {
			return nil, nil
		}
	}
	return b, nil
}

func encodeBrokerRegistration(_ *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	r, resp := as[*event.RegisterBrokerReply](p, reply), response(p, kmsg.NewPtrBrokerRegistrationResponse)
	resp.ErrorCode, resp.BrokerEpoch = int16(r.Code), r.Epoch
	setInt64(&resp.UnknownTags, tagOffset, r.Offset)
	setString(&resp.UnknownTags, tagReason, r.Reason)
	return p.reply(resp, 1+len(r.Reason)/replyItem)
}

func parseBrokerRegistrationResponse(_ event.Body, result kmsg.Response) event.Body {
	resp := result.(*kmsg.BrokerRegistrationResponse)
	offset, ok := taggedInt64(&resp.UnknownTags, tagOffset)
	if !ok {
		return nil
	}
	r := &event.RegisterBrokerReply{Code: event.Code(resp.ErrorCode), Epoch: resp.BrokerEpoch, Offset: offset}
	r.Reason = taggedString(&resp.UnknownTags, tagReason)
	return r
}
