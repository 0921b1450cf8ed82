package rest

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/server/http/gateway"
)

// producer is the state of an idempotent producer (KIP-98), which the caller holds as a token. The token needs no
// signature: it has only what a Kafka client sends, and the brokers authorize that.
type producer struct{ producerState }

// maxTokenBytes is enough for about 50,000 partitions.
const maxTokenBytes = 1 << 20

type producerState struct {
	ID              int64                      `json:"i"`
	Epoch           int16                      `json:"e"`
	TransactionalID *string                    `json:"t,omitempty"`
	Sequences       map[string]map[int32]int32 `json:"s,omitempty"` // the next ones, by topic and partition
}

func (p *producer) MarshalText() ([]byte, error) {
	state, err := json.Marshal(p.producerState)
	return base64.RawURLEncoding.AppendEncode(nil, state), err
}

func (p *producer) UnmarshalText(token []byte) error {
	if len(token) > maxTokenBytes {
		return fmt.Errorf("the token exceeds %d bytes: use one producer for fewer partitions", maxTokenBytes)
	}
	p.ID = -1
	state, err := base64.RawURLEncoding.AppendDecode(nil, token)
	if err != nil || json.Unmarshal(state, &p.producerState) != nil || p.ID < 0 || p.Epoch < 0 ||
		p.TransactionalID != nil && gateway.CheckID("", *p.TransactionalID) != nil {
		return errors.New("expected the token from the producer's last response")
	}
	return nil
}

// stamp gives a batch of n records its producer fields, and advances the sequence.
func (p *producer) stamp(b *record.Builder, topic string, partition int32, n int) {
	if p.Sequences == nil {
		p.Sequences = map[string]map[int32]int32{}
	}
	if p.Sequences[topic] == nil {
		p.Sequences[topic] = map[int32]int32{}
	}
	b.ProducerID, b.ProducerEpoch, b.Transactional = p.ID, p.Epoch, p.TransactionalID != nil
	b.BaseSequence = p.Sequences[topic][partition]
	p.Sequences[topic][partition] = (b.BaseSequence + int32(n)) & math.MaxInt32
}

// choose returns one of n partitions, as a function of the token.
func (p *producer) choose(topic string, n int) int32 {
	progress := uint64(p.Epoch) << 48
	for _, sequence := range p.Sequences[topic] {
		progress += uint64(sequence)
	}
	return int32(rand.NewPCG(uint64(p.ID), progress).Uint64() % uint64(n))
}

// withProducer is a request or response with a token.
type withProducer struct {
	Producer *producer `json:"producer"`
}

func (p *producer) requireTransactional() error {
	if p == nil || p.TransactionalID == nil {
		return gateway.Invalidf("producer must be a token that comes from /transactions/init")
	}
	return nil
}

func initTransactions(r *gateway.Request) (any, error) {
	body := struct {
		ID      string `json:"transactional_id"`
		Timeout int32  `json:"timeout_ms"`
	}{Timeout: 60_000}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	if err := gateway.CheckID("transactional_id", body.ID); err != nil {
		return nil, err
	}
	if body.Timeout < 1 {
		return nil, gateway.Invalidf("timeout_ms must be positive, not %d", body.Timeout)
	}
	return initProducer(r, &body.ID, body.Timeout)
}

func initProducer(r *gateway.Request, transactionalID *string, timeoutMs int32) (any, error) {
	req, p := kmsg.NewPtrInitProducerIDRequest(), &producer{producerState{TransactionalID: transactionalID}}
	req.TransactionalID, req.TransactionTimeoutMillis = transactionalID, timeoutMs
	return withProducer{p}, untilSettled(r, nil, func() error {
		resp, err := req.RequestWith(r.Context(), r.Kafka())
		if err != nil {
			return err
		}
		p.ID, p.Epoch = resp.ProducerID, resp.ProducerEpoch
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// endTransaction returns the token for the next transaction, which has a new epoch (KIP-890).
func endTransaction(r *gateway.Request, commit bool) (any, error) {
	var body withProducer
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	p := body.Producer
	if err := p.requireTransactional(); err != nil {
		return nil, err
	}
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = *p.TransactionalID, p.ID, p.Epoch, commit
	return body, untilSettled(r, nil, func() error {
		resp, err := req.RequestWith(r.Context(), r.Kafka())
		if err != nil {
			return err
		}
		p.ID, p.Epoch, p.Sequences = resp.ProducerID, resp.ProducerEpoch, nil
		if resp.ErrorCode == kerr.InvalidTxnState.Code {
			return fmt.Errorf("transaction %.100q has written nothing, has timed out, or has already ended: %w",
				req.TransactionalID, kerr.InvalidTxnState)
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

func commitTransactionOffsets(r *gateway.Request) (any, error) {
	var body struct {
		Producer *producer `json:"producer"`
		Group    string    `json:"group"`
		Offsets  []offset  `json:"offsets"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	p := body.Producer
	if err := cmp.Or(p.requireTransactional(), gateway.CheckID("group", body.Group)); err != nil {
		return nil, err
	}
	offsets, topics, err := resolveOffsets(r, body.Offsets)
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = *p.TransactionalID, p.ID, p.Epoch, body.Group
	for name, partitions := range offsets {
		t := kmsg.TxnOffsetCommitRequestTopic{Topic: name, TopicID: topics[name].ID}
		for _, o := range partitions {
			t.Partitions = append(t.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{
				Partition: o.Partition, Offset: o.At, LeaderEpoch: -1, Metadata: &o.Metadata,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	return withProducer{p}, untilSettled(r, nil, func() error {
		resp, err := req.RequestWith(r.Context(), r.Kafka())
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			for _, result := range t.Partitions {
				if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
					return fmt.Errorf("group %.100q: %w", body.Group, err)
				}
			}
		}
		return nil
	})
}
