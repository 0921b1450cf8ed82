package rest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/http/gateway"
)

// send sets the result of every batch.
func (p *publication) send(r *gateway.Request) {
	defer p.releaseSequences()
	cl := r.Kafka()
	_ = untilSettled(r, p.topic, func() error { // the batches hold the errors
		byLeader := map[int32][]kmsg.ProduceRequestTopicPartition{}
		for partition, b := range p.batches {
			if leader := p.topic.Partitions[partition].Leader; b.isPending() {
				byLeader[leader] = append(byLeader[leader],
					kmsg.ProduceRequestTopicPartition{Partition: partition, Records: b.data})
			}
		}
		var requests sync.WaitGroup
		for leader, partitions := range byLeader {
			requests.Go(func() {
				if err := p.sendTo(r.Context(), cl, leader, partitions); err != nil {
					for _, sent := range partitions {
						p.batches[sent.Partition].err = err
					}
				}
			})
		}
		requests.Wait()
		for _, b := range p.batches {
			if b.isPending() {
				return b.err
			}
		}
		return nil
	})
}

// produceRequest keeps franz-go from replacing Acks with the client's setting.
type produceRequest struct{ *kmsg.ProduceRequest }

func (p *publication) sendTo(
	ctx context.Context, cl *kgo.Client, leader int32, partitions []kmsg.ProduceRequestTopicPartition,
) error {
	if leader < 0 {
		return kerr.LeaderNotAvailable
	}
	req := &kmsg.ProduceRequest{
		Acks: 1, TimeoutMillis: int32(retryTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: p.topic.Name, TopicID: p.topic.ID, Partitions: partitions}},
	}
	if p.Acks == "all" {
		req.Acks = -1
	}
	if p.Producer != nil {
		req.TransactionID = p.Producer.TransactionalID
	}
	resp, err := cl.Broker(int(leader)).Request(ctx, produceRequest{req})
	if err != nil {
		if op, ok := errors.AsType[*net.OpError](err); !ok || op.Op != "dial" {
			for _, sent := range partitions {
				p.batches[sent.Partition].unknown = true
			}
		}
		return err
	}
	for _, t := range resp.(*kmsg.ProduceResponse).Topics {
		for _, result := range t.Partitions {
			b := p.batches[result.Partition]
			b.applyResult(&result)
			p.dropRefusedSequence(b)
			// Status 409 ends a producer, so it must not result from the outdated state of a replaced leader.
			if b.err != nil && gateway.Classify(b.err).Status == http.StatusConflict {
				b.err = cmp.Or(p.topic.ConfirmLeader(ctx, cl, result.Partition), b.err)
			}
		}
	}
	return nil
}

func (b *batch) applyResult(result *kmsg.ProduceResponseTopicPartition) {
	b.base, b.err = result.BaseOffset, kerr.ErrorForCode(result.ErrorCode)
	b.unknown = b.unknown || mayHaveWritten(result.ErrorCode)
	switch {
	case errors.Is(b.err, kerr.MessageTooLarge):
		b.err = fmt.Errorf("its messages take %d bytes: send fewer, or raise max.message.bytes: %w", len(b.data), b.err)
	case b.err != nil && result.ErrorMessage != nil:
		reason := *result.ErrorMessage
		if len(result.ErrorRecords) > 0 { // the leader knows only the index in the batch
			i := result.ErrorRecords[0].RelativeOffset
			reason = strings.Replace(reason, fmt.Sprint("record ", i), fmt.Sprintf("messages[%d]", b.messages[i]), 1)
		}
		b.err = fmt.Errorf("%s: %w", reason, b.err)
	}
}

// isPending reports whether b is to be sent now. Without a producer ID, a leader would store a second copy.
func (b *batch) isPending() bool {
	return transient(b.err) && (!b.unknown || b.data.ProducerID() >= 0)
}

// mayHaveWritten reports whether a leader can give this result for a batch that it has appended.
func mayHaveWritten(code int16) bool {
	switch err := kerr.TypedErrorForCode(code); err {
	case nil, kerr.NotEnoughReplicas, kerr.LeaderNotAvailable, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID,
		kerr.ThrottlingQuotaExceeded, kerr.CorruptMessage:
		return false
	default:
		return err.Retriable || err == kerr.UnknownServerError || err == kerr.DuplicateSequenceNumber
	}
}

// dropRefusedSequence prepares b for another attempt if the leader has refused only its sequence: it has no room for
// the producer, or lacks an earlier batch that had acks 1. The caller did not ask for a producer, and must not fail.
func (p *publication) dropRefusedSequence(b *batch) {
	if b.sequence == nil || b.err == nil || b.unknown {
		return
	}
	switch gateway.Classify(b.err).Status {
	case http.StatusConflict:
		p.sequencer.restart(b.sequence)
	case http.StatusTooManyRequests:
		p.sequencer.release(b.sequence, 0)
	default:
		return
	}
	b.sequence, b.err = nil, errUnacknowledged
	b.data.SetProducer(-1, -1)
}

func (p *publication) releaseSequences() {
	for _, b := range p.batches {
		switch {
		case b.sequence == nil:
		case b.err == nil:
			p.sequencer.release(b.sequence, len(b.messages))
		case b.unknown:
			p.sequencer.restart(b.sequence)
		default:
			p.sequencer.release(b.sequence, 0)
		}
	}
}
