package registry

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/schema"
)

// largePayload is the size in bytes from which only a few payloads are parsed at a time.
const largePayload = 32 << 10

// payloadTimeout limits the validation of one request's payloads. It is the clients' default request.timeout.ms.
const payloadTimeout = 30 * time.Second

// Check returns the check for one batch, of a request from principal that had arrived by the given time. Before the
// check rejects a schema ID, it reads the registry as of that time. It can therefore block for a few seconds.
func (g *Registry) Check(principal, topic string, v metadata.SchemaValidation, arrived time.Time) kafka.RecordCheck {
	b := &batchCheck{
		registry: g, principal: principal, topic: topic, payloads: v.Payload, arrived: arrived,
		context: schema.ContextNamed(v.Context),
		key:     partCheck{name: "key", strategy: v.Key}, value: partCheck{name: "value", strategy: v.Value},
	}
	return func(r *kafka.Contents) (code event.Code, reason string) {
		if b.key.strategy != "" && r.Key != nil {
			if header := r.Header(schema.KeyHeader); !b.key.repeats(r.Key, header) {
				code, reason = b.check(&b.key, r.Key, header)
			}
		}
		if b.value.strategy != "" && r.Value != nil && code == event.CodeNone {
			if header := r.Header(schema.ValueHeader); !b.value.repeats(r.Value, header) {
				code, reason = b.check(&b.value, r.Value, header)
			}
		}
		return code, reason
	}
}

type batchCheck struct {
	registry   *Registry
	principal  string
	workspace  *schema.Workspace // the principal's; nil until a payload is validated
	topic      string
	context    string // the topic's
	payloads   bool
	arrived    time.Time
	key, value partCheck
}

// partCheck checks keys or values. It remembers the last schema, because a batch rarely has several.
type partCheck struct {
	name, strategy string

	accepted   bool // the following fields are set
	id         schema.ID
	recordName string
	compiled   *schema.Schema // nil if the ID alone decides
}

// repeats is the fast path.
func (p *partCheck) repeats(data, header []byte) bool {
	return p.compiled == nil && header == nil && len(data) >= 5 && data[0] == 0 && p.id.Number != 0 &&
		int32(binary.BigEndian.Uint32(data[1:])) == p.id.Number
}

func (b *batchCheck) check(p *partCheck, data, header []byte) (event.Code, string) {
	if b.payloads && time.Since(b.arrived) > payloadTimeout {
		return event.CodeRequestTimedOut, fmt.Sprintf("schema validation exceeded %s: send smaller requests",
			payloadTimeout)
	}
	err := b.validate(p, data, header)
	if err == nil {
		return event.CodeNone, ""
	}
	if e, ok := errors.AsType[*apiError](err); ok && e.Code == codeStore {
		return event.CodeRequestTimedOut, e.Message
	}
	return event.CodeInvalidRecord, fmt.Sprintf("invalid %s: %.500v", p.name, err)
}

func (b *batchCheck) validate(p *partCheck, data, header []byte) error {
	id, payload, err := schema.Split(data, header)
	if err != nil {
		return err
	}
	g := b.registry
	known := p.accepted && id == p.id &&
		(p.strategy == metadata.TopicNameStrategy || slices.Contains(p.compiled.RecordNames(payload), p.recordName))
	if !known && b.accept(g.store.current.Load(), p, id, payload) != nil {
		ctx, cancel := context.WithDeadline(g.ctx, b.arrived.Add(attemptTimeout))
		st, err := g.store.sync(ctx, b.arrived)
		cancel()
		if err == nil {
			err = b.accept(st, p, id, payload)
		}
		if err != nil {
			return err
		}
	}
	if !b.payloads {
		return nil
	}
	if len(data) >= largePayload {
		if err := g.parsing.Acquire(g.ctx, b.principal, 1); err != nil {
			return unavailable(err)
		}
		defer g.parsing.Release(b.principal, 1)
	}
	if b.workspace == nil {
		b.workspace = g.workspace.For(b.principal)
	}
	err = b.workspace.Validate(g.ctx, p.compiled, payload)
	if errors.Is(err, context.Canceled) {
		return unavailable(err)
	}
	if errors.Is(err, schema.ErrMemory) {
		return fmt.Errorf("cannot be checked against schema %s: %w", id, err)
	}
	if err != nil {
		return fmt.Errorf("does not match schema %s: %w", id, err)
	}
	return nil
}

// accept updates p if the schema is a live version of the record's subject, in the topic's context.
func (b *batchCheck) accept(st *state, p *partCheck, id schema.ID, payload schema.Payload) (err error) {
	subjectFor := func(recordName string) string {
		switch p.strategy {
		case metadata.RecordNameStrategy:
			return b.context + recordName
		case metadata.TopicRecordNameStrategy:
			return b.context + b.topic + "-" + recordName
		}
		return b.context + b.topic + "-" + p.name
	}
	for _, stored := range st.named(id, schema.ContextOf(st.target(subjectFor("")))) {
		next := partCheck{name: p.name, strategy: p.strategy, accepted: true, id: id}
		recordNames := []string{""}
		if b.payloads || p.strategy != metadata.TopicNameStrategy {
			next.compiled, err = b.registry.compile(st, stored)
			if err != nil {
				return err
			}
			if names := next.compiled.RecordNames(payload); names != nil {
				recordNames = names
			}
		}
		for _, recordName := range recordNames {
			uses := st.usesUnder(st.target(subjectFor(recordName)), stored)
			if slices.ContainsFunc(uses, func(u use) bool { return !u.Deleted }) {
				next.recordName = recordName
				*p = next
				return nil
			}
		}
	}
	remedy := ""
	if len(st.contexts()) > 1 {
		remedy = " (if it is in another context, set the topic's confluent.schema.validation.context.name)"
	}
	// The producer may not be allowed to see the schema, so the error does not reveal its record name.
	return fmt.Errorf("schema %s is not registered under subject %s%s", id, subjectFor("<record name>"), remedy)
}

// Decode returns a key or value as JSON, with the ID of its schema. subject is TOPIC-key or TOPIC-value, and header is
// the record's schema.KeyHeader or schema.ValueHeader, or nil. ok is false if the data has no schema that the caller
// may read, does not match it, or would take more than Config.MemoryBytes to decode, and once ctx is done.
func (g *Registry) Decode(
	ctx context.Context, r *gateway.Request, subject string, data, header []byte,
) (json []byte, id int32, ok bool) {
	ref, payload, err := schema.Split(data, header)
	st := g.store.current.Load()
	c := &call{Request: r, registry: g, st: st}
	stored, _ := c.locate(ref, subject)
	if err != nil || data == nil || ctx.Err() != nil || !c.seesSchema(stored) ||
		g.working.Acquire(ctx, r.Caller.Principal, 1) != nil {
		return nil, 0, false
	}
	defer g.working.Release(r.Caller.Principal, 1)
	s, err := g.compile(st, stored)
	if err == nil {
		payload.WithDefaults = true // A filter must find a field that is 0 or false.
		json, err = s.Decode(payload, g.config.MemoryBytes)
	}
	return json, stored.entry.ID, err == nil
}
