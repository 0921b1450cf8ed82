package api

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/net/kafka"
)

// Each target decodes arbitrary request bodies of one API, in every supported version, and checks that a client can
// parse the response.

func FuzzProduce(f *testing.F)                 { fuzzAPI(f, kafka.KeyProduce) }
func FuzzFetch(f *testing.F)                   { fuzzAPI(f, kafka.KeyFetch) }
func FuzzListOffsets(f *testing.F)             { fuzzAPI(f, kafka.KeyListOffsets) }
func FuzzMetadata(f *testing.F)                { fuzzAPI(f, kafka.KeyMetadata) }
func FuzzOffsetCommit(f *testing.F)            { fuzzAPI(f, kafka.KeyOffsetCommit) }
func FuzzOffsetFetch(f *testing.F)             { fuzzAPI(f, kafka.KeyOffsetFetch) }
func FuzzJoinGroup(f *testing.F)               { fuzzAPI(f, kafka.KeyJoinGroup) }
func FuzzHeartbeat(f *testing.F)               { fuzzAPI(f, kafka.KeyHeartbeat) }
func FuzzLeaveGroup(f *testing.F)              { fuzzAPI(f, kafka.KeyLeaveGroup) }
func FuzzSyncGroup(f *testing.F)               { fuzzAPI(f, kafka.KeySyncGroup) }
func FuzzDescribeGroups(f *testing.F)          { fuzzAPI(f, kafka.KeyDescribeGroups) }
func FuzzListGroups(f *testing.F)              { fuzzAPI(f, kafka.KeyListGroups) }
func FuzzDeleteGroups(f *testing.F)            { fuzzAPI(f, kafka.KeyDeleteGroups) }
func FuzzAddPartitionsToTxn(f *testing.F)      { fuzzAPI(f, kafka.KeyAddPartitionsToTxn) }
func FuzzAddOffsetsToTxn(f *testing.F)         { fuzzAPI(f, kafka.KeyAddOffsetsToTxn) }
func FuzzEndTxn(f *testing.F)                  { fuzzAPI(f, kafka.KeyEndTxn) }
func FuzzWriteTxnMarkers(f *testing.F)         { fuzzAPI(f, kafka.KeyWriteTxnMarkers) }
func FuzzTxnOffsetCommit(f *testing.F)         { fuzzAPI(f, kafka.KeyTxnOffsetCommit) }
func FuzzDescribeTransactions(f *testing.F)    { fuzzAPI(f, kafka.KeyDescribeTransactions) }
func FuzzListTransactions(f *testing.F)        { fuzzAPI(f, kafka.KeyListTransactions) }
func FuzzOffsetDelete(f *testing.F)            { fuzzAPI(f, kafka.KeyOffsetDelete) }
func FuzzConsumerGroupHeartbeat(f *testing.F)  { fuzzAPI(f, kafka.KeyConsumerGroupHeartbeat) }
func FuzzConsumerGroupDescribe(f *testing.F)   { fuzzAPI(f, kafka.KeyConsumerGroupDescribe) }
func FuzzFindCoordinator(f *testing.F)         { fuzzAPI(f, kafka.KeyFindCoordinator) }
func FuzzAPIVersions(f *testing.F)             { fuzzAPI(f, kafka.KeyAPIVersions) }
func FuzzCreateTopics(f *testing.F)            { fuzzAPI(f, kafka.KeyCreateTopics) }
func FuzzDeleteTopics(f *testing.F)            { fuzzAPI(f, kafka.KeyDeleteTopics) }
func FuzzDeleteRecords(f *testing.F)           { fuzzAPI(f, kafka.KeyDeleteRecords) }
func FuzzInitProducerID(f *testing.F)          { fuzzAPI(f, kafka.KeyInitProducerID) }
func FuzzDescribeLogDirs(f *testing.F)         { fuzzAPI(f, kafka.KeyDescribeLogDirs) }
func FuzzAlterReplicaLogDirs(f *testing.F)     { fuzzAPI(f, kafka.KeyAlterReplicaLogDirs) }
func FuzzDescribeProducers(f *testing.F)       { fuzzAPI(f, kafka.KeyDescribeProducers) }
func FuzzOffsetForLeaderEpoch(f *testing.F)    { fuzzAPI(f, kafka.KeyOffsetForLeaderEpoch) }
func FuzzDescribeConfigs(f *testing.F)         { fuzzAPI(f, kafka.KeyDescribeConfigs) }
func FuzzAlterConfigs(f *testing.F)            { fuzzAPI(f, kafka.KeyAlterConfigs) }
func FuzzCreatePartitions(f *testing.F)        { fuzzAPI(f, kafka.KeyCreatePartitions) }
func FuzzIncrementalAlterConfigs(f *testing.F) { fuzzAPI(f, kafka.KeyIncrementalAlterConfigs) }
func FuzzElectLeaders(f *testing.F)            { fuzzAPI(f, kafka.KeyElectLeaders) }
func FuzzAlterReassignments(f *testing.F)      { fuzzAPI(f, kafka.KeyAlterReassignments) }
func FuzzListReassignments(f *testing.F)       { fuzzAPI(f, kafka.KeyListReassignments) }
func FuzzDescribeCluster(f *testing.F)         { fuzzAPI(f, kafka.KeyDescribeCluster) }
func FuzzDescribeQuorum(f *testing.F)          { fuzzAPI(f, kafka.KeyDescribeQuorum) }
func FuzzUpdateFeatures(f *testing.F)          { fuzzAPI(f, kafka.KeyUpdateFeatures) }
func FuzzDescribeTopicPartitions(f *testing.F) { fuzzAPI(f, kafka.KeyDescribeTopicPartitions) }
func FuzzAddRaftVoter(f *testing.F)            { fuzzAPI(f, kafka.KeyAddRaftVoter) }

