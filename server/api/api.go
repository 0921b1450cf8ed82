package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
)

// Config configures an API. The zero value is valid.
type Config struct {
	// Codec bounds the decompression of batches.
	Codec kafka.Limits
	// Codecs validates and searches compressed batches, unless it is nil. It must have the same limits.
	Codecs *CodecPool
	// CheckedCodecs replaces Codecs for batches whose records are checked, because a check may wait for a schema.
	CheckedCodecs *CodecPool
	// Fetches lets Fetch requests use the memory of earlier ones, unless it is nil. See Pending.Release.
	Fetches *FetchPool
	// Host is nil if the API does not belong to a broker process.
	Host Host
	// Conditions holds the local problems of the broker. It may be nil.
	Conditions *condition.Table
}

// Host provides the parts of responses that do not pass through the core.
type Host interface {
	// Level returns the finalized feature level, or 0 if it is not known yet.
	Level() event.Level
	// DirSpace returns the free and total bytes of a data directory's file system, or -1 if they are unknown.
	DirSpace(path string) (free, size int64)
}

// API decodes requests and encodes responses for one listener. It is not safe for concurrent use.
type API struct {
	// Screen and ConfigScreen may be nil, and may change between calls of Decode.
	Screen       BatchScreen
	ConfigScreen ConfigScreen

	host         Host
	conditions   *condition.Table
	codec        *kafka.Codec
	lease        codecLease
	checkedLease codecLease
	limits       kafka.Limits
	table        kafka.Table
	handlers     handlerTable

	names   kafka.Interner
	fetches *FetchPool
	calls   []produceCall // unused part of the current slab
	replies arena
}

// handler declares all wire handling of one API.
type handler struct {
	key kafka.Key
	// direct, if set, decodes and bounds-checks the request body without kmsg, in place of decode.
	direct func(a *API, t event.RequestID, h kafka.Header, body []byte) Outcome
	// decode returns either the core's form of p's request or an immediate response. It returns neither for an
	// invalid inter-broker request, which closes the connection.
	decode func(a *API, p *Pending) (event.Body, kmsg.Response)
	// encode encodes the core's response, or asks for the connection to be closed. It is nil if decode never returns
	// a request.
	encode func(a *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool)
	// senders send this API to another broker, one per type of core request.
	senders []sender
}

// clientHandlers lists the APIs of the client listeners, in key order. It is never modified.
var clientHandlers = handlerTable{
	produce,
	fetch,
	listOffsets,
	metadata,
	offsetCommit,
	offsetFetch,
	findCoordinator,
	joinGroup,
	heartbeat,
	leaveGroup,
	syncGroup,
	describeGroups,
	listGroups,
	saslHandshake,
	apiVersions,
	createTopics,
	deleteTopics,
	deleteRecords,
	initProducerID,
	offsetForLeaderEpoch,
	addPartitionsToTxn,
	addOffsetsToTxn,
	endTxn,
	writeTxnMarkers,
	txnOffsetCommit,
	describeACLs,
	createACLs,
	deleteACLs,
	describeConfigs,
	alterConfigs,
	alterReplicaLogDirs,
	describeLogDirs,
	saslAuthenticate,
	createPartitions,
	createDelegationToken,
	renewDelegationToken,
	expireDelegationToken,
	describeDelegationToken,
	deleteGroups,
	electLeaders,
	incrementalAlterConfigs,
	alterPartitionReassignments,
	listPartitionReassignments,
	offsetDelete,
	describeQuotas,
	alterQuotas,
	describeCredentials,
	alterCredentials,
	describeQuorum,
	updateFeatures,
	describeCluster,
	describeProducers,
	unregisterBroker,
	describeTransactions,
	listTransactions,
	consumerGroupHeartbeat,
	consumerGroupDescribe,
	listConfigResources,
	describeTopicPartitions,
	shareGroupHeartbeat,
	shareGroupDescribe,
	streamsGroupHeartbeat, streamsGroupDescribe,
	shareFetch,
	shareAcknowledge,
	addRaftVoter,
	removeRaftVoter,
	describeShareGroupOffsets,
	alterShareGroupOffsets,
	deleteShareGroupOffsets,
}

