package api

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// senderID is a request's ID on the sending broker; requestID is its ID on the receiver.
var senderID = event.RequestID{Seq: 77}

func (d generator) voter() event.VoterID {
	return event.VoterID{Node: event.NodeID(d.IntN(9) - 1), Directory: d.id()}
}

func (d generator) member() event.Voter { return event.Voter{VoterID: d.voter(), Address: d.text()} }

// messageKinds names the requests of the Message API.
var messageKinds = []string{
	"RelayShare", "RelayTxn", "Introduce", "RegisterBroker", "BrokerHeartbeat", "PIDRequest", "CommitTier",
	"AlterPartition", "Forward",
}

// peerMessage returns a random request of one of messageKinds.
func (d generator) peerMessage(kind string) event.Body {
	switch kind {
	case "RelayShare":
		b := &event.RelayShare{}
		fillDistinct(reflect.ValueOf(b).Elem(), "", new(d.IntN(50)))
		b.Ops[0].Kind, b.Ops[1].Kind = event.ShareSave, event.ShareResume
		return b
	case "RelayTxn":
		b := &event.RelayTxn{}
		fillDistinct(reflect.ValueOf(b).Elem(), "", new(d.IntN(50)))
		b.Verify[0].Add, b.Markers[0].Commit, b.Markers[1].Bumped = false, false, false
		return b
	case "Introduce":
		return &event.Introduce{Self: d.member(), Cluster: d.id()}
	case "RegisterBroker":
		b := &event.RegisterBroker{
			Cluster: d.id(), Broker: event.NodeID(d.IntN(9)), Incarnation: d.id(), Rack: d.text(), Previous: 7,
		}
		for range d.IntN(3) {
			b.Endpoints = append(b.Endpoints, event.Endpoint{
				Name: d.text(), Host: d.text(), Port: uint16(d.IntN(1 << 16)), Security: int16(d.IntN(4)),
			})
			b.Features = append(b.Features, event.Feature{Name: d.text(), Min: 1, Max: int16(d.IntN(9))})
			b.Directories = append(b.Directories, d.id())
		}
		return b
	case "BrokerHeartbeat":
		return &event.BrokerHeartbeat{
			Broker: event.NodeID(d.IntN(9)), Epoch: d.Int64N(99), Offset: d.Int64N(99) - 1,
			WantShutdown: d.IntN(2) == 0,
		}
	case "PIDRequest":
		return &event.Forward{Broker: event.NodeID(d.IntN(9)), Request: &event.PIDRequest{}}
	case "CommitTier":
		b := &event.CommitTier{Broker: event.NodeID(d.IntN(9)), Purged: []event.UUID{d.id()}}
		b.Commits = append(b.Commits, event.TierCommit{
			TP: event.TP{Topic: d.id(), Partition: d.Int32N(9)}, LeaderEpoch: d.Int32N(9),
			State: event.TierState{
				Version: 1 + d.Int64N(9), Active: true, Start: 2, End: 3, LastEpoch: 4, Activated: 5,
				Manifest: event.ObjectRef{ID: event.ObjectID{Epoch: 6, Sequence: 7}, Size: 8, Checksum: d.Uint32()},
			},
		})
		return &event.Forward{Broker: b.Broker, Request: b}
	case "AlterPartition":
		b := d.proposals()
		return &event.Forward{Broker: b.Broker, Request: b}
	}
	return &event.Forward{Broker: event.NodeID(d.IntN(9)), Request: d.controllerRequest()}
}

// peerRequest returns a random request for an inter-broker API.
func (d generator) peerRequest(key kafka.Key) event.Body {
	if key == kafka.KeyMessage {
		return d.peerMessage(messageKinds[d.IntN(len(messageKinds))])
	}
	p := &event.Packet{Cluster: d.id(), From: d.voter(), To: d.voter()}
	switch epoch := int32(d.IntN(9)); key {
	case kafka.KeyVote:
		p.Message = event.Vote{
			ReplicaEpoch: epoch, LastOffsetEpoch: int32(d.IntN(9) - 1), LastOffset: d.Int64N(99),
			PreVote: d.IntN(2) == 0,
		}
	case kafka.KeyBeginQuorumEpoch:
		p.Message, p.LeaderAddress = event.BeginQuorumEpoch{LeaderEpoch: epoch}, "leader:9093"
	case kafka.KeyEndQuorumEpoch:
		p.Message = event.EndQuorumEpoch{LeaderEpoch: epoch, PreferredSuccessors: d.nodes()}
	case kafka.KeyFetch:
		p.Message = event.QuorumFetch{
			CurrentLeaderEpoch: epoch, FetchOffset: d.Int64N(99), LastFetchedEpoch: int32(d.IntN(9) - 1),
			HighWatermark: d.Int64N(99) - 1,
		}
	case kafka.KeyFetchSnapshot:
		p.Message = event.FetchSnapshot{
			CurrentLeaderEpoch: epoch, Snapshot: d.snapshot(), Position: d.Int64N(99), MaxBytes: int32(d.IntN(99)),
		}
	}
	return p
}

