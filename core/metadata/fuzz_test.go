package metadata

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/fuzz"
	"github.com/highwater-log/highwater/core/event"
)

// someRecords returns a valid sequence of records that covers every schema.
func someRecords() []Record {
	p := partitionOf(topicA, 0)
	p.Directories, p.ELR = []event.UUID{{3}}, []event.NodeID{}
	return []Record{
		&CredentialRecord{User: "u", Mechanism: 1}, &RemoveCredentialRecord{"u", 1},
		&ACLRecord{topicA, event.ACL{Resource: 2, Name: "t", Pattern: 4, Principal: "u:", Operation: 5, Permission: 3}},
		&RemoveACLRecord{topicA},
		&QuotaRecord{
			[]event.QuotaComponent{{Type: "user", Name: "u"}}, event.QuotaValue{Key: event.QuotaFetch, Bits: 1 << 62},
		},
		&NoOpRecord{}, &FeatureLevelRecord{Name: "metadata.version", Level: 21}, broker1(),
		&TopicRecord{Name: "a", ID: topicA}, p, partitionOf(topicA, 1),
		&ConfigRecord{Type: event.ResourceTopic, Name: "a", Key: "retention.ms", Value: "7"},
		&ConfigRecord{Type: event.ResourceBroker, Key: "log.retention.ms", Value: "9"},
		&PartitionChangeRecord{
			Topic: topicA, Leader: NoLeader, Recovering: RecoveringUnchanged, ISR: []event.NodeID{1},
		},
		&ProducerIDsRecord{Broker: 1, Epoch: 5, Next: 1000},
		&BrokerRegistrationChangeRecord{Broker: 1, Epoch: 5, Fenced: 1},
		&RemoveTopicRecord{Topic: topicA}, &UnregisterBrokerRecord{Broker: 1, Epoch: 5},
	}
}

// FuzzRecord fuzzes the record decoder.
func FuzzRecord(f *testing.F) {
	for _, r := range someRecords() {
		f.Add(Append(nil, r))
	}
	record := fuzz.Decoder[Record]{
		Decode: Decode,
		Encode: func(r Record) []byte { return Append(nil, r) },
		Same:   func(r, again Record) bool { return fmt.Sprintf("%+v", r) == fmt.Sprintf("%+v", again) },
	}
	f.Fuzz(func(t *testing.T, p []byte) { record.Check(t, p) })
}

// FuzzLog replays length-prefixed records and queries the image as a broker would. Accepted records must not violate
// any invariant, and the final image must survive a snapshot round trip.
func FuzzLog(f *testing.F) {
	var whole []byte
	for _, r := range someRecords() {
		one := Append(nil, r)
		whole = append(append(whole, byte(len(one))), one...)
		f.Add(whole)
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		settings, err := NewSettings(nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		im := New(event.UUID{1})
		for len(p) > 0 && int(p[0]) < len(p) {
			end := 1 + int(p[0])
			r, err := Decode(p[1:end])
			if err != nil {
				return
			}
			e := im.Edit()
			if e.Apply(im.Offset()+1, 1, r) != nil {
				return
			}
			im, p = e.Image(), p[end:]
			e.Removed()
			now := settings.At(im, 1)
			for _, tp := range e.Touched() {
				im.Assignment(tp, now)
			}
			for topic := range im.Topics() {
				now.DescribeTopic(im.Configs(event.ResourceTopic, topic.Name), nil, true)
				topic.ReplicationFactor()
			}
		}
		if im.Offset() >= 0 {
			checkRecords(t, im, 3)
		}
	})
}
