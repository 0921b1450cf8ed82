package authztest

import (
	"hash/crc32"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// The resources of the trials.
const (
	Name   = "shared" // a topic, a group and a transactional ID
	Hidden = "hidden" // a topic and a group that no trial may access
)

// Fixture holds the ID of each topic.
type Fixture map[string][16]byte

// Prepare creates the topics and groups through a client that may do everything.
func Prepare(t testing.TB, cl *kgo.Client) Fixture {
	f, adm := Fixture{}, kadm.NewClient(cl)
	for _, name := range []string{Name, Hidden} {
		created, err := adm.CreateTopic(t.Context(), 1, 1, nil, name)
		if err == nil {
			err = cl.ProduceSync(t.Context(), &kgo.Record{Topic: name}).FirstErr()
		}
		if err == nil {
			err = adm.CommitAllOffsets(t.Context(), name, kadm.Offsets{name: {0: {Topic: name, LeaderEpoch: -1}}})
		}
		if err != nil {
			t.Fatal(err)
		}
		f[name] = created.ID
	}
	return f
}

// Request builds the request of a trial. It may be invalid in ways that a broker checks after authorization.
func (f Fixture) Request(t Trial) kmsg.Request {
	req, topics := t.Key.Request(), []string{Name}
	if t.Mixed {
		topics = []string{Hidden, Name}
	}
	f.fill(reflect.ValueOf(req).Elem(), "", topics)
	req.SetVersion(t.Version)
	switch req := req.(type) {
	case *kmsg.DescribeQuorumRequest:
		req.Topics[0].Topic = "__cluster_metadata"
	case *kmsg.ApiVersionsRequest:
		req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
	case *kmsg.MetadataRequest:
		for i := 0; t.Version < 12 && i < len(topics); i++ {
			req.Topics[i].TopicID = [16]byte{}
		}
	case *kmsg.StreamsGroupHeartbeatRequest:
		none := []kmsg.TaskIDs{}
		*req = kmsg.StreamsGroupHeartbeatRequest{
			Version: t.Version, Group: Name, MemberID: "m", ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			// The topology is invalid, so that the group keeps its type for the other trials.
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
				Epoch:         -1,
				Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SourceTopics: topics}},
			},
		}
	case *kmsg.DeleteTopicsRequest:
		for i := range req.Topics {
			req.Topics[i].Topic = nil
		}
	}
	return req
}

// fill sets the fields that select resources. A list of topics gets all of topics, and most other lists one element.
func (f Fixture) fill(v reflect.Value, field string, topics []string) {
	if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
		d.Default()
	}
	value := f.valueOf(field, topics[0])
	switch {
	case slices.Contains([]string{"UnknownTags", "ForgottenTopics", "Configs", "ReplicaAssignment"}, field):
	case field == "AcknowledgementBatches" || field == "ForgottenTopicsData":
	case field == "Records":
		v.SetBytes(transactionalBatch())
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			f.fill(v.Field(i), v.Type().Field(i).Name, topics)
		}
	case v.Kind() == reflect.Slice && (strings.Contains(field, "Topic") || field == "Resources"):
		v.Set(reflect.MakeSlice(v.Type(), len(topics), len(topics)))
		for i := range topics {
			f.fill(v.Index(i), "Topic", topics[i:i+1])
		}
	case v.Kind() == reflect.Slice && (value != nil || v.Type().Elem().Kind() != reflect.String):
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		f.fill(v.Index(0), field, topics)
	case value == nil:
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem(), field, topics)
	default:
		v.Set(reflect.ValueOf(value).Convert(v.Type()))
	}
}

func (f Fixture) valueOf(field, topic string) any {
	switch field {
	case "Topic", "ResourceName":
		return topic
	case "TopicID":
		return f[topic]
	case "Group", "Groups", "GroupID", "GroupIDs",
		"CoordinatorKey", "CoordinatorKeys", "TransactionID", "TransactionalID", "TransactionalIDs":
		return Name
	case "MemberID", "ProtocolType", "Protocol":
		return "any"
	case "Principal":
		return "User:unused"
	case "ResourceType": // a topic, for both configs and ACLs
		return 2
	case "ResourcePatternType", "Operation", "PermissionType":
		return 3
	case "Acks":
		return -1
	case "BrokerID", "VoterID":
		return 99
	case "TimeoutMillis", "PartitionMaxBytes":
		return 10_000
	case "IncludeAuthorizedOperations", "IncludeTopicAuthorizedOperations", "IncludeClusterAuthorizedOperations":
		return true
	}
	return nil
}

func transactionalBatch() []byte {
	const transactional, lengthEnd, crcEnd = 0x10, 12, 21
	b := kmsg.RecordBatch{
		Magic: 2, Attributes: transactional, ProducerID: 99, NumRecords: 1, Records: []byte{12, 0, 0, 0, 1, 1, 0},
	}
	raw := b.AppendTo(nil)
	b.Length, b.CRC = int32(len(raw)-lengthEnd), int32(crc32.Checksum(raw[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

// Outcome is the part of a response that authorization determines. Its keys are the paths of fields.
type Outcome struct {
	Denials    map[string]event.Code
	Operations map[string]int32
}

// OutcomeOf extracts the authorization errors and the authorized operations.
func OutcomeOf(resp kmsg.Response) Outcome {
	o := Outcome{map[string]event.Code{}, map[string]int32{}}
	o.collect(reflect.ValueOf(resp).Elem(), "")
	return o
}

func (o Outcome) collect(v reflect.Value, path string) {
	switch {
	case v.Kind() == reflect.Struct:
		for _, field := range []string{"Topic", "ResourceName"} {
			if name := reflect.Indirect(v.FieldByName(field)); name.IsValid() && name.String() != "" {
				path += "[" + name.String() + "]"
			}
		}
		for i := range v.NumField() {
			o.collect(v.Field(i), path+"."+v.Type().Field(i).Name)
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			o.collect(v.Index(i), path)
		}
	case strings.HasSuffix(path, "AuthorizedOperations") && v.Int() != math.MinInt32:
		o.Operations[path] = int32(v.Int())
	case strings.HasSuffix(path, ".ErrorCode"):
		if code := event.Code(v.Int()); slices.Contains(slices.Collect(maps.Values(denialCodes)), code) {
			o.Denials[path] = code
		}
	}
}

// Check reports an error unless o has the denial that the trial expects, and no other.
func (trial Trial) Check(t testing.TB, o Outcome) {
	ok := (len(o.Denials) == 0) == (trial.Want == event.CodeNone)
	for path, code := range o.Denials {
		ok = ok && code == trial.Want && (!trial.Mixed || !strings.Contains(path, Name))
	}
	if !ok {
		t.Errorf("%s, version %d: got denials %v, want code %d", trial.Name, trial.Version, o.Denials, trial.Want)
	}
}