// replicaFetch returns a random follower fetch, which shares its API key with quorum fetches.
func (d generator) replicaFetch() event.Body {
	b := &event.ReplicaFetch{
		Node: event.NodeID(d.IntN(9)), BrokerEpoch: d.Int64N(99) - 1, From: uint8(d.IntN(256)), To: uint8(d.IntN(256)),
		Session: int32(1 + d.IntN(99)), Epoch: int32(d.IntN(99)),
		MaxWait: event.Time(d.IntN(500)) * event.Millisecond, MaxBytes: int32(d.IntN(1 << 20)),
	}
	for _, tp := range d.partitions() {
		s := event.ReplicaState{
			TP: tp, LeaderEpoch: int32(d.IntN(9)), Offset: d.Int64N(99), LastEpoch: int32(d.IntN(9) - 1),
			LogStart:      d.Int64N(99),
			HighWatermark: d.Int64N(99) - 1,
		}
		s.Flushed = s.Offset
		if d.IntN(2) == 0 {
			s.Flushed = d.Int64N(s.Offset + 1)
		}
		b.Partitions = append(b.Partitions, s)
		if d.IntN(4) == 0 {
			b.Ranges = append(b.Ranges, event.RangeChecksum{
				TP: tp, From: d.Int64N(50), To: 50 + d.Int64N(50), Checksum: d.Uint64(),
			})
		}
	}
	return b
}

// partitions returns distinct partitions of two topics.
func (d generator) partitions() (list []event.TP) {
	topics := []event.UUID{d.id(), d.id()}
	for p := range d.IntN(6) {
		list = append(list, event.TP{Topic: topics[d.IntN(2)], Partition: int32(p)})
	}
	return list
}

func (d generator) proposals() *event.AlterPartition {
	b := &event.AlterPartition{Broker: event.NodeID(d.IntN(9)), Epoch: d.Int64N(99)}
	for _, tp := range d.partitions() {
		p := event.ISRProposal{TP: tp, LeaderEpoch: int32(d.IntN(9)), PartitionEpoch: int32(d.IntN(9))}
		p.Intact = p.LeaderEpoch%3 == 0
		for _, n := range d.nodes() {
			p.ISR = append(p.ISR, event.ISRMember{Node: n, BrokerEpoch: d.Int64N(99) - 1})
		}
		b.Partitions = append(b.Partitions, p)
	}
	return b
}

// address returns a listener address, possibly empty.
func (d generator) address() string {
	return []string{"", "localhost:9192", "[::1]:1", "10.0.0.1:65535"}[d.IntN(4)]
}

func (d generator) snapshot() event.SnapshotID {
	if d.IntN(2) == 0 {
		return event.SnapshotID{}
	}
	return event.SnapshotID{End: 1 + d.Int64N(99), Epoch: int32(d.IntN(9))}
}

