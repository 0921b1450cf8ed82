#!/usr/bin/env bash
# Apache Kafka 4.4.0, a consumer at the end of a partition that is being written.
#
# A Fetch response can have records at and above its own high watermark, because the broker notes the high watermark
# before it reads the log. The Java consumer then reports a negative lag. It is a race, so this tries for five minutes.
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
import java.time.Duration;
import java.util.*;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Time;

public class Main {
    static void run(int port) throws Exception {
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", "127.0.0.1:" + port),
            new StringSerializer(), new StringSerializer());
        var writer = new Thread(() -> {
            while (true) {
                producer.send(new ProducerRecord<>("t", 0, "key", "value"));
                producer.flush();
            }
        });
        writer.start();
        var tp = new TopicPartition("t", 0);
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", "127.0.0.1:" + port, "fetch.max.wait.ms", "0"),
            new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(tp));
        for (long end = System.currentTimeMillis() + 300_000; System.currentTimeMillis() < end; ) {
            if (!consumer.poll(Duration.ofMillis(100)).isEmpty() && consumer.currentLag(tp).orElse(0) < 0) {
                System.out.println("the lag is negative");
                return;
            }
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
            admin.createTopics(List.of(new NewTopic("t", 1, (short) 1))).all().get();
            run(port);
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }
}
JAVA
want='the lag is negative'
got=$(java -cp './*' Main.java)
echo "$got"
[ "$got" = "$want" ]
