import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the Java client in every role: Cutover BOOTSTRAP. See ../cutover_clients_test.go. */
public class Cutover {
    static String bootstrap;

    public static void main(String[] args) {
        bootstrap = args[0];
        List.of("idempotent", "transactional").forEach(role -> new Thread(() -> produce(role)).start());
        List.of("classic", "consumer", "assigned").forEach(role -> new Thread(() -> consume(role)).start());
    }

    static void pause() {
        java.util.concurrent.locks.LockSupport.parkNanos(200_000_000);
    }

    static void produce(String role) {
        var config = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap));
        boolean transactional = role.equals("transactional");
        if (transactional) {
            config.putAll(Map.of("transactional.id", "java", "transaction.timeout.ms", 10000));
        }
        KafkaProducer<String, String> producer = null;
        for (int i = 0; ; i++, pause()) {
            String value = "java-" + role + "-" + i;
            try {
                if (producer == null) {
                    producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                    if (transactional) {
                        producer.initTransactions();
                    }
                }
                if (transactional) {
                    producer.beginTransaction();
                }
                producer.send(new ProducerRecord<>("out", value)).get();
                if (transactional) {
                    producer.commitTransaction();
                }
                System.out.println(role + " " + value);
            } catch (Exception e) {
                System.out.println(role + " error " + e);
                if (transactional) {
                    producer.close(Duration.ZERO);
                    producer = null;
                }
            }
        }
    }

    static void consume(String role) {
        var config = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest"));
        if (!role.equals("assigned")) {
            config.putAll(Map.of("group.id", "java-" + role, "group.protocol", role));
        }
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        if (role.equals("assigned")) {
            consumer.assign(List.of(new TopicPartition("in", 0)));
        } else {
            consumer.subscribe(List.of("in"));
        }
        for (; ; pause()) {
            try {
                consumer.poll(Duration.ofMillis(200)).forEach(r -> System.out.println(role + " " + r.value()));
            } catch (Exception e) {
                System.out.println(role + " error " + e);
            }
        }
    }
}
