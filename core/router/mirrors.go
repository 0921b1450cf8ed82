package router

import (
	"fmt"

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

// describePromotedOrigin adds the origin of a promoted topic to its configs. A failback uses it as proof of the topic's
// history.
func describePromotedOrigin(im *metadata.Image, topic string, configs []event.Config) []event.Config {
	o, role := im.Origin(topic)
	if role != event.Promoted {
		return configs
	}
	return append(configs, event.Config{
		Key: metadata.PromotedOriginConfig, Value: o.String(), Source: event.SourceTopic, Type: event.ConfigTypeString,
		ReadOnly: true, Doc: "The mirror that wrote this topic until its promotion, and its source.",
	})
}
