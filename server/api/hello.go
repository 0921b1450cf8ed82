package api

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
	"github.com/highwater-log/highwater/net/kafka"
)

// OlderBrokerRemedy tells the operator what to do about a broker that does not know event.Hello.
const OlderBrokerRemedy = "a build from before the first release cannot share a cluster with this one: " +
	"stop all brokers cleanly, then start them all with this release"

// helloHeader is the size of the key and of a version and a correlation ID that are zero. With those, a broker that
// does not know the frame reports an unsupported API instead of a malformed request.
const helloHeader = 2 + 2 + 4

// EncodeHello returns the frame, with its length prefix, that starts an inter-broker connection
// (docs/internals/protocol/brokers.md).
func EncodeHello(hello event.Hello) []byte {
	frame := make([]byte, 4+helloHeader)
	binary.BigEndian.PutUint16(frame[4:], uint16(kafka.KeyHello))
	frame = wire.Marshal(frame, &hello)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	return frame
}

// DecodeHello reverses EncodeHello for a frame without its length prefix.
func DecodeHello(frame []byte) (hello event.Hello, err error) {
	if len(frame) < helloHeader {
		return hello, fmt.Errorf("the Hello frame has only %d bytes", len(frame))
	}
	if err := wire.Unmarshal(frame[helloHeader:], &hello); err != nil {
		return hello, fmt.Errorf("the Hello frame is malformed: %w", err)
	}
	if hello.Client != nil {
		hello.Client.Listener = event.PeerListener
	}
	return hello, nil
}

// helloResponseSize is the size of a cluster ID and a node ID.
const helloResponseSize = 16 + 4

// EncodeHelloResponse returns the frame with which a broker tells the sender of a Hello who it is.
func EncodeHelloResponse(self event.BrokerID) []byte {
	frame := binary.BigEndian.AppendUint32(nil, helloResponseSize)
	frame = append(frame, self.Cluster[:]...)
	return binary.BigEndian.AppendUint32(frame, uint32(self.Node))
}

// Errors of ReadHelloResponse.
var (
	ErrNotHelloResponse = errors.New("not a response to Hello")
	ErrWrongBroker      = errors.New("wrong broker")
)

// ReadHelloResponse reads the frame of EncodeHelloResponse, and checks that it comes from the broker want. The error is
// that of r, or wraps ErrNotHelloResponse or ErrWrongBroker.
func ReadHelloResponse(r io.Reader, want event.BrokerID) error {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return err
	}
	if binary.BigEndian.Uint32(size[:]) != helloResponseSize {
		return fmt.Errorf("%w: it starts with %q", ErrNotHelloResponse, size)
	}
	var got event.BrokerID
	if err := binary.Read(r, binary.BigEndian, &got); err != nil {
		return err
	}
	return CheckBroker(got, want)
}

// CheckBroker returns an error that wraps ErrWrongBroker if a connection for the broker want has reached another.
func CheckBroker(got, want event.BrokerID) error {
	if got.Matches(want) {
		return nil
	}
	return fmt.Errorf("%w: the connection for %s has reached %s", ErrWrongBroker, describeBroker(want),
		describeBroker(got))
}

func describeBroker(b event.BrokerID) string {
	if b.Cluster.IsZero() {
		return fmt.Sprintf("broker %d", b.Node)
	}
	return fmt.Sprintf("broker %d of cluster %s", b.Node, formatClusterID(b.Cluster))
}
