package workload

import (
	"cmp"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// destination is the leader of a partition in the client's metadata or, if topic is nil, the broker for a key.
type destination struct {
	topic     *topic
	partition int32
	key       string
	keyType   int8
}

// The types of keys. Those of coordinators are numbered as in FindCoordinator.
const (
	groupKey int8 = iota
	transactionKey
	topicKey // the name of a topic that is not in the client's metadata
	noKey
)

// anyBroker is the destination of a request that every broker serves.
var anyBroker = destination{keyType: noKey}

func coordinatorOf(transactionalID string) destination {
	return destination{key: transactionalID, keyType: transactionKey}
}

// request is a message that script.do routes and retries.
type request struct {
	to       destination
	msg      kmsg.Request
	check    func(kmsg.Response) event.Code // if set, replaces errorCode
	via      *int                           // if set, the broker that gets the first attempt
	dialWait event.Time                     // how long an attempt waits for a connection
}

// outcome is the result of one attempt.
type outcome struct {
	broker      int
	resp        kmsg.Response // nil if none arrived; its byte slices are valid until the script waits again
	code        event.Code    // not CodeNone if resp is nil
	unreachable bool          // nothing was sent, because the broker is unknown or not connected
	inLookup    bool          // the other fields describe the lookup of the destination
}

// retryPolicy reports whether to repeat a request after a failed attempt. It also decides whether the script backs off,
// and whether it forgets the destination's broker.
type retryPolicy func(outcome) bool

// do sends r until it succeeds or the policy gives up, and returns the last outcome.
func (s *script) do(r request, retry retryPolicy) outcome {
	for {
		o := s.attempt(r)
		if o.code == event.CodeNone || !retry(o) {
			return o
		}
		r.via = nil
		s.wait()
	}
}

func (s *script) attempt(r request) outcome {
	broker := s.brokerOf(r.to)
	if r.via != nil {
		broker = *r.via
	} else if broker == noLeader && r.to.topic == nil {
		if o := s.lookUp(r.to); o.code != event.CodeNone {
			return o
		}
		if s.now.Now < s.notBefore {
			s.wait()
		}
		broker = s.brokerOf(r.to)
	}
	for limit := s.now.Now + r.dialWait; !s.c.ensureConnected(broker) && s.now.Now < limit; {
		s.awaitEvent(limit)
	}
	o := s.exchange(broker, r.msg)
	if o.resp != nil && r.check != nil {
		o.code = r.check(o.resp)
	} else if o.resp != nil {
		o.code = errorCode(o.resp)
	}
	return o
}

// brokerOf returns the broker that the client knows for a destination, or noLeader.
func (s *script) brokerOf(to destination) int {
	if to.topic != nil {
		return s.c.leader(to.topic, to.partition)
	} else if to == anyBroker {
		return s.c.defaultBroker
	} else if broker, known := s.brokers[to]; known {
		return broker
	}
	return noLeader
}

// lookUp asks the default broker once for the broker of a key, and remembers it.
func (s *script) lookUp(to destination) outcome {
	req := findCoordinator(to)
	if to.keyType == topicKey {
		req = &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &to.key}}}
	}
	o, broker := s.exchange(s.c.defaultBroker, req), noLeader
	switch r := o.resp.(type) {
	case *kmsg.FindCoordinatorResponse:
		broker, o.code = int(r.NodeID), event.Code(r.ErrorCode)
	case *kmsg.MetadataResponse:
		s.topicID = r.Topics[0].TopicID
		broker = s.c.leader(&topic{leaders: leadersOf(r.Topics[0].Partitions, len(s.c.conns))}, to.partition)
		if broker == noLeader {
			o.code = event.CodeLeaderNotAvailable
		}
	}
	if o.code == event.CodeNone {
		s.brokers[to] = broker
	}
	o.inLookup = true
	return o
}

func findCoordinator(to destination) kmsg.Request {
	return &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: to.key, CoordinatorType: to.keyType}
}

// exchange sends req once if the broker is connected, and waits for the response. It does not read its error code.
func (s *script) exchange(broker int, req kmsg.Request) outcome {
	s.inStep = false
	if !s.c.ensureConnected(broker) {
		return outcome{broker: broker, code: event.CodeLeaderNotAvailable, unreachable: true}
	}
	o, name := outcome{broker: broker}, s.c.name
	s.c.name = cmp.Or(s.clientID, name)
	s.c.callAt(s.now, broker, req, func(m Moment, response kmsg.Response) {
		o.resp = response
		s.inFlight = false
		s.resume(m)
	})
	s.c.name = name
	s.inFlight = true
	s.wait()
	if o.resp == nil {
		o.code = event.CodeRequestTimedOut
	}
	return o
}

// ask sends req to the default broker once, and then backs off. It returns the response, or nil.
func (s *script) ask(req kmsg.Request) kmsg.Response { return s.askAt(s.c.defaultBroker, req) }

func (s *script) askAt(broker int, req kmsg.Request) kmsg.Response {
	resp := s.exchange(broker, req).resp
	s.backOff()
	return resp
}

// errorCode returns the error of a response to a request for one item, such as a partition.
func errorCode(response kmsg.Response) event.Code {
	switch r := response.(type) {
	case *kmsg.ProduceResponse:
		return event.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.ListOffsetsResponse:
		return event.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.DeleteRecordsResponse:
		return event.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.OffsetCommitResponse:
		return event.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.TxnOffsetCommitResponse:
		return event.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.AddPartitionsToTxnResponse:
		return event.Code(r.Topics[0].Partitions[0].ErrorCode)
	case *kmsg.CreateTopicsResponse:
		return event.Code(r.Topics[0].ErrorCode)
	case *kmsg.DeleteTopicsResponse:
		return event.Code(r.Topics[0].ErrorCode)
	case *kmsg.IncrementalAlterConfigsResponse:
		return event.Code(r.Resources[0].ErrorCode)
	case *kmsg.AlterClientQuotasResponse:
		return event.Code(r.Entries[0].ErrorCode)
	case *kmsg.OffsetFetchResponse:
		if r.Version >= 8 {
			return event.Code(r.Groups[0].ErrorCode)
		}
	}
	return event.Code(reflect.ValueOf(response).Elem().FieldByName("ErrorCode").Int())
}
