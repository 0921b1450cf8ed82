#!/usr/bin/env bash
# Apache Kafka 4.4.0, StreamsGroupHeartbeat (KIP-1071) from an application that sets application.server.
#
# If a source topic is missing, a member is admitted and receives the status MISSING_SOURCE_TOPICS (1), which names the
# topic. A member with a user endpoint gets UNKNOWN_SERVER_ERROR instead, and no status.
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
        for (String group : List.of("without endpoint", "with endpoint")) {
            var source = new StreamsGroupHeartbeatRequestData.Subtopology().setSubtopologyId("0").setSourceTopics(List.of("missing"));
            var endpoint = new StreamsGroupHeartbeatRequestData.Endpoint().setHost("localhost").setPort(8080);
            var join = new StreamsGroupHeartbeatRequestData().setGroupId(group).setMemberId("member").setMemberEpoch(0)
                .setEndpointInformationEpoch(-1).setRebalanceTimeoutMs(30000).setProcessId("process").setClientTags(List.of())
                .setActiveTasks(List.of()).setStandbyTasks(List.of()).setWarmupTasks(List.of())
                .setTopology(new StreamsGroupHeartbeatRequestData.Topology().setSubtopologies(List.of(source)))
                .setUserEndpoint(group.equals("with endpoint") ? endpoint : null);
            var data = ((StreamsGroupHeartbeatResponse) send(port, new StreamsGroupHeartbeatRequest(join, (short) 1))).data();
            boolean told = data.status() != null && data.status().stream().anyMatch(s -> s.statusCode() == 1);
            System.out.println(group + ": " + Errors.forCode(data.errorCode()) + ", missing source reported: " + told);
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
want='without endpoint: NONE, missing source reported: true
with endpoint: UNKNOWN_SERVER_ERROR, missing source reported: false'
got=$(java -cp './*' Main.java)
echo "$got"
[ "$got" = "$want" ]
