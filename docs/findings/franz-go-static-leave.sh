#!/usr/bin/env bash
# franz-go 1.22.2 with Apache Kafka 4.4.0: a static member of a KIP-848 group cannot leave.
#
# The client sends ConsumerGroupHeartbeat with epoch -2 but without its instance ID, and Kafka rejects that. Close does
# not report the error. The instance ID stays taken until the session expires, so a restart gets no partitions.
#
# Needs Go, Java 17, Maven and the loopback ports 19592 and 19593. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
cat >pom.xml <<'XML'
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>finding</groupId><artifactId>finding</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>4.4.0</version></dependency>
  </dependencies>
</project>
XML
mvn -q -B dependency:copy-dependencies -DoutputDirectory=jars >&2
cat >main.go <<'GO'
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func member() *kgo.Client {
	cl, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:19592"), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("t"),
		kgo.ConsumerGroup("g"), kgo.InstanceID("i"), kgo.ServerSideBalancer(), kgo.DisableAutoCommit())
	if err != nil {
		panic(err)
	}
	return cl
}

func show(what string, err error) {
	var code *kerr.Error
	if errors.As(err, &code) {
		err = errors.New(code.Message)
	}
	fmt.Printf("%s: %v\n", what, err)
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	first := member()
	show("produce", first.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
	for first.PollFetches(ctx).Empty() && ctx.Err() == nil {
	}
	show("leave", first.LeaveGroupContext(ctx))
	first.Close()
	show("restart", member().PollFetches(ctx).Err())
}
GO
{ go mod init finding && go get github.com/twmb/franz-go/pkg/kgo@v1.22.2 && go build -o client .; } >&2
cat >server.properties <<PROPERTIES
process.roles=broker,controller
node.id=1
log.dirs=$work/data
listeners=PLAINTEXT://127.0.0.1:19592,CONTROLLER://127.0.0.1:19593
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:19593
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
PROPERTIES
java -cp 'jars/*' kafka.tools.StorageTool format -t cmVmZXJlbmNlLWNsdXN0cg -c server.properties >&2
java -cp 'jars/*' kafka.Kafka server.properties >&2 &
until (: </dev/tcp/127.0.0.1/19592) 2>/dev/null; do
	kill -0 $!
	sleep 1
done
want='produce: <nil>
leave: INVALID_REQUEST
restart: UNRELEASED_INSTANCE_ID'
got=$(./client)
echo "$got"
[ "$got" = "$want" ]