// brokerHandlers lists the APIs of the inter-broker listener, in key order. It is never modified.
var brokerHandlers = handlerTable{
	brokerFetch,
	apiVersions,
	vote,
	beginQuorumEpoch,
	endQuorumEpoch,
	fetchSnapshot,
	message,
}

// New returns an API for a client listener.
func New(config Config) *API {
	return &API{
		codec: kafka.NewCodec(config.Codec), limits: config.Codec, table: kafka.APIs(), handlers: clientHandlers,
		host: config.Host, lease: codecLease{pool: config.Codecs}, checkedLease: codecLease{pool: config.CheckedCodecs},
		conditions: config.Conditions, fetches: config.Fetches,
	}
}

// NewForBrokers returns an API for the inter-broker listener.
func NewForBrokers() *API {
	return &API{table: kafka.BrokerAPIs(), handlers: brokerHandlers}
}

type handlerTable []handler

// lookup returns the handler for key, or nil.
func (t handlerTable) lookup(key kafka.Key) *handler {
	for i := range t {
		if t[i].key == key {
			return &t[i]
		}
	}
	return nil
}

// senderFor returns the sender for a body that the core has asked to send.
func (t handlerTable) senderFor(body event.Body) sender {
	for i := range t {
		for _, s := range t[i].senders {
			if s.accepts(body) {
				s.key = t[i].key
				return s
			}
		}
	}
	invariant.Violated("A-6: no API can send %T to another broker", body)
	return sender{}
}

// Outcome is the result of decoding a frame. Exactly one of Body, Response and Close is set.
type Outcome struct {
	// Body is the request for the core. Its byte slices point into the frame and are valid until the response is
	// encoded.
	Body event.Body
	// Pending is set with Body and must be passed to Encode.
	Pending *Pending
	// Response is the encoded response to a request that does not need the core. It is empty but non-nil if the
	// client expects no response.
	Response [][]byte
	// Close means that the connection must be closed, for the given Reason.
	Close  bool
	Reason string
}

// Pending is a decoded request awaiting its response.
type Pending struct {
	// RequestID is the ID passed to Decode.
	RequestID event.RequestID

	header  kafka.Header
	request kmsg.Request // nil if decoded by handler.direct
	produce *produceCall // Produce only
	fetch   *fetchCall   // a client's Fetch only
	replica bool         // inter-broker Fetch only: a replica fetch rather than a quorum fetch
	message event.Body   // Message only: the request
	// coreIndexes maps each item of the wire request to its index in the core's request, or to -1 if it was rejected
	// here. Only APIs that filter their items set it.
	coreIndexes []int32
	reasons     acl.ReasonBudget // see itemText
	refused     *refusedResource // AlterConfigs and IncrementalAlterConfigs only; may be nil
}

// Key returns the request's API key.
func (p *Pending) Key() kafka.Key { return p.header.Key }

// Version returns the request's API version.
func (p *Pending) Version() int16 { return p.header.Version }

// HasRefusedItems reports whether Decode has refused some items, which the core's request and response then omit.
func (p *Pending) HasRefusedItems() bool {
	return p.refused != nil || slices.Contains(p.coreIndexes, -1)
}

// SetThrottle sets the throttle time of the response, in milliseconds.
func (p *Pending) SetThrottle(ms int32) { p.header.ThrottleMs = ms }

// Decode decodes a request frame without its length prefix. The frame must not change until the response is encoded.
func (a *API) Decode(t event.RequestID, frame []byte) Outcome {
	header, body, err := a.table.ReadHeader(frame)
	switch {
	case errors.Is(err, kafka.ErrUnsupported) && header.Key == kafka.KeyAPIVersions:
		return Outcome{Response: [][]byte{a.downgrade(header)}}
	case err != nil:
		return Outcome{Close: true, Reason: err.Error()}
	}
	if h := a.handlers.lookup(header.Key); h.direct != nil {
		return h.direct(a, t, header, body)
	}
	return a.decodeMessage(t, header, body)
}

