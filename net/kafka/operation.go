package kafka

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// MaxOperation limits the encoded size of an operation, in bytes.
const MaxOperation = 1 << 20

// ErrNoOperations reports a broker that has ignored an operation.
var ErrNoOperations = errors.New("the broker does not serve Highwater's own operations: it is another product, or " +
	"older than this program")

// OperationRequest returns the request that carries op.
func OperationRequest(op event.Operation) *kmsg.DescribeClusterRequest {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(tagOperation, event.Marshal(nil, op))
	return req
}

// HasOperation reports whether req carries an operation.
func HasOperation(req *kmsg.DescribeClusterRequest) bool {
	_, found := Tag(&req.UnknownTags, tagOperation)
	return found
}

// ReadOperation returns the operation in req, or why it is invalid. It returns neither for an ordinary request.
func ReadOperation(req *kmsg.DescribeClusterRequest) (event.Operation, event.Failure) {
	field, found := Tag(&req.UnknownTags, tagOperation)
	if !found {
		return nil, refuseOlderCommand(req)
	}
	if len(field) > MaxOperation {
		return nil, event.Failure{Code: event.CodeInvalidRequest, Reason: fmt.Sprintf(
			"The operation has %d bytes, and the limit is %d: split it into several.", len(field), MaxOperation)}
	}
	m, err := event.Unmarshal(field)
	if err != nil && !errors.Is(err, wire.ErrUnknown) {
		reason := fmt.Sprintf("The operation is malformed: %v.", err)
		return nil, event.Failure{Code: event.CodeInvalidRequest, Reason: reason}
	}
	op, ok := m.(event.Operation)
	if !ok {
		return nil, event.Failure{Code: event.CodeUnsupportedVersion, Reason: reasonUnknownOperation}
	}
	return op, event.Failure{}
}

const reasonUnknownOperation = "This broker does not know the operation: use the highwater command of the broker's " +
	"release."

// refuseOlderCommand fails if req has one of the tagged fields that commands used before there were operations.
func refuseOlderCommand(req *kmsg.DescribeClusterRequest) (f event.Failure) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) {
		if tag >= TagCluster && tag < tagOperation {
			f = event.Failure{Code: event.CodeUnsupportedVersion, Reason: reasonUnknownOperation}
		}
	})
	return f
}

// WarnOlderStatus makes the `cluster status` of a build from before the first release report that it is too old. That
// command ignores the error code, and would call the broker healthy, so the response needs a condition in its encoding.
func WarnOlderStatus(req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	const retiredConditions = 10_050
	if _, asked := Tag(&req.UnknownTags, retiredConditions); !asked {
		return
	}
	w := wire.NewWriter(nil)
	w.CompactString("command-too-old")
	w.CompactString("use the highwater command of the broker's release")
	w.CompactString("this command")
	w.CompactString("it is older than the broker, and cannot read its problems")
	w.Int64(0)
	resp.UnknownTags.Set(retiredConditions, w.Bytes())
}

// SetOperationReply makes resp carry the result of an operation.
func SetOperationReply(resp *kmsg.DescribeClusterResponse, reply event.OperationReply) {
	resp.UnknownTags.Set(tagOperation, wire.Marshal(nil, reply))
}

// ReadOperationReply returns the result of op in resp, whose Outcome the caller must check. The error is
// ErrNoOperations, or reports a malformed result.
func ReadOperationReply(op event.Operation, resp *kmsg.DescribeClusterResponse) (event.OperationReply, error) {
	f := event.Failure{Code: event.Code(resp.ErrorCode)}
	if resp.ErrorMessage != nil {
		f.Reason = *resp.ErrorMessage
	}
	reply := op.ErrorReply(f).(event.OperationReply)
	field, found := Tag(&resp.UnknownTags, tagOperation)
	if !found && f.Code != event.CodeNone {
		return reply, nil
	}
	if !found {
		return nil, ErrNoOperations
	}
	if err := wire.Unmarshal(field, reply); err != nil {
		return nil, fmt.Errorf("response to %s: %w", op.WireName(), err)
	}
	return reply, nil
}
