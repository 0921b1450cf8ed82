#!/usr/bin/env bash
# franz-go 1.22.2 with its own kfake cluster: an admin client keeps using a coordinator that has left the cluster.
#
# A dial error removes the cached coordinator for OffsetCommit, but not for sharded requests such as OffsetFetch. Every
# call fails until something else refreshes the broker list. kadm's BrokerMetadata does not, as it reads a cache.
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
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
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

func main() {
	ctx, cluster := context.Background(), must(kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, "t")))
	client := func() *kgo.Client { return must(kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))) }
	fetch := func(what string, cl *kgo.Client) {
		_, err := kadm.NewClient(cl).FetchOffsets(ctx, "g")
		if errors.Is(err, syscall.ECONNREFUSED) {
			err = syscall.ECONNREFUSED
		}
		fmt.Printf("%s: %v\n", what, err)
	}
	old := client()
	must(kadm.NewClient(old).CommitOffsets(ctx, "g", kadm.Offsets{"t": {0: {Topic: "t", LeaderEpoch: -1}}}))
	fetch("before", old)
	must(0, cluster.RemoveNode(cluster.CoordinatorFor("g")))
	time.Sleep(65 * time.Second) // kfake leaves the node's connections open until the client finds them idle
	fetch("new client", client())
	fetch("old client", old)
	fmt.Println("brokers:", len(must(kadm.NewClient(old).BrokerMetadata(ctx)).Brokers))
	fetch("after BrokerMetadata", old)
	fmt.Println("brokers:", len(must(kmsg.NewPtrMetadataRequest().RequestWith(ctx, old)).Brokers))
	fetch("after a Metadata request", old)
}
GO
pkg=github.com/twmb/franz-go/pkg
{
	go mod init finding
	go get $pkg/kgo@v1.22.2 $pkg/kadm@v1.19.0 $pkg/kfake@v0.0.0-20260918054303-01f206a7e32c
	go build -o client .
} >&2
want='before: <nil>
new client: <nil>
old client: connection refused
brokers: 3
after BrokerMetadata: connection refused
brokers: 2
after a Metadata request: <nil>'
got=$(./client)
echo "$got"
[ "$got" = "$want" ]
