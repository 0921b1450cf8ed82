#!/usr/bin/env bash
# Apache Kafka 4.4.0, ListOffsets for the largest timestamp (KIP-734) after DeleteRecords.
#
# The lookup ignores the log start offset, so it can return a deleted record instead of the newest remaining one. A
# consumer that seeks there is out of range. An ordinary lookup by time does skip deleted records.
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
import java.net.*;
import java.nio.file.*;
import java.util.*;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Time;

public class Main {
    static void run(int port, Admin admin) throws Exception {
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", "127.0.0.1:" + port),
            new StringSerializer(), new StringSerializer());
        for (long timestamp : new long[] {9000, 1000, 2000}) {
            producer.send(new ProducerRecord<>("t", 0, timestamp, "key", "value")).get();
        }
        var tp = new TopicPartition("t", 0);
        admin.deleteRecords(Map.of(tp, RecordsToDelete.beforeOffset(1))).all().get();
        for (var spec : List.of(OffsetSpec.earliest(), OffsetSpec.forTimestamp(9000), OffsetSpec.maxTimestamp())) {
            var found = admin.listOffsets(Map.of(tp, spec)).partitionResult(tp).get();
            System.out.println(spec.getClass().getSimpleName() + ": offset " + found.offset());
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
want='EarliestSpec: offset 1
TimestampSpec: offset -1
MaxTimestampSpec: offset 0'
got=$(java -cp './*' Main.java)
echo "$got"
[ "$got" = "$want" ]
