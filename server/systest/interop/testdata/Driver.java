import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Drives the Java client: Driver ACTION BOOTSTRAP TOPIC [key=value ...]. See ../doc.go. */
public class Driver {
    static final Properties config = new Properties();
    static volatile boolean stopped;

    public static void main(String[] args) throws Exception {
        config.put("bootstrap.servers", args[1]);
        for (int i = 3; i < args.length; i++) {
            String[] pair = args[i].split("=", 2);
            config.put(pair[0], pair[1]);
        }
        switch (args[0]) {
            case "produce" -> produce(args[2]);
            case "transact" -> transact(args[2]);
            case "count" -> count(args[2]);
            default -> consume(args[2]);
        }
    }

    static List<String[]> lines() {
        return new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).toList();
    }

    static KafkaProducer<String, String> producer() {
        return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> consumer(String group) {
        config.put("group.id", group);
        config.put("auto.offset.reset", "earliest");
        return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    }

    static void produce(String topic) throws Exception {
        try (var producer = producer()) {
            for (var sent : lines().stream().map(l -> producer.send(new ProducerRecord<>(topic, l[0], l[1]))).toList()) {
                sent.get();
            }
        }
    }

    static void count(String topic) throws InterruptedException {
        var producer = producer();
        for (int i = 0; ; i++) {
            try {
                producer.send(new ProducerRecord<>(topic, String.valueOf(i))).get();
                System.out.println(i);
            } catch (ExecutionException e) {
                System.err.println(e);
            }
            Thread.sleep(100);
        }
    }

    static void transact(String topic) throws Exception {
        config.put("transactional.id", topic);
        try (var producer = producer(); var consumer = consumer(topic + "-input")) {
            producer.initTransactions();
            int number = 0;
            for (String[] line : lines()) {
                producer.beginTransaction();
                for (int i = 1; i < line.length; i++) {
                    producer.send(new ProducerRecord<>(topic, line[i], line[0]));
                }
                producer.flush();
                producer.sendOffsetsToTransaction(
                    Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(++number)), consumer.groupMetadata());
                if (line[0].equals("commit")) {
                    producer.commitTransaction();
                } else {
                    producer.abortTransaction();
                }
            }
        }
    }

    static void consume(String topic) {
        var closed = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopped = true;
            closed.join();
        }));
        try (var consumer = consumer(topic)) {
            consumer.subscribe(List.of(topic));
            while (!stopped) {
                consumer.poll(Duration.ofMillis(200)).forEach(r -> System.out.println(r.key() + " " + r.value()));
            }
        } finally {
            closed.complete(null);
        }
    }
}
