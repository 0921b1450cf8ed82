#!/usr/bin/env bash
# Apache Kafka 4.4.0, transactional Produce to a partition that is not in an open transaction, as with a late write.
#
# KIP-890 returns TRANSACTION_ABORTABLE from Produce v11 on, and INVALID_TXN_STATE to older clients, which do not know
# the new code. That holds for one producer. With unrelated producers on other versions, each sometimes gets
# the code meant for another.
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
import java.util.concurrent.*;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.Time;

public class Main {
    static void run(int port, Admin admin) throws Exception {
        var producers = new ArrayList<Callable<String>>();
        for (short version : new short[] {9, 10, 11}) {
            String id = "v" + version;
            long producerId = admin.fenceProducers(List.of(id)).producerId(id).get();
            producers.add(() -> {
                var seen = new TreeSet<Errors>();
                for (int i = 0; i < 300; i++) {
                    var records = MemoryRecords.withTransactionalRecords(Compression.NONE, producerId, (short) 0, 0,
                        new SimpleRecord(1000, new byte[1]));
                    var data = new ProduceRequestData().setTransactionalId(id).setAcks((short) -1).setTimeoutMs(30000);
                    data.topicData().add(new ProduceRequestData.TopicProduceData().setName("t")
                        .setPartitionData(List.of(new ProduceRequestData.PartitionProduceData().setRecords(records))));
                    seen.addAll(send(port, new ProduceRequest(data, version)).errorCounts().keySet());
                }
                return id + " " + seen;
            });
        }
        for (var producer : producers) {
            System.out.println("alone: " + producer.call());
        }
        for (var result : Executors.newCachedThreadPool().invokeAll(producers)) {
            System.out.println("together: " + result.get());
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
            "transaction.state.log.replication.factor", "1", "transaction.state.log.min.isr", "1",
            "transaction.state.log.num.partitions", "1"));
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
want='alone: v9 [INVALID_TXN_STATE]
alone: v10 [INVALID_TXN_STATE]
alone: v11 [TRANSACTION_ABORTABLE]
together: v9 [INVALID_TXN_STATE, TRANSACTION_ABORTABLE]
together: v10 [INVALID_TXN_STATE, TRANSACTION_ABORTABLE]
together: v11 [INVALID_TXN_STATE, TRANSACTION_ABORTABLE]'
got=$(java -cp './*' Main.java)
echo "$got"
[ "$got" = "$want" ]
