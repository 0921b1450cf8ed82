package api

import (
	"encoding/binary"
	"net/netip"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// setClient fills in an envelope's principal, as version 0 of Kafka's DefaultPrincipalData, and its client address.
func setClient(req *kmsg.EnvelopeRequest, client *event.Identity) {
	if client == nil {
		return
	}
	kind, name, _ := strings.Cut(client.Principal, ":")
	w := wire.NewWriter(nil)
	w.Int16(0)
	w.CompactString(kind)
	w.CompactString(name)
	w.Int8(0) // not authenticated by a delegation token
	w.Tags()
	req.RequestPrincipal = w.Bytes()
	if ip, err := netip.ParseAddr(client.Host); err == nil {
		req.ClientHostAddress = ip.AsSlice()
	}
}

// clientOf reverses setClient. ok is false if the principal is malformed.
func clientOf(req *kmsg.EnvelopeRequest) (client *event.Identity, ok bool) {
	if req.RequestPrincipal == nil {
		return nil, true
	}
	r := wire.NewReader(req.RequestPrincipal)
	version := r.Int16()
	client = &event.Identity{Principal: r.CompactString() + ":" + r.CompactString()}
	r.Int8()
	r.SkipTags()
	if ip, ok := netip.AddrFromSlice(req.ClientHostAddress); ok {
		client.Host = ip.String()
	}
	return client, version == 0 && r.End() == nil
}

// EncodeDelegate returns the frame, with its length prefix, that turns a new inter-broker connection into a client
// connection with the given identity (docs/internals/protocol/brokers.md).
func EncodeDelegate(client *event.Identity) []byte {
	w := wire.NewWriter(nil)
	w.Int32(0)
	w.Int16(int16(kafka.KeyDelegate))
	w.CompactString(client.Principal)
	w.CompactString(client.Host)
	w.Tags()
	frame := w.Bytes()
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame
}

// DecodeDelegate decodes a frame from EncodeDelegate, without its length prefix.
func DecodeDelegate(frame []byte) (*event.Identity, error) {
	r := wire.NewReader(frame)
	r.Int16()
	client := &event.Identity{Listener: event.PeerListener, Principal: r.CompactString(), Host: r.CompactString()}
	r.SkipTags()
	return client, r.End()
}
