#!/usr/bin/env bash
# Apache Kafka 4.4.0, a coordinator that has lost its connection to the controller and has been replaced.
#
# A transactional processor resumes at the offset that OffsetFetch with RequireStable returns (KIP-447). The old group
# coordinator returns an offset that a completed transaction has superseded, without an error. The old transaction
# coordinator rejects the newest producer of a transactional ID as fenced, which is fatal to that producer.
#
# Needs Java 17 and Maven. Runs a controller and three brokers on loopback. The output seen is in $want.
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
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Time;

public class Main {
    static final TopicPartition T = new TopicPartition("t", 0);
    static final int[] ports = new int[4]; // the controller, then the brokers
    static volatile boolean cut;

    static void run() throws Exception {
        var admin = Admin.create(Map.of("bootstrap.servers", address(2)));
        for (String topic : List.of("t", "__consumer_offsets", "__transaction_state")) {
            var replicas = topic.equals("t") ? List.of(2, 3) : List.of(1, 2, 3);
            admin.createTopics(List.of(new NewTopic(topic, Map.of(0, replicas)))).all().get();
        }
        commit(10);
        var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", address(2), "group.id", "g",
            "isolation.level", "read_committed", "enable.auto.commit", "false"),
            new StringDeserializer(), new StringDeserializer());
        System.out.println("consumer, before: " + consumer.committed(Set.of(T)).get(T).offset());

        cut = true;
        while (!fetch(2).startsWith("10 ")) Thread.sleep(200); // until broker 2 is the coordinator
        Thread.sleep(2000);
        admin = Admin.create(Map.of("bootstrap.servers", address(2)));
        commit(20);
        var producer = admin.describeTransactions(List.of("x")).description("x").get();
        while (!fetch(2).startsWith("20 ")) Thread.sleep(200);
        Thread.sleep(30000); // longer than any session or quorum timeout

        System.out.println("consumer, after: " + consumer.committed(Set.of(T)).get(T).offset());
        for (int broker : List.of(1, 2)) {
            var add = new AddOffsetsToTxnRequestData().setTransactionalId("x").setGroupId("g")
                .setProducerId(producer.producerId()).setProducerEpoch((short) producer.producerEpoch());
            String offset = fetch(broker);
            var added = (AddOffsetsToTxnResponse) send(ports[broker], new AddOffsetsToTxnRequest(add, (short) 3));
            System.out.println("broker " + broker + ": OffsetFetch " + offset + ", AddOffsetsToTxn "
                + Errors.forCode(added.data().errorCode()));
        }
    }

    static void commit(long offset) {
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", address(2), "transactional.id", "x"),
                new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(Map.of(T, new OffsetAndMetadata(offset)), new ConsumerGroupMetadata("g"));
            producer.commitTransaction();
        }
    }

    static String fetch(int broker) throws Exception {
        var data = new OffsetFetchRequestData().setRequireStable(true);
        data.groups().add(new OffsetFetchRequestData.OffsetFetchRequestGroup().setGroupId("g").setTopics(null));
        var request = OffsetFetchRequest.Builder.forTopicNames(data, true).build((short) 9);
        var group = ((OffsetFetchResponse) send(ports[broker], request)).data().groups().get(0);
        if (group.topics().isEmpty()) return Errors.forCode(group.errorCode()).name();
        var partition = group.topics().get(0).partitions().get(0);
        return partition.committedOffset() + " " + Errors.forCode(partition.errorCode());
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

    static String address(int node) {
        return "127.0.0.1:" + ports[node];
    }

    // proxy forwards connections to the controller, which advertises it. Once cut is set, it drops those of broker 1.
    static String proxy() throws Exception {
        var listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        new Thread(() -> {
            while (true) {
                try {
                    var in = listener.accept();
                    var request = new DataInputStream(in.getInputStream());
                    byte[] first = request.readNBytes(request.readInt());
                    boolean breaks = RequestHeader.parse(ByteBuffer.wrap(first)).clientId().matches("(.*-)?1");
                    var out = new Socket("127.0.0.1", ports[0]);
                    new DataOutputStream(out.getOutputStream()).writeInt(first.length);
                    out.getOutputStream().write(first);
                    forward(in, out, breaks);
                    forward(out, in, breaks);
                } catch (IOException e) { // the node connects again
                }
            }
        }).start();
        return "127.0.0.1:" + listener.getLocalPort();
    }

    static void forward(Socket from, Socket to, boolean breaks) {
        new Thread(() -> {
            try (from; to) {
                var buffer = new byte[65536];
                for (int n; (n = from.getInputStream().read(buffer)) > 0 && !(breaks && cut);) {
                    to.getOutputStream().write(buffer, 0, n);
                }
            } catch (IOException e) { // the other direction has closed the sockets
            }
        }).start();
    }

    static void start(int node, String controller) throws Exception {
        var config = new Properties();
        config.putAll(Map.of("process.roles", node == 0 ? "controller" : "broker", "node.id", "" + node,
            "log.dirs", "data" + node, "listeners", (node == 0 ? "CONTROLLER://" : "PLAINTEXT://") + address(node),
            "controller.listener.names", "CONTROLLER", "controller.quorum.voters", "0@" + controller,
            "offsets.topic.num.partitions", "1", "transaction.state.log.num.partitions", "1",
            "min.insync.replicas", "2", "log.cleaner.enable", "false"));
        if (node == 0) config.put("advertised.listeners", "CONTROLLER://" + controller);
        config.store(Files.newOutputStream(Path.of("config")), null);
        kafka.tools.StorageTool.execute("format -t cmVmZXJlbmNlLWNsdXN0cg -c config".split(" "), System.err);
        new KafkaRaftServer(KafkaConfig.fromProps(config), Time.SYSTEM).startup();
    }

    public static void main(String[] args) throws Exception {
        try (var a = new ServerSocket(0); var b = new ServerSocket(0); var c = new ServerSocket(0);
                var d = new ServerSocket(0)) {
            Arrays.setAll(ports, i -> List.of(a, b, c, d).get(i).getLocalPort());
        }
        try {
            String controller = proxy();
            for (int node = 0; node < 4; node++) start(node, controller);
            run();
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }
}
JAVA
want='consumer, before: 10
consumer, after: 10
broker 1: OffsetFetch 10 NONE, AddOffsetsToTxn PRODUCER_FENCED
broker 2: OffsetFetch 20 NONE, AddOffsetsToTxn NONE'
got=$(timeout 600 java -cp './*' Main.java)
echo "$got"
[ "$got" = "$want" ]