// decodeMessage decodes a request body with kmsg.
func (a *API) decodeMessage(t event.RequestID, header kafka.Header, body []byte) Outcome {
	h := a.handlers.lookup(header.Key)
	if err := kafka.Check(header, body); err != nil {
		return malformed(header, err)
	}
	p := &Pending{RequestID: t, header: header, request: kmsg.RequestForKey(int16(header.Key))}
	p.request.SetVersion(header.Version)
	if err := p.request.ReadFrom(body); err != nil {
		return malformed(header, err)
	}
	switch request, result := h.decode(a, p); {
	case forwardable(request) && growsTooMuch(request, len(body)):
		f := event.Failure{Code: event.CodePolicyViolation, Reason: "Too many long names: split the request."}
		if bufs, closing := h.encode(a, p, request.(event.Rejectable).ErrorReply(f)); !closing {
			return Outcome{Response: bufs}
		}
	case request != nil:
		return Outcome{Body: request, Pending: p}
	case result != nil:
		if bufs, closing := p.reply(result, len(p.coreIndexes)); !closing {
			return Outcome{Response: bufs}
		}
	}
	return malformed(header, errInvalidPeerRequest)
}

var errInvalidPeerRequest = errors.New("invalid inter-broker request")

// malformed returns the outcome that closes the connection of an undecodable request.
func malformed(h kafka.Header, err error) Outcome {
	return Outcome{Close: true, Reason: fmt.Sprintf("API key %d version %d: %v", h.Key, h.Version, err)}
}

// Encode returns the response to p as buffers to send in order, or none for acks=0. If closing is true, the caller
// must close the connection instead; that is how an acks=0 producer learns of a failure.
func (a *API) Encode(p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	return a.handlers.lookup(p.header.Key).encode(a, p, reply)
}

// response returns an empty response in the request's version, with Kafka's defaults.
func response[R kmsg.Response](p *Pending, fresh func() R) R {
	r := fresh()
	r.SetVersion(p.header.Version)
	return r
}

// replyItem is the estimated size of one response item, in bytes.
const replyItem = 64

// reply encodes r with its header. items is a hint for the buffer size.
func (p *Pending) reply(r kmsg.Response, items int) (bufs [][]byte, closing bool) {
	frame := kafka.Encode(p.header, r, replyItem*(items+1))
	if frame == nil {
		return nil, true
	}
	return [][]byte{frame}, false
}

// itemText returns the message for an item of a response in which several items can share one failure.
func (p *Pending) itemText(code event.Code, reason string) *string {
	return text(p.reasons.Take(code, reason))
}

// as asserts that the core's response has type B.
func as[B event.Body](p *Pending, reply event.Body) B {
	b, ok := reply.(B)
	if !ok {
		wrongKind(p, reply)
	}
	return b
}

func wrongKind(p *Pending, reply any) {
	invariant.Violated("A-2: unexpected response type %T for key %d on connection %d",
		reply, p.header.Key, p.RequestID.Conn)
}

// checkCount asserts that the core returned one result per item.
func (p *Pending) checkCount(n, want int) {
	if n != want {
		invariant.Violated("A-2: got %d results for %d items of key %d", n, want, p.header.Key)
	}
}

// indexItems fills coreIndexes for n items and returns the number that were not rejected.
func (p *Pending) indexItems(n int, rejected func(i int) bool) int {
	p.coreIndexes = make([]int32, n)
	next := int32(0)
	for i := range p.coreIndexes {
		if rejected(i) {
			p.coreIndexes[i] = -1
		} else {
			p.coreIndexes[i] = next
			next++
		}
	}
	return int(next)
}

// checkAcceptedCount asserts that the core returned one result per item that was not rejected here.
func (p *Pending) checkAcceptedCount(n int) {
	want := 0
	for _, index := range p.coreIndexes {
		if index >= 0 {
			want++
		}
	}
	p.checkCount(n, want)
}

// coreIndex returns the index of item i in the core's request, or -1 if it was rejected here.
func (p *Pending) coreIndex(i int) int { return int(p.coreIndexes[i]) }

// text converts s to a nullable string, with null for "". It truncates s to the protocol's limit, because error
// messages may quote client input.
func text(s string) *string {
	if s == "" {
		return nil
	}
	if len(s) > kafka.MaxString {
		s = strings.ToValidUTF8(s[:kafka.MaxString], "")
	}
	return &s
}

// nullable returns nil if null is set, and &s otherwise.
func nullable(s string, null bool) *string {
	if null {
		return nil
	}
	return &s
}

// value returns *s, or "" for null.
func value(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
