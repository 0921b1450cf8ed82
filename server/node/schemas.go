package node

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/admission"
	"github.com/highwater-log/highwater/net/kafka"
)

// firstImageWait is how long a Produce request waits for a starting broker, as other requests do in the router.
const firstImageWait = 10 * time.Second

// SchemaValidator checks records against the schema registry.
type SchemaValidator interface {
	// Check returns the check for one batch, of a request from principal that had arrived by the given time.
	Check(principal, topic string, v metadata.SchemaValidation, arrived time.Time) kafka.RecordCheck
}

// Image returns the latest metadata, or nil before the broker is ready.
func (s *Server) Image() *metadata.Image { return s.loops[0].image.Load() }

// schemaScreen implements api.BatchScreen for the reader of one connection. It rejects whatever it cannot validate,
// because the router may have a newer image, and would then append the batch unchecked.
type schemaScreen struct {
	*connection
	arrived time.Time // of the requests being decoded; zero until it is needed
	last    screenedTopic
	retries admission.Retries
}

type screenKey struct {
	imageOffset int64
	name        string
	id          event.UUID
}

type screenedTopic struct {
	key        screenKey
	topic      *metadata.Topic
	validation metadata.SchemaValidation
	failure    event.Failure
}

func (s *schemaScreen) Screen(p *event.ProducePartition) (kafka.RecordCheck, event.Failure) {
	im := s.worker.image.Load()
	if im == nil {
		im = s.awaitImage()
		if im == nil {
			return nil, event.Failure{Code: event.CodeNotLeaderOrFollower, Reason: "the broker is still starting"}
		}
	}
	if key := (screenKey{im.Offset(), p.Name, p.ID}); key != s.last.key {
		s.last = s.lookup(im, p)
		s.last.key = key
	}
	if s.last.validation == (metadata.SchemaValidation{}) {
		if len(s.retries) > 0 && s.last.topic != nil {
			s.retries.Forget(s.last.topic.ID)
		}
		return nil, s.last.failure
	}
	t := s.last.topic
	partition := t.Partition(p.Partition)
	if partition == nil {
		return nil, event.Failure{Code: event.CodeUnknownTopicOrPartition}
	}
	principal := ""
	if s.identity != nil {
		principal = s.identity.Principal
	}
	check := s.server.schemas.Check(principal, t.Name, s.last.validation, s.arrival())
	tp := event.TP{Topic: t.ID, Partition: p.Partition}
	return s.retries.KeepOrder(tp, partition.LeaderEpoch, p.Batch, check), event.Failure{}
}

func (s *schemaScreen) arrival() time.Time {
	if s.arrived.IsZero() {
		s.arrived = time.Now()
	}
	return s.arrived
}

func (s *schemaScreen) awaitImage() *metadata.Image {
	select {
	case <-s.server.Ready():
	case <-s.done:
	case <-time.After(firstImageWait - time.Since(s.arrival())):
	}
	return s.worker.image.Load()
}

func (s *schemaScreen) lookup(im *metadata.Image, p *event.ProducePartition) screenedTopic {
	fail := func(code event.Code, reason string) screenedTopic {
		return screenedTopic{failure: event.Failure{Code: code, Reason: reason}}
	}
	var t *metadata.Topic
	if p.ID.IsZero() {
		t = im.TopicNamed(p.Name)
		if t == nil {
			return fail(event.CodeUnknownTopicOrPartition, "")
		}
	} else {
		t = im.Topic(p.ID)
		if t == nil {
			return fail(event.CodeUnknownTopicID, "")
		}
	}
	switch v, policy := im.SchemaValidation(t.Name), s.server.policy; {
	case t.Name == metadata.SchemasTopic, v == metadata.SchemaValidation{}:
		return screenedTopic{topic: t}
	case policy != nil && !policy.Operations(im, s.identity, event.ACLTopic, t.Name).Has(event.ACLWrite):
		return fail(event.CodeTopicAuthorizationFailed, "")
	default:
		return screenedTopic{topic: t, validation: v}
	}
}
