package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// ErrNotHighwater is the error of an operation on another product. Such a cluster has no trash and no mirrors.
var ErrNotHighwater = errors.New("this needs a Highwater broker, but the cluster runs another product")

// explainIgnored returns why a broker has ignored an operation. Callers may do without an operation on another product,
// but not on an older Highwater broker, which has the state that they would then overlook.
func explainIgnored(ctx context.Context, broker kmsg.Requestor) error {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "highwater", "0"
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return err
	}
	for _, feature := range resp.SupportedFeatures {
		if feature.Name == event.LevelFeature {
			const reason = "The broker is older than this program: use the highwater command of the broker's release."
			return withMessage(kerr.UnsupportedVersion, reason)
		}
	}
	return ErrNotHighwater
}

// Call sends one of Highwater's own operations to any broker of a client, or to one broker. R is the type of its
// response. The error wraps a *kerr.Error if the broker has refused, and is ErrNotHighwater for another product.
// It wraps kerr.RequestTimedOut if a change may have taken effect.
func Call[R event.OperationReply](ctx context.Context, to kmsg.Requestor, op event.Operation) (result R, err error) {
	req := &countedRequest{Request: kafka.OperationRequest(op)}
	resp, err := to.Request(ctx, req)
	if err != nil {
		return result, err
	}
	reply, err := kafka.ReadOperationReply(op, resp.(*kmsg.DescribeClusterResponse))
	if errors.Is(err, kafka.ErrNoOperations) {
		return result, explainIgnored(ctx, to)
	}
	if err != nil {
		return result, err
	}
	f := reply.Outcome()
	if f.Code == event.CodeNone {
		return reply.(R), nil
	}
	if req.sent.Load() > 1 && op.Descriptor().Route == event.RouteController {
		// The first attempt may be the reason for the refusal, as when it has created the mirror that now exists.
		return result, withMessage(kerr.RequestTimedOut, "The response was lost, so the request may have taken effect "+
			"unless it was a dry run. A second attempt was refused: "+f.Reason)
	}
	return result, withMessage(kerr.ErrorForCode(int16(f.Code)), f.Reason)
}

// countedRequest counts how often the client has sent a request, which it repeats when a connection breaks.
type countedRequest struct {
	kmsg.Request
	sent atomic.Int32
}

// AppendTo implements kmsg.Request.
func (r *countedRequest) AppendTo(dst []byte) []byte {
	r.sent.Add(1)
	return r.Request.AppendTo(dst)
}

// Do is Call for an operation that has no result.
func Do(ctx context.Context, to kmsg.Requestor, op event.Operation) error {
	_, err := Call[event.OperationReply](ctx, to, op)
	return err
}

// ConfigEntries returns configs in the order of their keys. A nil value becomes a Null entry.
func ConfigEntries(configs map[string]*string) (entries []event.ConfigEntry) {
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		entries = append(entries, event.ConfigEntry{Key: key, Value: message(configs[key]), Null: configs[key] == nil})
	}
	return entries
}
