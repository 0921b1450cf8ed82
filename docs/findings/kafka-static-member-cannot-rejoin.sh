#!/usr/bin/env bash
# Apache Kafka 4.4.0, ConsumerGroupHeartbeat (KIP-848) with a group instance ID.
#
# A member joins with epoch 0, and sends the same request again if the response is lost. That works for a dynamic
# member. A static member is told that its instance ID is in use, although its own member ID is the one that holds it.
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
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.Time;

public class Main {
    static void run(int port, Admin admin) throws Exception {
        admin.listConsumerGroupOffsets("any").all().get(); // waits for the coordinator
        for (String group : List.of("dynamic", "dynamic", "static", "static")) {
            var join = new ConsumerGroupHeartbeatRequestData().setGroupId(group).setMemberId("member").setMemberEpoch(0)
                .setInstanceId(group.equals("static") ? "instance" : null).setRebalanceTimeoutMs(30000)
                .setSubscribedTopicNames(List.of("t")).setTopicPartitions(List.of());
            var response = (ConsumerGroupHeartbeatResponse) send(port, new ConsumerGroupHeartbeatRequest(join, (short) 1));
            System.out.println(group + ": " + Errors.forCode(response.data().errorCode()));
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
want='dynamic: NONE
dynamic: NONE
static: NONE
static: UNRELEASED_INSTANCE_ID'
got=$(java -cp './*' Main.java)
echo "$got"
[ "$got" = "$want" ]
