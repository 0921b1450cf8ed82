#!/usr/bin/env bash
# franz-go 1.22.2: NewClient writes to the list of codecs that was passed to ProducerBatchCompression.
#
# It removes duplicates in place, and stores each element even if there is only one. So the caller's slice changes, and
# goroutines that create clients from one shared list of options have a data race.
#
# Needs Go. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >main.go <<'GO'
package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	zstd, snappy := kgo.ZstdCompression(), kgo.SnappyCompression()
	names := map[kgo.CompressionCodec]string{zstd: "zstd", snappy: "snappy"}
	codecs := []kgo.CompressionCodec{zstd, zstd, snappy}
	option := kgo.ProducerBatchCompression(codecs...)
	fmt.Println("before:", names[codecs[0]], names[codecs[1]], names[codecs[2]])
	client, err := kgo.NewClient(option)
	if err != nil {
		panic(err)
	}
	client.Close()
	fmt.Println("after:", names[codecs[0]], names[codecs[1]], names[codecs[2]])
}
GO
{
	go mod init finding
	go get github.com/twmb/franz-go/pkg/kgo@v1.22.2
	go build -o client .
} >&2
want='before: zstd zstd snappy
after: zstd snappy snappy'
got=$(./client)
echo "$got"
[ "$got" = "$want" ]
