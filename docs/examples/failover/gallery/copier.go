package gallery

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// Copier writes exactly one invoice for each order, in transactions. Each instance has its own transactional ID, so
// only the group can fence one that has lost its partitions (KIP-447).
type Copier struct {
	// NoGeneration is the bug: offsets are sent with the group ID alone, as with the old form of Java's
	// sendOffsetsToTransaction. A zombie can then commit orders that another instance has processed.
	NoGeneration bool
}

// Run returns when ctx ends or an error occurs.
func (c Copier) Run(ctx context.Context, env Env) error {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 5) // later versions name topics by ID
	client, err := kgo.NewClient(env.consumerOptions(ctx, kgo.MaxVersions(versions),
		kgo.TransactionalID(env.Name), kgo.TransactionTimeout(30*time.Second), kgo.BlockRebalanceOnPoll())...)
	if err != nil {
		return err
	}
	defer closeOnExit(ctx, client.CloseAllowingRebalance)()
	if _, _, err := client.ProducerID(ctx); err != nil { // ends the transaction of the previous process
		return err
	}
	return poll(ctx, client, func(orders []*kgo.Record) error {
		offsets := kmsg.NewPtrTxnOffsetCommitRequest()
		offsets.TransactionalID, offsets.Group = env.Name, "shop"
		if !c.NoGeneration {
			offsets.MemberID, offsets.Generation = client.GroupMetadata()
		}
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := invoice(ctx, client, orders); err != nil {
			return err
		}
		if err := sendOffsets(ctx, client, offsets, orders); err != nil {
			return err
		}
		return client.EndTransaction(ctx, kgo.TryCommit)
	})
}

// sendOffsets adds the offsets after the orders to the open transaction.
func sendOffsets(
	ctx context.Context, client *kgo.Client, req *kmsg.TxnOffsetCommitRequest, orders []*kgo.Record,
) error {
	id, epoch, err := client.ProducerID(ctx)
	if err != nil {
		return err
	}
	req.ProducerID, req.ProducerEpoch = id, epoch
	topic := kmsg.TxnOffsetCommitRequestTopic{Topic: "orders"}
	for i, order := range orders {
		if i == len(orders)-1 || orders[i+1].Partition != order.Partition {
			topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{
				Partition: order.Partition, Offset: order.Offset + 1, LeaderEpoch: order.LeaderEpoch,
			})
		}
	}
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
	}
	return nil
}
