package group

import (
	"bytes"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// consumerProtocolType is the protocol type of consumers. The metadata of other types, such as "connect", is opaque.
const consumerProtocolType = "consumer"

// protocols lists the protocols of a classic member in order of preference. The names are distinct.
type protocols []event.GroupProtocol

// metadata returns the member's metadata for the named protocol, or nil.
func (ps protocols) metadata(name string) []byte {
	for _, p := range ps {
		if p.Name == name {
			return p.Metadata
		}
	}
	return nil
}

func (ps protocols) equal(other protocols) bool {
	return slices.EqualFunc(ps, other, func(a, b event.GroupProtocol) bool {
		return a.Name == b.Name && bytes.Equal(a.Metadata, b.Metadata)
	})
}

// size returns an upper bound on the encoded size, in bytes.
func (ps protocols) size() (n int) {
	for _, p := range ps {
		n += len(p.Name) + len(p.Metadata) + 16
	}
	return n
}

// protocolSupport counts the members that support each protocol.
type protocolSupport map[string]int

// add counts a member with the given protocols if delta is 1, and discounts it if delta is -1.
func (s *protocolSupport) add(ps protocols, delta int) {
	if *s == nil {
		*s = protocolSupport{}
	}
	for _, p := range ps {
		(*s)[p.Name] += delta
		if (*s)[p.Name] == 0 {
			delete(*s, p.Name)
		}
	}
}

// firstCommon returns the first of ps that all of the given number of members support.
func (s *protocolSupport) firstCommon(ps protocols, members int) (name string, ok bool) {
	for _, p := range ps {
		if (*s)[p.Name] == members {
			return p.Name, true
		}
	}
	return "", false
}

// subscribedTopics reads the start of a ConsumerProtocolSubscription. It does not require the fields that the version
// implies, because kafka-go labels the version 0 layout as version 1.
func subscribedTopics(d decoder) (version int16, topics []string) {
	version = d.Int16()
	for range d.count(2) {
		topics = append(topics, d.string())
	}
	return version, topics
}