// controllerRequest returns a random request that a broker forwards.
func (d generator) controllerRequest() event.Body {
	names := []string{"orders", "users", "events"}[:1+d.IntN(3)]
	wait, only := int32(d.IntN(9000)), d.IntN(2) == 0
	switch d.IntN(12) {
	case 10:
		b := &event.ElectLeaders{TimeoutMs: wait, Unclean: only, Leader: event.NoNode}
		b.All = d.IntN(3) == 0
		if !b.All {
			if only && d.IntN(2) == 0 {
				b.Leader = event.NodeID(d.IntN(9))
			}
			for _, name := range names {
				b.Partitions = append(b.Partitions, event.PartitionNamed{Name: name, Partition: int32(d.IntN(9))},
					event.PartitionNamed{Name: name})
			}
		}
		return b
	case 11:
		b := &event.AlterPartitionReassignments{TimeoutMs: wait, KeepFactor: only}
		for _, name := range names {
			b.Partitions = append(b.Partitions, event.Reassignment{
				PartitionNamed: event.PartitionNamed{Name: name}, Replicas: d.nodes(),
			},
				event.Reassignment{PartitionNamed: event.PartitionNamed{Name: name, Partition: 1}, Cancel: true})
		}
		return b
	case 5:
		return &event.DescribeQuorum{}
	case 6:
		b := &event.UpdateFeatures{TimeoutMs: wait, ValidateOnly: only}
		for _, name := range names {
			b.Updates = append(b.Updates, event.FeatureUpdate{
				Name: name, Level: int16(d.IntN(30)), Mode: int8(1 + d.IntN(3)),
			})
		}
		return b
	case 7:
		return &event.UnregisterBroker{Broker: event.NodeID(d.IntN(9))}
	case 8:
		return &event.AddVoter{
			Cluster: d.text(), TimeoutMs: wait, Voter: event.Voter{VoterID: d.voter(), Address: d.address()},
		}
	case 9:
		return &event.RemoveVoter{Cluster: d.text(), Voter: d.voter()}
	case 0:
		return &event.AutoCreate{Names: names}
	case 1:
		b := &event.CreateTopics{TimeoutMs: wait, ValidateOnly: only}
		for _, name := range names {
			t := event.CreateTopic{Name: name, Partitions: int32(d.IntN(9) - 1), Replicas: int16(d.IntN(4) - 1)}
			for p := range d.IntN(3) {
				t.Assignment = append(t.Assignment, event.PartitionAssignment{Partition: int32(p), Replicas: d.nodes()})
				t.Configs = append(t.Configs, event.ConfigEntry{Key: d.text(), Value: "1"}, event.ConfigEntry{
					Key: d.text(), Null: true,
				})
			}
			b.Topics = append(b.Topics, t)
		}
		return b
	case 2:
		b := &event.DeleteTopics{TimeoutMs: wait, Topics: []event.MetadataTopic{{ID: d.id()}}}
		for _, name := range names {
			b.Topics = append(b.Topics, event.MetadataTopic{Name: name})
		}
		return b
	case 3:
		b := &event.CreatePartitions{TimeoutMs: wait, ValidateOnly: only}
		for _, name := range names {
			t := event.CreatePartitionsTopic{Name: name, Count: int32(d.IntN(99))}
			for range d.IntN(3) {
				t.Assignment = append(t.Assignment, d.nodes())
			}
			b.Topics = append(b.Topics, t)
		}
		return b
	}
	b := &event.AlterConfigs{Replace: d.IntN(2) == 0, ValidateOnly: only}
	for _, name := range names {
		r := event.ConfigAlteration{Type: event.ResourceTopic, Name: name}
		for range d.IntN(3) {
			op := event.ConfigOp{Key: d.text(), Value: "1"}
			if !b.Replace {
				op.Op = int8(d.IntN(4))
			}
			r.Ops = append(r.Ops, op, event.ConfigOp{Op: op.Op, Key: d.text(), Null: true})
		}
		b.Resources = append(b.Resources, r)
	}
	return b
}

