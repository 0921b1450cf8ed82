#!/usr/bin/env bash
# Apache Iceberg's sink for Kafka Connect 1.12.0 on Kafka 4.3.2: a table that outlives its cluster loses records.
#
# The table stores the offset up to which the sink's control topic has been committed, but no topic ID or cluster ID. In
# a cluster whose control topic is shorter, such as a new or a restored one, the sink takes each announcement of a file
# for an old one. It commits its group's offsets, the task keeps running, and the table does not get the records.
#
# Needs Java 17 and Maven. Runs two brokers on loopback, one after the other. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
{
	echo '<project><modelVersion>4.0.0</modelVersion><groupId>x</groupId><artifactId>x</artifactId><version>1</version>'
	echo '<dependencies>'
	for artifact in iceberg:iceberg-{kafka-connect,parquet,orc}:1.12.0 hadoop:hadoop-client-{api,runtime}:3.4.1 \
		kafka:{kafka_2.13,connect-runtime}:4.3.2; do
		IFS=: read -r group name version <<<"$artifact"
		echo "<dependency><groupId>org.apache.$group</groupId><artifactId>$name</artifactId>"
		echo "<version>$version</version></dependency>"
	done
	echo '</dependencies></project>'
} >pom.xml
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
    static String write(String file, String text) throws Exception {
        return Files.writeString(Path.of(file), text).toString();
    }

    static long committed(Admin admin, String group, String topic) throws Exception {
        var offsets = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
        var offset = offsets.get(new TopicPartition(topic, 0));
        return offset == null ? 0 : offset.offset();
    }

    // Gives ten records to a sink whose control topic has had a number of earlier messages.
    static void run(String name, String address, int earlier) throws Exception {
        var admin = Admin.create(Map.of("bootstrap.servers", address));
        admin.createTopics(List.of(new NewTopic("t", 1, (short) 1), new NewTopic("control-iceberg", 1, (short) 1)))
            .all().get();
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", address), new StringSerializer(),
            new StringSerializer());
        for (int i = 0; i < earlier; i++) producer.send(new ProducerRecord<>("control-iceberg", "")).get();
        var control = new TopicPartition("control-iceberg", 0);
        admin.deleteRecords(Map.of(control, RecordsToDelete.beforeOffset(earlier))).all().get();

        String worker = write("worker", "bootstrap.servers=" + address + "\n" + """
            listeners=http://127.0.0.1:0
            plugin.discovery=service_load
            offset.flush.interval.ms=1000
            offset.storage.file.filename=offsets
            key.converter=org.apache.kafka.connect.storage.StringConverter
            value.converter=org.apache.kafka.connect.json.JsonConverter
            value.converter.schemas.enable=false
            """);
        String sink = write("sink", "iceberg.kafka.bootstrap.servers=" + address + "\n" +
            "iceberg.catalog.warehouse=" + Path.of("warehouse").toAbsolutePath() + "\n" + """
            name=s
            connector.class=org.apache.iceberg.connect.IcebergSinkConnector
            topics=t
            iceberg.tables=db.t
            iceberg.tables.auto-create-enabled=true
            iceberg.catalog.type=hadoop
            iceberg.control.commit.interval-ms=500
            iceberg.control.commit.timeout-ms=3000
            """);
        new Thread(() -> org.apache.kafka.connect.cli.ConnectStandalone.main(new String[] {worker, sink})).start();
        while (committed(admin, "connect-s-coord", "control-iceberg") <= earlier) Thread.sleep(200);

        for (int i = 0; i < 10; i++) producer.send(new ProducerRecord<>("t", "{\"id\":" + i + "}")).get();
        while (committed(admin, "connect-s", "t") < 10) Thread.sleep(200);
        long announced = admin.listOffsets(Map.of(control, OffsetSpec.latest())).all().get().get(control).offset();
        while (committed(admin, "connect-s-coord", "control-iceberg") < announced) Thread.sleep(200);

        var table = new org.apache.iceberg.hadoop.HadoopTables().load(Path.of("warehouse/db/t").toAbsolutePath() + "");
        System.out.println(name + ": 10 records consumed, " + table.currentSnapshot().summary().get("total-records") +
            " rows in the table");
    }

    public static void main(String[] args) throws Exception {
        int port, controller;
        try (var a = new ServerSocket(0); var b = new ServerSocket(0)) {
            port = a.getLocalPort();
            controller = b.getLocalPort();
        }
        var config = new Properties();
        config.putAll(Map.of("process.roles", "broker,controller", "node.id", "1", "log.dirs", args[0],
            "listeners", "PLAINTEXT://127.0.0.1:" + port + ",CONTROLLER://127.0.0.1:" + controller,
            "controller.listener.names", "CONTROLLER", "controller.quorum.voters", "1@127.0.0.1:" + controller,
            "offsets.topic.replication.factor", "1", "offsets.topic.num.partitions", "1"));
        config.putAll(Map.of("transaction.state.log.replication.factor", "1", "transaction.state.log.min.isr", "1",
            "transaction.state.log.num.partitions", "1", "group.initial.rebalance.delay.ms", "0"));
        config.store(Files.newOutputStream(Path.of("config")), null);
        try {
            String id = org.apache.kafka.common.Uuid.randomUuid().toString();
            kafka.tools.StorageTool.execute(new String[] {"format", "-t", id, "-c", "config"}, System.err);
            new KafkaRaftServer(KafkaConfig.fromProps(config), Time.SYSTEM).startup();
            run(args[0], "127.0.0.1:" + port, Integer.parseInt(args[1]));
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }
}
JAVA
want='first: 10 records consumed, 10 rows in the table
second: 10 records consumed, 10 rows in the table'
javac -proc:none -cp './*' Main.java
got=$(timeout 600 java -cp '.:./*' Main first 1000 && timeout 600 java -cp '.:./*' Main second 0)
echo "$got"
[ "$got" = "$want" ]
