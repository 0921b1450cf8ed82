package router

import (
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// describeMirror serves DescribeConfigs for a mirror.
func describeMirror(im *metadata.Image, r event.ConfigResource, out *event.ConfigResourceReply) {
	if m, ok := im.Mirror(r.Name); ok {
		out.Configs = im.DescribeMirror(&m, r.Keys, r.All || r.Keys == nil)
		return
	}
	out.Code, out.Reason = event.CodeInvalidRequest, fmt.Sprintf("Mirror %q does not exist.", r.Name)
}

// describeOrigin adds the origin of a mirrored topic to its configs. Other clusters use it to detect loops.
func describeOrigin(im *metadata.Image, topic string, configs []event.Config) []event.Config {
	o, role := im.Origin(topic)
	if role != event.Mirrored {
		return configs
	}
	return append(configs, event.Config{
		Key: metadata.OriginConfig, Value: o.String(), Source: event.SourceTopic, Type: event.ConfigTypeString,
		ReadOnly: true, Doc: "The mirror that writes this topic, and its source.",
	})
}

// reservedForMirrors returns the error for a request that only a mirror manager may make, or the zero Failure.
func reservedForMirrors(im *metadata.Image, client *event.Identity, req event.Request) (f event.Failure) {
	switch req := req.(type) {
	case *event.CreateTopics:
		for _, t := range req.Topics {
			for _, c := range t.Configs {
				if c.Key == metadata.OriginConfig {
					return event.Failure{Code: event.CodeInvalidConfig, Reason: "Only a mirror can set " + c.Key + "."}
				}
			}
		}
	case *event.CreatePartitions:
		for _, t := range req.Topics {
			if im.IsMirrored(t.Name) {
				return event.Failure{
					Code:   event.CodePolicyViolation,
					Reason: fmt.Sprintf("Topic %q is a mirror: add partitions at its source.", t.Name),
				}
			}
		}
	case *event.OffsetFetch, *event.DescribeGroup, *event.DescribeConsumerGroup, *event.DeleteGroup:
	case event.KeyedRequest:
		name, reserved := strings.CutPrefix(req.CoordinatorKey(), metadata.MirrorGroupPrefix)
		if reserved && len(im.Configs(event.ResourceMirror, name)) > 0 &&
			(client == nil || client.Principal != event.BrokerPrincipal) {
			return event.Failure{Code: event.CodeGroupAuthorizationFailed, Reason: "The group belongs to a mirror."}
		}
	}
	return f
}

// rejectReserved responds to req and returns true if only a mirror manager may make it.
func (rt *Router) rejectReserved(t event.RequestID, req event.Request, out *event.Buf) bool {
	f := reservedForMirrors(rt.image, rt.identity(t), req)
	if f.Code != event.CodeNone {
		out.Reply(t, req.(event.Rejectable).ErrorReply(f))
	}
	return f.Code != event.CodeNone
}