// peerResponse returns a random response to an inter-broker request.
func (d generator) peerResponse(request event.Body) event.Body {
	switch b := request.(type) {
	case *event.RelayShare:
		r := &event.RelayShareReply{Results: make([]event.ShareResult, len(b.Ops))}
		for i := range r.Results {
			fillDistinct(reflect.ValueOf(&r.Results[i]).Elem(), "", new(d.IntN(50)))
			r.Results[i].Code = event.Code(d.IntN(99))
		}
		return r
	case *event.RelayTxn:
		r := &event.RelayTxnReply{}
		for range b.Queries {
			r.Statuses = append(r.Statuses, event.TxnStatus{ID: "x", Pending: true})
		}
		for range len(b.Verify) + len(b.Markers) {
			r.Results = append(r.Results, event.TxnResult{Code: event.Code(d.IntN(99)), CoordinatorEpoch: 7})
		}
		return r
	case *event.Introduce:
		r := &event.Introduced{Self: d.member(), Cluster: d.id()}
		for range d.IntN(4) {
			r.BootstrapVoters = append(r.BootstrapVoters, d.member())
		}
		return r
	case *event.RegisterBroker:
		return &event.RegisterBrokerReply{
			Code: d.code(), Reason: d.text(), Epoch: d.Int64N(99) - 1, Offset: d.Int64N(99),
		}
	case *event.BrokerHeartbeat:
		return &event.BrokerHeartbeatReply{Code: d.code(), Fenced: d.IntN(2) == 0, ShouldShutdown: d.IntN(2) == 0}
	case *event.Forward:
		r := &event.Forwarded{Offset: d.Int64N(99) - 1}
		if d.IntN(4) == 0 {
			r.Code = event.CodeNotController
		} else {
			r.Reply = d.controllerReply(b.Request)
		}
		return r
	case *event.ReplicaFetch:
		return d.replicaFetched(b)
	}
	p := request.(*event.Packet)
	r := &event.Packet{Cluster: d.id(), From: d.voter(), To: p.From, RequestID: p.RequestID, LeaderAddress: "h:1"}
	switch m := p.Message.(type) {
	case event.Vote:
		r.Message = event.VoteReply{
			ErrorCode: d.code(), ReplicaEpoch: m.ReplicaEpoch, PreVote: m.PreVote, VoteGranted: d.IntN(2) == 0,
			Leader: d.leader(),
		}
	case event.BeginQuorumEpoch:
		r.Message = event.QuorumEpochReply{ErrorCode: d.code(), RequestEpoch: m.LeaderEpoch, Leader: d.leader()}
	case event.EndQuorumEpoch:
		r.Message = event.QuorumEpochReply{ErrorCode: d.code(), RequestEpoch: m.LeaderEpoch, Leader: d.leader()}
	case event.QuorumFetch:
		a := event.QuorumFetchReply{
			ErrorCode: d.code(), RequestEpoch: m.CurrentLeaderEpoch, FetchOffset: m.FetchOffset,
			LastFetchedEpoch: m.LastFetchedEpoch,
			HighWatermark:    d.Int64N(99) - 1, Snapshot: d.snapshot(), Leader: d.leader(),
		}
		a.Diverging = d.IntN(2) == 0
		if a.Diverging {
			a.DivergingEpoch, a.DivergingEnd = int32(d.IntN(9)-1), d.Int64N(99)
		}
		for range d.IntN(4) {
			a.Records = append(a.Records, batch(1+d.IntN(3)))
		}
		r.Message = a
	case event.FetchSnapshot:
		r.Message = event.FetchSnapshotReply{
			ErrorCode: d.code(), RequestEpoch: m.CurrentLeaderEpoch, Snapshot: d.snapshot(), Size: d.Int64N(99),
			Position: d.Int64N(99),
			Bytes:    []byte(d.text()), Leader: d.leader(),
		}
	}
	return r
}

// replicaFetched returns a response for a random subset of b's partitions.
func (d generator) replicaFetched(b *event.ReplicaFetch) event.Body {
	r := &event.ReplicaFetched{BrokerEpoch: d.Int64N(99)}
	for i := range b.Partitions {
		if d.IntN(3) == 0 {
			continue
		}
		s := &b.Partitions[i]
		a := event.ReplicaResponse{
			TP: s.TP, Code: d.code(), LeaderEpoch: int32(d.IntN(9) - 1), Offset: s.Offset, LastEpoch: s.LastEpoch,
			LogStart:      d.Int64N(99),
			HighWatermark: d.Int64N(99) - 1,
		}
		a.Diverging = d.IntN(3) == 0
		if a.Diverging {
			a.DivergingEpoch, a.DivergingEnd = int32(d.IntN(9)-1), d.Int64N(99)
		}
		for range d.IntN(3) {
			a.Records = append(a.Records, batch(1+d.IntN(3)))
		}
		r.Partitions = append(r.Partitions, a)
	}
	return r
}

// controllerReply returns a random response to a forwarded request, using only fields that the wire format carries.
func (d generator) controllerReply(request event.Body) event.Body {
	switch b := request.(type) {
	case *event.CommitTier:
		return &event.CommitTierReply{Code: d.code()}
	case *event.PIDRequest:
		return &event.PIDBlock{First: d.Int64N(9000), Count: int32(d.IntN(1000))}
	case *event.AlterPartition:
		r := &event.AlterPartitionReply{Code: d.code()}
		for range b.Partitions {
			if r.Code == event.CodeNone {
				r.Codes = append(r.Codes, d.code())
			}
		}
		return r
	case *event.AutoCreate:
		r := &event.AutoCreated{}
		for range b.Names {
			r.Codes = append(r.Codes, d.code())
		}
		return r
	case *event.CreateTopics:
		r := &event.CreateTopicsReply{}
		for i := range b.Topics {
			t := event.CreateTopicReply{Code: d.code(), Reason: d.text(), Name: b.Topics[i].Name}
			if t.Code == event.CodeNone {
				t.ID, t.Partitions, t.Replicas = d.id(), int32(d.IntN(9)), int16(d.IntN(4))
				t.Configs = []event.Config{
					{Key: d.text(), Value: d.text(), Source: event.SourceTopic, ReadOnly: d.IntN(2) == 0},
					{Key: d.text(), Type: event.ConfigTypePassword},
				}
			}
			r.Topics = append(r.Topics, t)
		}
		return r
	case *event.DeleteTopics:
		r := &event.DeleteTopicsReply{}
		for i := range b.Topics {
			t := event.DeleteTopicReply{Code: d.code(), Reason: d.text(), Name: b.Topics[i].Name, ID: b.Topics[i].ID}
			if t.Name != "" {
				t.ID = d.id()
			}
			r.Topics = append(r.Topics, t)
		}
		return r
	}
	return d.reply(request)
}

