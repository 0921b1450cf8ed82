#!/usr/bin/env bash
# Apache Kafka 4.4.0, Produce from an idempotent producer to a CreateTime topic.
#
# The protocol defines LogAppendTimeMs as -1 for such a topic. For a retried batch, the broker returns the batch's
# largest timestamp instead, so a client that trusts the field reports that timestamp for every record of the batch.
#
# Needs Java 17 and Maven. Runs one broker on loopback. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
echo '<project><modelVersion>4.0.0</modelVersion><groupId>x</groupId><artifactId>x</artifactId><version>1</version>
<dependencies><dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>4.4.0</version>
</dependency></dependencies></project>' >pom.xml
mvn -q -B dependency:copy-dependencies -DoutputDirectory=. >&2
cat >Main.java <<'JAVA'
import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.*;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.Time;

public class Main {
    static void run(int port, Admin admin) throws Exception {
        for (int acknowledged = 0, tries = 0; acknowledged < 2 && tries < 300; tries++, Thread.sleep(100)) {
            var records = MemoryRecords.withIdempotentRecords(Compression.NONE, 7, (short) 0, 0,
                new SimpleRecord(1000, new byte[1]), new SimpleRecord(2000, new byte[1]));
            var data = new ProduceRequestData().setAcks((short) -1).setTimeoutMs(30000);
            data.topicData().add(new ProduceRequestData.TopicProduceData().setName("t")
                .setPartitionData(List.of(new ProduceRequestData.PartitionProduceData().setRecords(records))));
            var response = (ProduceResponse) send(port, new ProduceRequest(data, (short) 12));
            var p = response.data().responses().iterator().next().partitionResponses().get(0);
            if (p.errorCode() == 0) {
                System.out.println(++acknowledged + ": offset " + p.baseOffset() + ", append time " + p.logAppendTimeMs());
            }
        }
    }

    static AbstractResponse send(int port, AbstractRequest request) throws Exception {
        var header = new RequestHeader(request.apiKey(), request.version(), "test", 1);
        var frame = request.serializeWithHeader(header);
        try (var socket = new Socket("127.0.0.1", port)) {
            socket.getOutputStream().write(ByteBuffer.allocate(4 + frame.limit()).putInt(frame.limit()).put(frame).array());
            var in = new DataInputStream(socket.getInputStream());
            return AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
        }
    }

    public static void main(String[] args) throws Exception {
        int port, controller;
        try (var a = new ServerSocket(0); var b = new ServerSocket(0)) {
            port = a.getLocalPort();
            controller = b.getLocalPort();
        }
        var config = new Properties();
        config.putAll(Map.of("process.roles", "broker,controller", "node.id", "1", "log.dirs", "data",
            "listeners", "PLAINTEXT://127.0.0.1:" + port + ",CONTROLLER://127.0.0.1:" + controller,
            "controller.listener.names", "CONTROLLER", "controller.quorum.voters", "1@127.0.0.1:" + controller,
            "offsets.topic.replication.factor", "1", "offsets.topic.num.partitions", "1"));
        config.store(Files.newOutputStream(Path.of("config")), null);
        try {
            kafka.tools.StorageTool.execute("format -t cmVmZXJlbmNlLWNsdXN0cg -c config".split(" "), System.err);
            new KafkaRaftServer(KafkaConfig.fromProps(config), Time.SYSTEM).startup();
            var admin = Admin.create(Map.of("bootstrap.servers", "127.0.0.1:" + port));
            admin.createTopics(List.of(new NewTopic("t", 1, (short) 1).configs(Map.of("retention.ms", "-1")))).all().get();
            run(port, admin);
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }
}
JAVA
want='1: offset 0, append time -1
2: offset 0, append time 2000'
got=$(java -cp './*' Main.java)
echo "$got"
[ "$got" = "$want" ]
