package recipes

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// With "-tags synctests", this search runs in virtual time.
func TestSearchFranz(t *testing.T) { searchRelay(t, franzPublisher, franzRelay) }

func franzPublisher(t testing.TB, c *ht.Cluster) func(key, value []byte) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.Dialer(c.Dial))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return func(key, value []byte) error {
		payment := &kgo.Record{Topic: "payments", Key: key, Value: value}
		if err := client.ProduceSync(t.Context(), payment).FirstErr(); err != nil {
			t.Fatal(err) // franz-go outlasts every fault without the caller's help.
		}
		return nil
	}
}

func franzRelay(ctx context.Context, p *ht.Process) error {
	options := []kgo.Opt{
		kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial),
		kgo.ConsumerGroup("relay"), kgo.ConsumeTopics("payments"), kgo.DisableAutoCommit(),
	}
	if *bug == "acks1" {
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	defer context.AfterFunc(ctx, client.Close)() // Only Close interrupts ProduceSync.
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, payment := range fetches.Records() {
			receipt := &kgo.Record{Topic: "receipts", Key: payment.Key, Value: payment.Value}
			if *bug == "noflush" {
				client.Produce(ctx, receipt, nil)
			} else if err := client.ProduceSync(ctx, receipt).FirstErr(); err != nil {
				return err
			}
		}
		if err := client.CommitRecords(ctx, fetches.Records()...); err != nil {
			return err
		}
	}
}