// equivalent is like reflect.DeepEqual, but equates nil and empty slices and ignores how records are split.
func equivalent(a, b reflect.Value) bool {
	if a.Kind() != b.Kind() || a.Kind() != reflect.Invalid && a.Type() != b.Type() {
		return false
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		return a.IsNil() == b.IsNil() && (a.IsNil() || equivalent(a.Elem(), b.Elem()))
	case reflect.Struct:
		for i := range a.NumField() {
			if !equivalent(a.Field(i), b.Field(i)) {
				return false
			}
		}
		return true
	case reflect.Slice:
		if pieces, ok := a.Interface().([][]byte); ok {
			return bytes.Equal(bytes.Join(pieces, nil), bytes.Join(b.Interface().([][]byte), nil))
		}
		if a.Len() != b.Len() {
			return false
		}
		for i := range a.Len() {
			if !equivalent(a.Index(i), b.Index(i)) {
				return false
			}
		}
		return true
	}
	return a.Kind() == reflect.Invalid || reflect.DeepEqual(a.Interface(), b.Interface())
}

// withRequestID returns body with its request ID, if it has one, set to t.
func withRequestID(body event.Body, t event.RequestID) event.Body {
	if p, ok := body.(*event.Packet); ok {
		other := *p
		other.RequestID = t
		return &other
	}
	return body
}

func mustBeEquivalent(t failer, what string, got, want event.Body) {
	t.Helper()
	if !equivalent(reflect.ValueOf(got), reflect.ValueOf(want)) {
		t.Fatalf("%s:\ngot  %s\nwant %s", what, formatBody(got), formatBody(want))
	}
}

func formatBody(body event.Body) string {
	if f, ok := body.(*event.Forward); ok {
		return fmt.Sprintf("%d forwards %T %+v", f.Broker, f.Request, f.Request)
	}
	if f, ok := body.(*event.Forwarded); ok {
		return fmt.Sprintf("code %d, offset %d, %T %+v", f.Code, f.Offset, f.Reply, f.Reply)
	}
	return fmt.Sprintf("%+v", body)
}

// peerCase is one type of inter-broker request and its API.
type peerCase struct {
	kafka.API
	draw func(d generator) event.Body
}

// eachPeerCase calls f for each inter-broker request type.
func eachPeerCase(f func(w peerCase)) {
	for _, row := range kafka.BrokerAPIs() {
		if row.Key == kafka.KeyMessage {
			for _, kind := range messageKinds {
				row.Name = kind
				f(peerCase{row, func(d generator) event.Body { return d.peerMessage(kind) }})
			}
		} else if row.Key != kafka.KeyAPIVersions {
			f(peerCase{row, func(d generator) event.Body { return d.peerRequest(row.Key) }})
		}
		if row.Key == kafka.KeyFetch {
			row.Name = "Fetch of replicas"
			f(peerCase{row, generator.replicaFetch})
		}
	}
}

// requests and responses survive encoding and decoding unchanged.
func TestPeerRoundTrip(t *testing.T) {
	a := NewForBrokers()
	eachPeerCase(func(row peerCase) {
		rapid.Check(t, func(t *rapid.T) {
			d := newGenerator(rapid.Uint64().Draw(t, "seed"))
			body := row.draw(d)
			q := NewPeerRequest(senderID, body)
			frame := q.Frame(correlation)
			out := a.Decode(requestID, frame[4:])
			if out.Body == nil || out.Pending.Key() != row.Key {
				t.Fatalf("%s: %s decoded to %+v", row.Name, formatBody(body), out)
			}
			mustBeEquivalent(t, row.Name+" request", out.Body, withRequestID(body, requestID))
			result := d.peerResponse(out.Body)
			bufs, closing := a.Encode(out.Pending, result)
			if closing {
				t.Fatalf("%s: Encode closed the connection", row.Name)
			}
			got, err := q.Response(bytes.Join(bufs, nil)[4:])
			if err != nil {
				t.Fatalf("%s: %s cannot be read: %v", row.Name, formatBody(result), err)
			}
			mustBeEquivalent(t, row.Name+" response", got, withRequestID(result, senderID))
		})
	})
}

