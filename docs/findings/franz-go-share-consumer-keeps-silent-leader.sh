#!/usr/bin/env bash
# franz-go 1.22.2 with its own kfake cluster: when a replaced leader stops responding, a consumer finds the new one after
# its request timeout, but a share consumer often only at the next periodic metadata refresh (5 minutes by default).
#
# The client gives up a ShareFetch 5 s after its MaxWait, and sends the next one to the same broker. Only an error of
# the connection makes it refresh its metadata. That comes first if RequestTimeoutOverhead, by default 10 s, is below
# 5 s.
#
# Needs Go, and takes a minute. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const refresh = 25 * time.Second

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func isLate(opts ...kgo.Opt) bool {
	ctx, cluster := context.Background(), must(kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "t")))
	client := func(opts ...kgo.Opt) *kgo.Client {
		return must(kgo.NewClient(append(opts, kgo.SeedBrokers(cluster.ListenAddrs()...),
			kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))...))
	}
	producer, began := client(), time.Now()
	go func() {
		for range time.Tick(100 * time.Millisecond) {
			producer.Produce(ctx, &kgo.Record{Topic: "t"}, nil)
		}
	}()
	consumer := client(append(opts, kgo.ConsumeTopics("t"), kgo.MetadataMaxAge(refresh))...)
	must(0, consumer.PollFetches(ctx).Err())

	old := cluster.LeaderFor("t", 0)
	var move sync.Once
	cluster.Control(func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		isFetch := r.Key() == kmsg.Fetch.Int16() || r.Key() == kmsg.ShareFetch.Int16()
		if !isFetch || cluster.CurrentNode() != old {
			return nil, nil, false
		}
		move.Do(func() { go cluster.MoveTopicPartition("t", 0, 1-old) })
		return nil, nil, true // no response
	})
	for caughtUp := false; !caughtUp; {
		for r := range consumer.PollFetches(ctx).RecordsAll() {
			caughtUp = caughtUp || r.LeaderEpoch > 0
		}
	}
	return time.Since(began) >= refresh
}

func report(name string, opts ...kgo.Opt) {
	var late atomic.Int32
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			if isLate(opts...) {
				late.Add(1)
			}
		})
	}
	wg.Wait()
	fmt.Fprintf(os.Stderr, "%s: %d of 10\n", name, late.Load())
	fmt.Printf("%s waits for the periodic refresh: %t\n", name, late.Load() > 0)
}

func main() {
	report("a consumer")
	report("a share consumer", kgo.ShareGroup("g"))
	report("a share consumer with 2 s", kgo.ShareGroup("g"), kgo.RequestTimeoutOverhead(2*time.Second))
}
GO
pkg=github.com/twmb/franz-go/pkg
{
	go mod init finding
	go get $pkg/kgo@v1.22.2 $pkg/kfake@v0.0.0-20260918054303-01f206a7e32c
	go build -o client .
} >&2
want='a consumer waits for the periodic refresh: false
a share consumer waits for the periodic refresh: true
a share consumer with 2 s waits for the periodic refresh: false'
got=$(timeout 120 ./client)
echo "$got"
[ "$got" = "$want" ]
