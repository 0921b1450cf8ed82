package router

import (
	"fmt"
	"strings"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Some topics and groups are reserved for one component of the broker, whatever the ACLs allow. This file has every
// rule that keeps clients from changing them. A rule about a topic fails only that topic's part of a request.
// The exception is a transaction's markers: its coordinator decides which partitions they may go to, in checkAddable.

// checkWriter returns why client must not append or delete records in topic, or the zero Failure. The coordinators and
// the mirror manager write their topics without passing through a router.
func checkWriter(im *metadata.Image, client *event.Identity, topic string) event.Failure {
	switch {
	case topic == metadata.SchemasTopic && !isBroker(client):
		return event.Failure{Code: event.CodeInvalidTopic, Reason: "only the schema registry can write to " + topic}
	case topic != metadata.SchemasTopic && metadata.InternalTopic(topic):
		return event.Failure{Code: event.CodeInvalidTopic, Reason: "only a coordinator can write to " + topic}
	}
	return checkNotMirrored(im, topic)
}

// checkRecordDeleter returns why client must not delete records of topic, or CodeNone.
func checkRecordDeleter(im *metadata.Image, client *event.Identity, topic string) event.Code {
	code := checkWriter(im, client, topic).Code
	if code == event.CodeNone && im.TopicNamed(topic) != nil && im.IsProtected(topic) {
		return event.CodePolicyViolation
	}
	return code
}

// checkNotMirrored returns the error for a change to a topic that must stay a copy of its source, or the zero Failure.
func checkNotMirrored(im *metadata.Image, topic string) event.Failure {
	mirrored := im.IsMirrored(topic)
	if mutant.Enabled(mutant.MirrorWritable) {
		mirrored = false
	}
	if !mirrored {
		return event.Failure{}
	}
	if im.IsRestoring(topic) {
		reason := fmt.Sprintf("topic %s is read-only until highwater backup restore has finished", topic)
		return event.Failure{Code: event.CodePolicyViolation, Reason: reason}
	}
	reason := fmt.Sprintf("topic %s is a read-only mirror: change its source, or run highwater mirror promote", topic)
	return event.Failure{Code: event.CodePolicyViolation, Reason: reason}
}

// checkRestoring returns the error for a batch from a backup, or the zero Failure. topic is "" if it is unknown.
func checkRestoring(im *metadata.Image, topic string) event.Failure {
	if topic == "" || im.IsRestoring(topic) {
		return event.Failure{}
	}
	return event.Failure{Code: event.CodePolicyViolation, Reason: "topic " + topic + " is not being restored"}
}

// checkGroupWriter returns the error for a request that would change the group in which a mirror keeps its
// checkpoints, or the zero Failure.
func checkGroupWriter(im *metadata.Image, client *event.Identity, req event.KeyedRequest) event.Failure {
	switch req.(type) {
	case *event.OffsetFetch, *event.DescribeGroup, *event.DescribeConsumerGroup, *event.DescribeStreamsGroup,
		*event.DeleteGroup:
		return event.Failure{}
	}
	mirror, reserved := strings.CutPrefix(req.CoordinatorKey(), metadata.MirrorGroupPrefix)
	if !reserved || isBroker(client) {
		return event.Failure{}
	}
	if _, exists := im.Mirror(mirror); !exists {
		return event.Failure{}
	}
	return event.Failure{Code: event.CodeGroupAuthorizationFailed, Reason: "The group belongs to a mirror."}
}

func isBroker(client *event.Identity) bool {
	return client != nil && client.Principal == event.BrokerPrincipal
}

// screenReserved applies the rules to a request for the controller or a group coordinator. Produce and DeleteRecords
// call checkWriter as they resolve each partition, which spares them a second pass.
func screenReserved(im *metadata.Image, client *event.Identity, req event.Request) acl.Decision {
	switch req := req.(type) {
	case *event.CreateMirrorTopic:
		if !im.IsRestore(req.Origin) { // Any other mirror creates its topics itself.
			reason := fmt.Sprintf("No restore named %.255q is in progress.", req.Origin.Mirror)
			return acl.Decision{Reply: req.ErrorReply(event.Failure{Code: event.CodeResourceNotFound, Reason: reason})}
		}
	case *event.CreatePartitions:
		return acl.PerItem(req,
			func(q *event.CreatePartitions) *[]event.CreatePartitionsTopic { return &q.Topics },
			func(p *event.CreatePartitionsReply) *[]event.CreatePartitionsResult { return &p.Topics },
			func(topic *event.CreatePartitionsTopic) event.Failure { return checkNotMirrored(im, topic.Name) },
			func(topic *event.CreatePartitionsTopic, f event.Failure) event.CreatePartitionsResult {
				return event.CreatePartitionsResult{Code: f.Code, Reason: f.Reason, Name: topic.Name}
			})
	}
	if keyed, ok := req.(event.KeyedRequest); ok {
		if f := checkGroupWriter(im, client, keyed); f.Code != event.CodeNone {
			return acl.Decision{Reply: req.(event.Rejectable).ErrorReply(f)}
		}
	}
	return acl.Decision{Request: req}
}

// rejectReserved returns the part of req that touches nothing reserved. If there is none, it ends the request and
// returns nil.
func (rt *Router) rejectReserved(id event.RequestID, req event.Request, out *event.Buf) event.Request {
	d := screenReserved(rt.image, rt.identity(id), req)
	if d.Reply != nil {
		out.Reply(id, d.Reply)
		return nil
	}
	if d.NeedsFinish() {
		rt.screened[id] = d.Within(rt.screened[id])
	}
	return d.Request
}
