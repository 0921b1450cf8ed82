package event

import "github.com/highwater-log/highwater/core/wire"

//go:generate go run ../../cmd/wiregen

// WireMessage is a Body that can leave the process in Highwater's own encoding
// (docs/internals/design/interfaces.md#typed-operations). The directive wire:message makes a struct a WireMessage. The
// name of the type is then part of the protocol.
type WireMessage interface {
	Body
	wire.Named
}

// Operation is a client's request that Kafka's protocol lacks. The directive wire:operation makes a struct an
// Operation. Its ErrorReply method returns an OperationReply, and the audit log uses the name of its type.
type Operation interface {
	WireMessage
	Rejectable
	operation()
}

// OperationReply is the response to an Operation: an AdminReply, or a struct that embeds one.
type OperationReply interface {
	WireMessage
	Response
	// Outcome returns the error of the whole operation, or the zero Failure.
	Outcome() Failure
}

// controllerOperation is embedded in the requests that the active controller answers with an AdminReply. If such a
// request has ValidateOnly set, the controller decides it in the same way, but changes nothing.
type controllerOperation struct{}

// Descriptor implements Request.
func (controllerOperation) Descriptor() Descriptor { return adminDescriptor(DefaultTimeout) }

// ErrorReply implements Rejectable.
func (controllerOperation) ErrorReply(f Failure) Body { return failed(&AdminReply{}, f) }

// envelope holds a WireMessage of any type.
type envelope struct {
	Message Body `wire:"1"`
}

// Marshal appends the type and the fields of m to dst.
func Marshal(dst []byte, m WireMessage) []byte { return wire.Marshal(dst, &envelope{m}) }

// Unmarshal reverses Marshal. The result does not point into p. The errors are those of wire.Unmarshal.
func Unmarshal(p []byte) (WireMessage, error) {
	var e envelope
	if err := wire.Unmarshal(p, &e); err != nil {
		return nil, err
	}
	if e.Message == nil {
		return nil, wire.ErrNull
	}
	return e.Message.(WireMessage), nil
}

// anyMessage handles a field of an interface type.
func anyMessage[T Body](c *wire.Codec, v *T) { wire.Union(c, v, newMessage) }
