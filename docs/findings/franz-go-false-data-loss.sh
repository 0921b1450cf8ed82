#!/usr/bin/env bash
# franz-go 1.22.2 with its own kfake cluster: a consumer gets ErrDataLoss although the log was never truncated.
#
# The client advances its offset past a transaction marker, but takes its leader epoch only from the records that it
# returns. If the marker is in a later epoch than they are, the next change of leader validates the new offset against
# the old epoch (KIP-320). With KeepControlRecords, the marker is returned and there is no error.
#
# Needs Go. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func run(name string, opts ...kgo.Opt) {
	ctx, cluster := context.Background(), must(kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "t")))
	client := func(opts ...kgo.Opt) *kgo.Client {
		return must(kgo.NewClient(append(opts, kgo.SeedBrokers(cluster.ListenAddrs()...),
			kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))...))
	}
	moveLeader := func() { must(0, cluster.MoveTopicPartition("t", 0, 1-cluster.LeaderFor("t", 0))) }
	producer := client(kgo.TransactionalID("x"))
	must(0, producer.BeginTransaction())
	must(0, producer.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
	moveLeader()
	must(0, producer.EndTransaction(ctx, kgo.TryCommit))

	// The record is in epoch 0 and the marker in epoch 1. kfake's own response is wrong for the latter.
	cluster.ControlKey(kmsg.OffsetForLeaderEpoch.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		epoch := r.(*kmsg.OffsetForLeaderEpochRequest).Topics[0].Partitions[0].LeaderEpoch
		fmt.Printf("%s: asks where epoch %d ends\n", name, epoch)
		resp := r.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
		resp.Topics = []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "t",
			Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{LeaderEpoch: epoch, EndOffset: int64(epoch) + 1}},
		}}
		return resp, nil, true
	})
	consumer := client(append(opts, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	must(0, consumer.PollFetches(ctx).Err())
	moveLeader()
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	fmt.Printf("%s: %v\n", name, consumer.PollFetches(ctx).Err())
}

func main() {
	run("default")
	run("KeepControlRecords", kgo.KeepControlRecords())
}
GO
pkg=github.com/twmb/franz-go/pkg
{
	go mod init finding
	go get $pkg/kgo@v1.22.2 $pkg/kfake@v0.0.0-20260918054303-01f206a7e32c
	go build -o client .
} >&2
want='default: asks where epoch 0 ends
default: topic t partition 0 lost records; the client consumed to offset 2 epoch 0 but was reset to offset 1 epoch 0
KeepControlRecords: asks where epoch 1 ends
KeepControlRecords: context deadline exceeded'
got=$(./client)
echo "$got"
[ "$got" = "$want" ]
