package api

import (
	"encoding/base64"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// tagged returns the field with the given number if it has exactly n bytes.
func tagged(tags *kmsg.Tags, number uint32, n int) (field []byte, ok bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == number && len(value) == n {
			field, ok = value, true
		}
	})
	return field, ok
}

// setString sets a field unless s is empty.
func setString(tags *kmsg.Tags, number uint32, s string) {
	if s != "" {
		tags.Set(number, []byte(s))
	}
}

func taggedString(tags *kmsg.Tags, number uint32) string {
	field, _ := kafka.Tag(tags, number)
	return string(field)
}

func setUUID(tags *kmsg.Tags, number uint32, id event.UUID) { tags.Set(number, id[:]) }

func taggedUUID(tags *kmsg.Tags, number uint32) (id event.UUID, ok bool) {
	field, ok := tagged(tags, number, len(id))
	copy(id[:], field)
	return id, ok
}

func setVoter(tags *kmsg.Tags, number uint32, v event.VoterID) {
	field := binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(v.Directory)), uint32(v.Node))
	tags.Set(number, append(field, v.Directory[:]...))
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

func setDetails(tags *kmsg.Tags, m event.WireMessage) {
	tags.Set(kafka.TagDetails, event.Marshal(nil, m))
}

// details reverses setDetails. It returns nil if the field is absent, malformed or of another type.
func details[M event.WireMessage](tags *kmsg.Tags) M {
	field, _ := kafka.Tag(tags, kafka.TagDetails)
	m, _ := event.Unmarshal(field) // m is nil after an error.
	result, _ := m.(M)
	return result
}

// formatClusterID returns id in Kafka's format, 22 characters of URL-safe base64, or "" if it is zero.
func formatClusterID(id event.UUID) string {
	if id.IsZero() {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// parseClusterID reverses formatClusterID.
func parseClusterID(text string) (id event.UUID, ok bool) {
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
