package api

import (
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// isPeerMessage reports whether the type of body is a request of the Message API.
func isPeerMessage(body event.Body) bool {
	switch m := body.(type) {
	case *event.Introduce, *event.RegisterBroker, *event.BrokerHeartbeat, *event.RelayTxn, *event.RelayShare:
		return true
	case *event.Forward:
		return forwardable(m.Request)
	}
	return false
}

// forwardable reports whether a Forward may hold request. A router passes AlterReplicaLogDirs on if a replica may move.
func forwardable(request event.Body) bool {
	r, ok := request.(event.Request)
	return ok && isType[event.WireMessage](r) &&
		(r.Descriptor().Route == event.RouteController || isType[*event.AlterReplicaLogDirs](r))
}

// Kafka's requests name a topic or a directory once for many partitions, but a Forward repeats it for each. These
// constants limit the added bytes: for each byte of the client's request, and in total.
const (
	repeatedPerByte = 128
	maxRepeated     = 32 << 20
)

// MaxForwardGrowth is the most bytes that a Forward adds to a client's request: the repeated names, and the numbers
// and sizes of each element's fields.
const MaxForwardGrowth = maxRepeated + 32*kafka.MaxElements

// growsTooMuch reports whether a request that a client has sent in size bytes exceeds those limits.
func growsTooMuch(request event.Body, size int) bool {
	_, total := measureStrings(request)
	return total-size > min(repeatedPerByte*size, maxRepeated)
}

// validMessage reports whether a request has the properties that the core relies on without checking them.
func validMessage(request event.Body) bool {
	switch m := request.(type) {
	case *event.Forward:
		return validForward(m)
	case *event.RegisterBroker:
		return stringsFit(m) && (m.Layout == nil || validLayout(m.Layout))
	case *event.RelayShare:
		return stringsFit(m) && !slices.ContainsFunc(m.Ops, invalidShareOp)
	}
	return stringsFit(request)
}

// validForward must accept all that the client APIs decode. Otherwise a client could close a connection of brokers.
func validForward(f *event.Forward) bool {
	switch r := f.Request.(type) {
	case *event.PIDRequest, *event.EvictTopics, *event.ReportMirror:
		return f.Client == nil
	case *event.AlterPartition:
		return f.Client == nil && r.Broker == f.Broker
	case *event.CommitTier:
		invalid := func(c event.TierCommit) bool { return !c.State.Valid() }
		return f.Client == nil && r.Broker == f.Broker && !slices.ContainsFunc(r.Commits, invalid)
	case *event.AlterCredentials: // The controller limits the size of each field.
		byUser := func(a, b event.CredentialChange) int { return strings.Compare(a.User, b.User) }
		return slices.IsSortedFunc(r.Changes, byUser)
	case *event.AddVoter:
		return len(r.Voter.Address) <= kafka.MaxString+len("[]:65535")
	case *event.AlterConfigs:
		if r.Replace && slices.ContainsFunc(r.Resources, isIncremental) {
			return false
		}
	}
	return stringsFit(f.Request)
}

func isIncremental(c event.ConfigAlteration) bool {
	return slices.ContainsFunc(c.Ops, func(op event.ConfigOp) bool { return op.Op != event.ConfigSet })
}

// validLayout reports whether a metadata record can hold the numbers of l.
func validLayout(l *event.Layout) bool {
	for _, d := range l.Dirs {
		if slices.ContainsFunc(d.Shards, func(shard int) bool { return shard < 0 || shard > math.MaxUint8 }) {
			return false
		}
	}
	return l.Hashed >= 0 && l.Hashed <= math.MaxUint16
}

func invalidShareOp(op event.ShareOp) bool {
	if op.Kind != event.ShareAppend {
		return op.Kind < 0 || op.Kind > event.ShareResume
	}
	b, rest, err := record.Parse(op.Batch)
	return err != nil || len(rest) > 0 || record.Verify(b) != nil || b.Attributes() != 0 || b.ProducerID() >= 0 ||
		b.Count() != b.LastOffsetDelta()+1
}

// stringsFit reports whether Kafka's responses and records can hold every string in body.
func stringsFit(body event.Body) bool {
	longest, _ := measureStrings(body)
	return longest <= kafka.MaxString
}

func measureStrings(body event.Body) (longest, total int) {
	walk(reflect.ValueOf(body), func(v reflect.Value) {
		if v.Kind() == reflect.String {
			longest = max(longest, v.Len())
			total += v.Len()
		}
	})
	return longest, total
}

// walk calls visit for v and for the values within it, apart from the elements of arrays and byte slices.
func walk(v reflect.Value, visit func(reflect.Value)) {
	visit(v)
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		walk(v.Elem(), visit)
	case reflect.Struct:
		for i := range v.NumField() {
			walk(v.Field(i), visit)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		for i := range v.Len() {
			walk(v.Index(i), visit)
		}
	}
}

// answers reports whether reply has the type and the items of a response to request.
func answers(request, reply event.Body) bool {
	switch q := request.(type) {
	case *event.Introduce:
		return isType[*event.Introduced](reply)
	case *event.RegisterBroker:
		return isType[*event.RegisterBrokerReply](reply)
	case *event.BrokerHeartbeat:
		return isType[*event.BrokerHeartbeatReply](reply)
	case *event.RelayTxn:
		r, ok := reply.(*event.RelayTxnReply)
		return ok && len(r.Results) == len(q.Verify)+len(q.Markers) && len(r.Statuses) == len(q.Queries)
	case *event.RelayShare:
		r, ok := reply.(*event.RelayShareReply)
		return ok && len(r.Results) == len(q.Ops)
	case *event.Forward:
		r, ok := reply.(*event.Forwarded)
		return ok && (r.Code == event.CodeNotController && r.Reply == nil ||
			r.Code == event.CodeNone && answers(q.Request, r.Reply))
	case *event.PIDRequest:
		return isType[*event.PIDBlock](reply)
	case *event.CommitTier:
		return isType[*event.CommitTierReply](reply)
	case *event.AlterPartition:
		r, ok := reply.(*event.AlterPartitionReply)
		return ok && (r.Code != event.CodeNone && len(r.Codes) == 0 || len(r.Codes) == len(q.Partitions))
	case *event.ElectLeaders:
		r, ok := reply.(*event.ElectLeadersReply)
		same := func(a event.PartitionNamed, b event.PartitionResult) bool { return a == b.PartitionNamed }
		return ok && (q.All || slices.EqualFunc(q.Partitions, r.Partitions, same))
	case event.Rejectable:
		want := q.ErrorReply(event.Failure{})
		return reflect.TypeOf(reply) == reflect.TypeOf(want) && sameItems(want, reply)
	}
	return false
}

// sameItems reports whether got has the items of want, an error response of the same type. A type needs a case only if
// its items repeat names from the request.
func sameItems(want, got event.Body) bool {
	switch w := want.(type) {
	case *event.CreateTopicsReply:
		return slices.EqualFunc(w.Topics, got.(*event.CreateTopicsReply).Topics,
			func(a, b event.CreateTopicReply) bool { return a.Name == b.Name })
	case *event.DeleteTopicsReply:
		return slices.EqualFunc(w.Topics, got.(*event.DeleteTopicsReply).Topics, sameDeletedTopic)
	case *event.CreatePartitionsReply:
		return slices.EqualFunc(w.Topics, got.(*event.CreatePartitionsReply).Topics,
			func(a, b event.CreatePartitionsResult) bool { return a.Name == b.Name })
	case *event.AlterConfigsReply:
		return slices.EqualFunc(w.Resources, got.(*event.AlterConfigsReply).Resources,
			func(a, b event.ConfigAlterationReply) bool { return a.Type == b.Type && a.Name == b.Name })
	case *event.AlterPartitionReassignmentsReply:
		return slices.EqualFunc(w.Partitions, got.(*event.AlterPartitionReassignmentsReply).Partitions,
			func(a, b event.PartitionResult) bool { return a.PartitionNamed == b.PartitionNamed })
	case *event.AlterCredentialsReply:
		return slices.EqualFunc(w.Users, got.(*event.AlterCredentialsReply).Users,
			func(a, b event.UserResult) bool { return a.User == b.User })
	case *event.AutoCreated:
		return len(w.Codes) == len(got.(*event.AutoCreated).Codes)
	case event.Response:
		var a, b codeCount
		w.CountCodes(&a)
		got.(event.Response).CountCodes(&b)
		return a == b
	}
	return false
}

// sameDeletedTopic compares only what the request has named, because the controller fills in the rest.
func sameDeletedTopic(want, got event.DeleteTopicReply) bool {
	if want.ID.IsZero() {
		return want.Name == got.Name
	}
	return want.ID == got.ID
}

// codeCount counts the items of a response, each of which has an error code.
type codeCount int

// Count implements event.CodeCounter.
func (n *codeCount) Count(event.Code) { *n++ }