// Each listener closes connections that use the other listener's APIs.
func TestListenersAreIsolated(t *testing.T) {
	clients, brokers := New(Config{}), NewForBrokers()
	eachPeerCase(func(row peerCase) {
		frame := NewPeerRequest(senderID, row.draw(newGenerator(1))).Frame(correlation)[4:]
		if out := clients.Decode(requestID, frame); row.Key != kafka.KeyFetch && !out.Close {
			t.Errorf("%s is served to clients", row.Name)
		} else if b, consumer := out.Body.(*event.Fetch); row.Key == kafka.KeyFetch &&
			(!consumer || b.ReplicaID != -1) {
			t.Errorf("%s on the client listener: got %+v, want a consumer fetch", row.Name, out.Body)
		}
	})
	eachVersion(func(row kafka.API, v int16) {
		if out := brokers.Decode(requestID, frameOf(example(row.Key, v))); row.Key != kafka.KeyAPIVersions &&
			!out.Close {
			t.Errorf("%s v%d is served to brokers: %+v", row.Name, v, out)
		}
	})
}

// Truncated responses and truncated or corrupt batches are rejected.
func TestQuorumFetch_ValidatesResponses(t *testing.T) {
	a := NewForBrokers()
	fetch := NewPeerRequest(senderID, newGenerator(1).peerRequest(kafka.KeyFetch))
	out := a.Decode(requestID, fetch.Frame(correlation)[4:])
	result := func(records []byte) []byte {
		m := event.QuorumFetchReply{Records: [][]byte{records}}
		bufs, _ := a.Encode(out.Pending, &event.Packet{Message: m})
		return bytes.Join(bufs, nil)[4:]
	}
	valid := batch(2)
	corrupt := bytes.Clone(valid)
	corrupt[len(corrupt)-1] ^= 1
	if _, err := fetch.Response(result(valid)); err != nil {
		t.Fatalf("a valid batch was rejected: %v", err)
	}
	for name, frame := range map[string][]byte{
		"truncated batch": result(valid[:len(valid)-1]), "corrupt batch": result(corrupt),
		"truncated response": result(valid)[:30], "nothing": nil,
	} {
		if body, err := fetch.Response(frame); err == nil {
			t.Errorf("%s: got %+v, want an error", name, body)
		}
	}
}

// A truncated or corrupt batch in any partition is rejected. Divergence with no common epoch is preserved.
func TestReplicaFetch_ValidatesResponses(t *testing.T) {
	a, tp := NewForBrokers(), event.TP{Topic: event.UUID{7}, Partition: 3}
	q := NewPeerRequest(senderID, &event.ReplicaFetch{
		Session: 1, Partitions: []event.ReplicaState{{TP: tp}, {TP: event.TP{Topic: event.UUID{8}}}},
	})
	out := a.Decode(requestID, q.Frame(correlation)[4:])
	result := func(records []byte) []byte {
		r := &event.ReplicaFetched{Partitions: []event.ReplicaResponse{
			{TP: tp, Diverging: true, DivergingEpoch: -1}, {
				TP: event.TP{Topic: event.UUID{8}}, Records: [][]byte{batch(1), records},
			},
		}}
		bufs, _ := a.Encode(out.Pending, r)
		return bytes.Join(bufs, nil)[4:]
	}
	valid := batch(2)
	corrupt := bytes.Clone(valid)
	corrupt[len(corrupt)-1] ^= 1
	body, err := q.Response(result(valid))
	if err != nil {
		t.Fatalf("a valid batch was rejected: %v", err)
	}
	if first := body.(*event.ReplicaFetched).Partitions[0]; !first.Diverging || first.DivergingEpoch != -1 ||
		first.DivergingEnd != 0 {
		t.Errorf("%+v", first)
	}
	for name, frame := range map[string][]byte{"truncated batch": result(valid[:len(valid)-1]),
		"corrupt batch": result(corrupt)} {
		if body, err := q.Response(frame); err == nil {
			t.Errorf("%s: got %+v, want an error", name, body)
		}
	}
}
