package highwatertest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// ErrorCode is an error that [ReturnError] can inject.
type ErrorCode struct {
	Name string // as in the Kafka protocol, such as NOT_COORDINATOR
	// TakesEffect is true if the broker executes the request and then reports the error, as after a timeout. Otherwise
	// the request changes nothing.
	TakesEffect bool
	// Retriable is true if clients are expected to send the request again.
	Retriable bool
}

// ErrorCodes returns the errors that [ReturnError] accepts for an API. A broker can return them whatever the client has
// done before. Errors that tell a client about its own state, such as PRODUCER_FENCED or REBALANCE_IN_PROGRESS, would
// be false if they were injected. Provoke those with Isolate, Pause or ForceRebalance.
func ErrorCodes(api kmsg.Key) (codes []ErrorCode) {
	for _, e := range injectableErrors {
		if slices.Contains(e.apis, api) {
			codes = append(codes, ErrorCode{e.code.String(), e.takesEffect, !slices.Contains(finalErrors, e.code)})
		}
	}
	return codes
}

// injectableError is an error that some APIs can return.
type injectableError struct {
	code        event.Code
	takesEffect bool
	applies     func(cluster.Call) bool // nil if any request can get the error
	apis        []kmsg.Key
}

var (
	memberAPIs = []kmsg.Key{
		kmsg.JoinGroup, kmsg.LeaveGroup, kmsg.OffsetFetch, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat,
		kmsg.StreamsGroupHeartbeat,
	}
	// A coordinator that is loading answers these with another code.
	generationAPIs = []kmsg.Key{kmsg.SyncGroup, kmsg.Heartbeat}
	commitAPIs     = []kmsg.Key{kmsg.OffsetCommit, kmsg.TxnOffsetCommit}
	beginTxnAPIs   = []kmsg.Key{kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn}
	txnAPIs        = slices.Concat(beginTxnAPIs, []kmsg.Key{kmsg.EndTxn})
	groupAPIs      = slices.Concat(memberAPIs, generationAPIs, commitAPIs)
	produceAPI     = []kmsg.Key{kmsg.Produce}
	partitionAPIs  = []kmsg.Key{kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets}
)

var injectableErrors = []injectableError{
	{event.CodeNotLeaderOrFollower, false, nil, partitionAPIs},
	{event.CodeKafkaStorageError, false, knowsStorageError, []kmsg.Key{kmsg.Produce, kmsg.Fetch}},
	{event.CodeNotEnoughReplicas, false, waitsForReplicas, produceAPI},
	{event.CodeNotEnoughReplicasAfter, true, waitsForReplicas, produceAPI},
	{event.CodeRequestTimedOut, true, waitsForReplicas, produceAPI},
	{event.CodeCorruptMessage, false, nil, produceAPI},
	{event.CodeMessageTooLarge, false, nil, produceAPI},
	{event.CodeTopicAuthorizationFailed, false, nil, partitionAPIs},

	{event.CodeNotCoordinator, false, hasCoordinator, slices.Concat(groupAPIs, txnAPIs)},
	{event.CodeCoordinatorLoadInProgress, false, knowsLoading, slices.Concat(memberAPIs, commitAPIs, txnAPIs)},
	{event.CodeCoordinatorNotAvailable, false, hasCoordinator,
		slices.Concat(memberAPIs, generationAPIs, beginTxnAPIs, []kmsg.Key{kmsg.FindCoordinator})},
	// The coordinator's write timed out, and was replicated later.
	{event.CodeCoordinatorNotAvailable, true, nil, slices.Concat(commitAPIs, []kmsg.Key{kmsg.EndTxn})},
	{event.CodeConcurrentTransactions, false, hasCoordinator, txnAPIs},
	{event.CodeGroupAuthorizationFailed, false, nil, groupAPIs},
	{event.CodeTxnIDAuthorizationFailed, false, hasCoordinator, txnAPIs},
}

var finalErrors = []event.Code{
	event.CodeCorruptMessage, // retriable in the protocol, but some clients give up
	event.CodeMessageTooLarge, event.CodeTopicAuthorizationFailed, event.CodeGroupAuthorizationFailed,
	event.CodeTxnIDAuthorizationFailed,
}

func waitsForReplicas(call cluster.Call) bool { return call.Request.(*event.Produce).Acks == -1 }

func knowsStorageError(call cluster.Call) bool {
	return call.Version >= 6 || call.Version >= 4 && kmsg.Key(call.API) == kmsg.Produce
}

func knowsLoading(call cluster.Call) bool {
	return kmsg.Key(call.API) != kmsg.TxnOffsetCommit || call.Version >= 2
}

func hasCoordinator(call cluster.Call) bool {
	req, ok := call.Request.(*event.InitProducerID)
	return !ok || req.Transactional
}

func findErrorCode(api kmsg.Key, name string) (*injectableError, error) {
	var names []string
	var apis []kmsg.Key
	for i := range injectableErrors {
		e := &injectableErrors[i]
		apis = append(apis, e.apis...)
		if !slices.Contains(e.apis, api) {
			continue
		}
		if e.code.String() == name {
			return e, nil
		}
		names = append(names, e.code.String())
	}
	if names == nil {
		return nil, fmt.Errorf("no error can be injected into %s: use one of %s", api.Name(), listAPIs(apis))
	}
	return nil, fmt.Errorf("the error %q cannot be injected into %s: use one of %s", name, api.Name(),
		strings.Join(names, ", "))
}

// allows reports whether a broker can answer call with e.
func (e *injectableError) allows(call cluster.Call) bool {
	if req, ok := call.Request.(*event.Produce); ok && req.Acks == 0 {
		return false // it has no response
	}
	_, rejectable := call.Request.(event.Rejectable)
	return rejectable && (e.applies == nil || e.applies(call))
}

// replacesResponse reports whether the broker executes a request of api before it returns e. A Fetch has no effect,
// but only its response tells which partitions of a session the error can name.
func (e *injectableError) replacesResponse(api kmsg.Key) bool {
	return e.takesEffect || api == kmsg.Fetch
}

// response returns the response that reports e. executed is the broker's own response, or nil.
func (e *injectableError) response(call cluster.Call, executed event.Body) event.Body {
	if fetched, ok := executed.(*event.FetchReply); ok {
		reply := event.NewFetchReply(len(fetched.Partitions), e.code)
		reply.Session, reply.Named = fetched.Session, fetched.Named
		return reply
	}
	return call.Request.(event.Rejectable).ErrorReply(event.Failure{Code: e.code})
}
