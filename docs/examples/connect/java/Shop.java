import java.io.FileInputStream;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes an order, and then reads orders in a group until it has seen that one. */
public class Shop {
    public static void main(String[] args) throws Exception {
        var settings = new Properties();
        try (var file = new FileInputStream("client.properties")) {
            settings.load(file);
        }

        // The producer is idempotent and uses acks=all by default.
        var order = "tea from Java at " + System.currentTimeMillis();
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            var written = producer.send(new ProducerRecord<>("orders", "anna", order)).get();
            System.out.printf("wrote partition %d, offset %d%n", written.partition(), written.offset());
        }

        settings.put("group.id", "shop.billing");
        settings.put("auto.offset.reset", "earliest");
        settings.put("enable.auto.commit", "false");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            var seen = false;
            while (!seen) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.printf("read %s: %s%n", record.key(), record.value());
                    seen |= order.equals(record.value());
                }
                consumer.commitSync(); // Commit after processing, so that a crash cannot skip an order.
            }
        }
    }
}
