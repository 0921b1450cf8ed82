package router

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func describeMirrors(im *metadata.Image, req *event.DescribeMirrors) event.Body {
	reply := &event.DescribeMirrorsReply{}
	for m := range im.Mirrors() {
		if req.Mirror != "" && req.Mirror != m.Name {
			continue
		}
		d := event.DescribedMirror{
			Name: m.Name, Definition: metadata.WithoutSecrets(m.MirrorDefinition), Status: m.Status,
		}
		for _, t := range im.TopicsOf(m) {
			d.Topics = append(d.Topics, event.MirrorTopic{Name: t.Name, ID: t.ID, Partitions: t.Count()})
		}
		reply.Mirrors = append(reply.Mirrors, d)
	}
	if req.Mirror != "" && len(reply.Mirrors) == 0 {
		reason := fmt.Sprintf("Mirror %.255q does not exist.", req.Mirror)
		return req.ErrorReply(event.Failure{Code: event.CodeResourceNotFound, Reason: reason})
	}
	return reply
}

func describeOrigins(im *metadata.Image, req *event.DescribeOrigins) event.Body {
	if n := len(req.Topics); n > event.MaxDescribedOrigins {
		reason := fmt.Sprintf("The request names %d topics: ask for at most %d.", n, event.MaxDescribedOrigins)
		return req.ErrorReply(event.Failure{Code: event.CodeInvalidRequest, Reason: reason})
	}
	reply := &event.DescribeOriginsReply{}
	for _, id := range req.Topics {
		t := im.Topic(id)
		if t == nil {
			reason := fmt.Sprintf("Topic %s does not exist.", metadata.IDString(id))
			return req.ErrorReply(event.Failure{Code: event.CodeUnknownTopicID, Reason: reason})
		}
		switch origin, role := im.Origin(t.Name); role {
		case event.Mirrored:
			reply.Mirrored = append(reply.Mirrored, event.TopicOrigin{Topic: id, Origin: origin})
		case event.Promoted:
			reply.Promoted = append(reply.Promoted, event.TopicOrigin{Topic: id, Origin: origin})
		}
	}
	return reply
}

// addOriginConfig adds metadata.OriginConfig to the configs of a topic, if a mirror writes it. Its source is not the
// topic, because tools that manage topics would try to delete it.
func addOriginConfig(im *metadata.Image, topic string, configs []event.Config) []event.Config {
	o, role := im.Origin(topic)
	if role != event.Mirrored {
		return configs
	}
	return append(configs, event.Config{
		Key: metadata.OriginConfig, Value: o.Mirror, Source: event.SourceDefault, Type: event.ConfigTypeString,
		ReadOnly: true, Doc: "The mirror that writes this topic.",
	})
}
