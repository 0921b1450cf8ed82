package api

import (
	"encoding/binary"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// HelloAccepted is the empty frame with which a broker accepts the event.Hello of another. A Hello with a client has no
// response.
const HelloAccepted = "\x00\x00\x00\x00"

// OlderBrokerRemedy tells the operator what to do about a broker that does not know event.Hello.
const OlderBrokerRemedy = "a build from before the first release cannot share a cluster with this one: " +
	"stop all brokers cleanly, then start them all with this release"

// helloHeader is the size of the key and of a version and a correlation ID that are zero. With those, a broker that
// does not know the frame reports an unsupported API instead of a malformed request.
const helloHeader = 2 + 2 + 4

// EncodeHello returns the frame, with its length prefix, that starts an inter-broker connection
// (docs/internals/protocol/brokers.md). client is nil if the broker connects for itself.
func EncodeHello(client *event.Identity) []byte {
	frame := make([]byte, 4+helloHeader)
	binary.BigEndian.PutUint16(frame[4:], uint16(kafka.KeyHello))
	frame = wire.Marshal(frame, &event.Hello{Client: client})
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame
}

// DecodeHello reverses EncodeHello for a frame without its length prefix.
func DecodeHello(frame []byte) (client *event.Identity, err error) {
	if len(frame) < helloHeader {
		return nil, fmt.Errorf("the Hello frame has only %d bytes", len(frame))
	}
	var hello event.Hello
	if err := wire.Unmarshal(frame[helloHeader:], &hello); err != nil {
		return nil, fmt.Errorf("the Hello frame is malformed: %w", err)
	}
	if hello.Client != nil {
		hello.Client.Listener = event.PeerListener
	}
	return hello.Client, nil
}
