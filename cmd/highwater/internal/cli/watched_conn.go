package cli

import (
	"bytes"
	"encoding/binary"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

const (
	sizeBytes = 4  // of the length that precedes a frame
	keyBytes  = 12 // of a request, up to its correlation ID
	// maxWatchedBytes limits the frames that are examined. A larger one mostly holds records.
	maxWatchedBytes = 256 << 10
	// maxWatchedRequests limits the requests that are remembered, because some get no response.
	maxWatchedRequests = 128
)

// watchedConn is a connection to a broker that looks for denials in the responses. Each Write must be a whole request,
// as with franz-go.
type watchedConn struct {
	net.Conn
	denials *denials

	mu       sync.Mutex
	requests map[int32][]byte // by correlation ID; only keyBytes of a large one

	// Only Read uses these.
	frame []byte // the part of a response that has arrived
	skip  int    // the bytes of a large response that are still to come
}

func (c *watchedConn) Write(p []byte) (int, error) {
	if len(p) >= keyBytes {
		kept := p
		if key := kmsg.Key(binary.BigEndian.Uint16(p[sizeBytes:])); key == kmsg.Produce || len(p) > maxWatchedBytes {
			kept = p[:keyBytes]
		}
		id := int32(binary.BigEndian.Uint32(p[keyBytes-4:]))
		c.mu.Lock()
		c.requests[id] = bytes.Clone(kept)
		delete(c.requests, id-maxWatchedRequests)
		c.mu.Unlock()
	}
	return c.Conn.Write(p)
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for rest := p[:n]; len(rest) > 0; {
		rest = rest[c.consume(rest):]
	}
	return n, err
}

// consume takes the next bytes of the current response from p, and returns their number.
func (c *watchedConn) consume(p []byte) int {
	if c.skip > 0 {
		n := min(c.skip, len(p))
		c.skip -= n
		return n
	}
	n := min(c.frameBytes()-len(c.frame), len(p))
	c.frame = append(c.frame, p[:n]...)
	switch size := c.frameBytes(); {
	case size > maxWatchedBytes:
		c.skip = size - len(c.frame)
		c.frame = c.frame[:0]
	case size == len(c.frame):
		c.examine(c.frame[sizeBytes:])
		c.frame = c.frame[:0]
	}
	return n
}

// frameBytes returns the size of the current response, as far as it is known.
func (c *watchedConn) frameBytes() int {
	if len(c.frame) < sizeBytes {
		return sizeBytes
	}
	return sizeBytes + int(binary.BigEndian.Uint32(c.frame))
}

// deniable lists the types of resource that have an error code for a denial.
var deniable = []event.ACLResource{event.ACLTopic, event.ACLGroup, event.ACLCluster, event.ACLTransactionalID}

// examine notes the denials in a response. It ignores whatever it cannot decode, which the client will report.
func (c *watchedConn) examine(frame []byte) {
	response := kbin.Reader{Src: frame}
	id := response.Int32()
	c.mu.Lock()
	sent := c.requests[id]
	delete(c.requests, id)
	c.mu.Unlock()
	hasCode := func(kind event.ACLResource) bool { return bytes.Contains(frame, []byte{0, byte(acl.DenialCode(kind))}) }
	if sent == nil || !slices.ContainsFunc(deniable, hasCode) {
		return
	}

	request := kbin.Reader{Src: sent[sizeBytes:]}
	req := kmsg.RequestForKey(request.Int16())
	if req == nil {
		return
	}
	req.SetVersion(request.Int16())
	request.Int32()          // the correlation ID
	request.NullableString() // the client ID
	if req.IsFlexible() {
		kmsg.SkipTags(&request)
		kmsg.SkipTags(&response)
	}
	_ = req.ReadFrom(request.Src) // if it was cut short, some names are missing
	if resp := req.ResponseKind(); resp.ReadFrom(response.Src) == nil {
		var outer scope
		c.search(req, reflect.ValueOf(resp).Elem(), outer.enter(reflect.ValueOf(req).Elem()))
	}
}

// scope holds the resources and the message that apply to a part of a response.
type scope struct {
	topic, group, transactionalID, message string
	topicID                                [16]byte
}

// enter returns s with the names in the fields of a struct of package kmsg, which uses them in all messages alike.
func (s scope) enter(v reflect.Value) scope {
	for field, value := range v.Fields() {
		value = reflect.Indirect(value)
		switch {
		case field.Name == "TopicID":
			s.topicID, _ = reflect.TypeAssert[[16]byte](value) // zero for any other type
		case value.Kind() != reflect.String || value.Len() == 0:
		case field.Name == "Topic":
			s.topic = value.String()
		case field.Name == "Group", field.Name == "GroupID":
			s.group = value.String()
		case field.Name == "TransactionalID":
			s.transactionalID = value.String()
		case field.Name == "Key", field.Name == "CoordinatorKey":
			s.group, s.transactionalID = value.String(), value.String()
		case field.Name == "ErrorMessage":
			s.message = value.String()
		}
	}
	return s
}

// search notes the denials in a struct of the response to req, and in the lists that it contains.
func (c *watchedConn) search(req kmsg.Request, v reflect.Value, outer scope) {
	s := outer.enter(v)
	for field, value := range v.Fields() {
		if value.Kind() == reflect.Slice && field.Type.Elem().Kind() == reflect.Struct {
			for i := range value.Len() {
				c.search(req, value.Index(i), s)
			}
		}
		for _, kind := range deniable {
			if field.Name != "ErrorCode" || value.Int() != int64(acl.DenialCode(kind)) {
				continue
			}
			if d := s.denial(req, kind); d != (denial{}) {
				c.denials.add(d)
			}
		}
	}
}

// denial describes why req was denied on a resource of the given type, or returns the zero denial if that is unknown.
func (s *scope) denial(req kmsg.Request, kind event.ACLResource) denial {
	key := kmsg.Key(req.Key())
	op := neededOperations[key][kind]
	if op == 0 {
		return denial{message: s.message}
	}
	d := denial{Denial: acl.Denial{Operation: op, Resource: kind}}
	switch kind {
	case event.ACLTopic:
		d.Name, d.topicID = s.topic, s.topicID
		if m, ok := req.(*kmsg.MetadataRequest); ok && m.AllowAutoTopicCreation {
			d.Operation = event.ACLCreate
		}
	case event.ACLGroup:
		d.Name = s.group
		if op == event.ACLRead && strings.HasPrefix(s.group, metadata.MirrorGroupPrefix) {
			return denial{} // no ACL lets a client change a mirror's group
		}
	case event.ACLTransactionalID:
		d.Name = s.transactionalID
	default:
		if key == kmsg.InitProducerID { // WRITE on any topic is enough, and the client will need that anyway
			d.Resource = event.ACLTopic
		}
	}
	return d
}

type operations map[event.ACLResource]event.ACLOperation

// neededOperations has the rules of core/acl for FindCoordinator, and for the requests of commands whose responses
// lack a message.
var neededOperations = map[kmsg.Key]operations{
	kmsg.Metadata:                {event.ACLTopic: event.ACLDescribe},
	kmsg.DescribeTopicPartitions: {event.ACLTopic: event.ACLDescribe},
	kmsg.ListOffsets:             {event.ACLTopic: event.ACLDescribe},
	kmsg.OffsetForLeaderEpoch:    {event.ACLTopic: event.ACLDescribe},
	kmsg.Fetch:                   {event.ACLTopic: event.ACLRead},
	kmsg.DeleteRecords:           {event.ACLTopic: event.ACLDelete},
	kmsg.FindCoordinator:         {event.ACLGroup: event.ACLDescribe, event.ACLTransactionalID: event.ACLDescribe},
	kmsg.JoinGroup:               {event.ACLGroup: event.ACLRead},
	kmsg.SyncGroup:               {event.ACLGroup: event.ACLRead},
	kmsg.Heartbeat:               {event.ACLGroup: event.ACLRead},
	kmsg.DescribeGroups:          {event.ACLGroup: event.ACLDescribe},
	kmsg.DeleteGroups:            {event.ACLGroup: event.ACLDelete},
	kmsg.OffsetFetch:             {event.ACLGroup: event.ACLDescribe, event.ACLTopic: event.ACLDescribe},
	kmsg.OffsetCommit:            {event.ACLGroup: event.ACLRead, event.ACLTopic: event.ACLRead},
	kmsg.OffsetDelete:            {event.ACLGroup: event.ACLDelete, event.ACLTopic: event.ACLRead},
	kmsg.InitProducerID:          {event.ACLTransactionalID: event.ACLWrite, event.ACLCluster: event.ACLWrite},
	kmsg.AddPartitionsToTxn:      {event.ACLTransactionalID: event.ACLWrite, event.ACLTopic: event.ACLWrite},
	kmsg.AddOffsetsToTxn:         {event.ACLTransactionalID: event.ACLWrite, event.ACLGroup: event.ACLRead},
	kmsg.EndTxn:                  {event.ACLTransactionalID: event.ACLWrite},
	kmsg.DescribeTransactions:    {event.ACLTransactionalID: event.ACLDescribe},
	kmsg.WriteTxnMarkers:         {event.ACLCluster: event.ACLAlter},
	kmsg.DescribeLogDirs:         {event.ACLCluster: event.ACLDescribe},
	kmsg.ListConfigResources:     {event.ACLCluster: event.ACLDescribeConfigs},
	kmsg.TxnOffsetCommit: {
		event.ACLTransactionalID: event.ACLWrite, event.ACLGroup: event.ACLRead, event.ACLTopic: event.ACLRead,
	},
}
