package admin

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// Call sends one of Highwater's own operations to any broker of a client, or to one broker. R is the type of its
// response. The error wraps a *kerr.Error if the broker has refused, and is kafka.ErrNoOperations for another product.
func Call[R event.OperationReply](ctx context.Context, to kmsg.Requestor, op event.Operation) (result R, err error) {
	resp, err := kafka.OperationRequest(op).RequestWith(ctx, to)
	if err != nil {
		return result, err
	}
	reply, err := kafka.ReadOperationReply(op, resp)
	if err != nil {
		return result, err
	}
	if f := reply.Outcome(); f.Code != event.CodeNone {
		return result, withMessage(kerr.ErrorForCode(int16(f.Code)), f.Reason)
	}
	return reply.(R), nil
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
