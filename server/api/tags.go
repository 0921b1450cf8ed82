package api

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
)

// Tagged fields of ours, behind those of a whole message: facts that Kafka's schemas have no field for. Their numbers are far from where Kafka's
// grow, and who does not know them passes over them (docs/internals/protocol/brokers.md).
const (
	tagCluster    = 10_000 // uuid: of who answers
	tagSender     = 10_001 // node and directory: of who answers
	tagDirectory  = 10_002 // uuid: of who asks
	tagReceiver   = 10_003 // node and directory: whom a question is for
	tagBroker     = 10_004 // int64: node that hands a request on
	tagAutoCreate = 10_005 // nothing: a client named the topics in a Metadata request
	tagOffset     = 10_006 // int64: of the last metadata record that an answer speaks of
	tagWhy        = 10_007 // text: why something was refused
	// 10_008 to 10_010 are those of fetches between replicas: net/kafka writes and reads these by itself.
	tagUndecided  = 10_011 // nothing: the code says why nothing was decided, and is no decision itself
	tagUnclean    = 10_015 // int64: the node that an operator wants to lead, whatever it lacks
	tagRecovering = 10_016 // nothing, of a partition: it was led by one since, and not all others follow it yet
)

// tagged finds a field of n bytes; ok is false if there is none.
func tagged(tags *kmsg.Tags, number uint32, n int) (field []byte, ok bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == number && len(value) == n {
			field, ok = value, true
		}
	})
	return field, ok
}

func setUUID(tags *kmsg.Tags, number uint32, id event.UUID) { tags.Set(number, id[:]) }

func taggedUUID(tags *kmsg.Tags, number uint32) (id event.UUID, ok bool) {
	field, ok := tagged(tags, number, len(id))
	copy(id[:], field)
	return id, ok
}

func setVoter(tags *kmsg.Tags, number uint32, v event.VoterID) {
	tags.Set(number, append(binary.BigEndian.AppendUint32(nil, uint32(v.Node)), v.Directory[:]...))
}

func taggedVoter(tags *kmsg.Tags, number uint32) (v event.VoterID, ok bool) {
	field, ok := tagged(tags, number, 4+len(v.Directory))
	if ok {
		v.Node = event.NodeID(binary.BigEndian.Uint32(field))
		copy(v.Directory[:], field[4:])
	}
	return v, ok
}

func setInt64(tags *kmsg.Tags, number uint32, n int64) {
	tags.Set(number, binary.BigEndian.AppendUint64(nil, uint64(n)))
}

func taggedInt64(tags *kmsg.Tags, number uint32) (n int64, ok bool) {
	field, ok := tagged(tags, number, 8)
	if ok {
		n = int64(binary.BigEndian.Uint64(field))
	}
	return n, ok
}

// clusterText is a cluster's id as Kafka writes it, "" for none: 22 characters of URL-safe base64.
func clusterText(id event.UUID) string {
	if id.IsZero() {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// clusterOf reads what clusterText wrote.
func clusterOf(text string) (id event.UUID, ok bool) {
	if text == "" {
		return id, true
	}
	p, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || len(p) != len(id) {
		return id, false
	}
	copy(id[:], p)
	return id, true
}