// fuzzCodec keeps decompression cheap. net/kafka fuzzes the codecs themselves.
var fuzzCodec = kafka.Limits{Floor: 1 << 20, Inflated: 4 << 20, Window: 1 << 20}

// fuzzAPI fuzzes one API. The first argument selects the version.
func fuzzAPI(f *testing.F, key kafka.Key) {
	row, _ := kafka.Lookup(key)
	for v := row.Served; v <= row.Max; v++ {
		f.Add(uint8(v-row.Served), example(key, v).AppendTo(nil))
	}
	a := New(Config{Codec: fuzzCodec})
	memory := fuzz.Memory{}
	if key == kafka.KeyProduce {
		memory.Floor = 16 << 20 // for decompression
	}
	f.Fuzz(func(t *testing.T, version uint8, body []byte) {
		req := kmsg.RequestForKey(int16(key))
		req.SetVersion(row.Served + int16(version)%(row.Max-row.Served+1))
		frame := requestOf(req, body)
		var out Outcome
		memory.Check(t, len(frame), func() { out = a.Decode(requestID, frame) })
		if !validOutcome(out) {
			t.Fatalf("outcome %+v of %x", out, frame)
		}
		if out.Close {
			return
		}
		if err := req.ReadFrom(body); err != nil {
			t.Fatalf("v%d: %x was accepted, but kmsg cannot decode it: %v", req.GetVersion(), body, err)
		}
		if again := a.Decode(requestID, requestOf(req, req.AppendTo(nil))); !reflect.DeepEqual(out.Body, again.Body) {
			t.Fatalf("v%d: %x decodes to %+v, but to %+v after re-encoding",
				req.GetVersion(), body, out.Body, again.Body)
		}
		reply := out.Response
		if out.Body != nil {
			var closing bool
			reply, closing = a.Encode(out.Pending, newGenerator(uint64(len(frame))).reply(out.Body))
			if closing {
				return
			}
		}
		if len(reply) > 0 { // acks=0 has no response
			clientReads(t, req, bytes.Join(reply, nil))
		}
	})
}

// requestOf returns a frame with req's key and version and the given body.
func requestOf(req kmsg.Request, body []byte) []byte {
	frame := binary.BigEndian.AppendUint16(nil, uint16(req.Key()))
	frame = binary.BigEndian.AppendUint16(frame, uint16(req.GetVersion()))
	frame = binary.BigEndian.AppendUint32(frame, correlation)
	frame = append(frame, 0xff, 0xff) // no client id
	if req.IsFlexible() {
		frame = append(frame, 0)
	}
	return append(frame, body...)
}

// FuzzFrame checks that any frame yields a valid, deterministic outcome.
func FuzzFrame(f *testing.F) {
	f.Add([]byte{})
	f.Add([]byte{0, 18, 0x7f, 0xff, 1, 2, 3, 4})
	for _, row := range kafka.APIs() {
		f.Add(frameOf(example(row.Key, row.Max)))
	}
	a := New(Config{Codec: fuzzCodec})
	f.Fuzz(func(t *testing.T, frame []byte) {
		first := serve(t, a, bytes.Clone(frame))
		second := serve(t, New(Config{Codec: fuzzCodec}), bytes.Clone(frame))
		if !reflect.DeepEqual(first.Body, second.Body) || !reflect.DeepEqual(first.Response, second.Response) ||
			first.Reason != second.Reason {
			t.Fatalf("%+v, then %+v", first, second)
		}
		if len(first.Response) == 1 && int(binary.BigEndian.Uint32(first.Response[0])) != len(first.Response[0])-4 {
			t.Fatalf("wrong length prefix in response %x", first.Response)
		}
	})
}
