package example;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A small application that writes at least one invoice for each order. It knows nothing about the simulator. With the
 * bug commitFirst, it skips an order if invoicing fails after the commit.
 */
final class Billing extends Thread {
    private final String bootstrap;
    private final boolean commitFirst;
    private volatile boolean stopped;

    Billing(String bootstrap, boolean commitFirst) {
        this.bootstrap = bootstrap;
        this.commitFirst = commitFirst;
    }

    /** Invoices orders until close is called. After an error it starts again from the committed offsets. */
    @Override
    public void run() {
        while (!stopped) {
            try {
                bill();
            } catch (ExecutionException | InterruptedException | KafkaException e) {
                System.err.println("billing restarts: " + e);
            }
        }
    }

    private void bill() throws ExecutionException, InterruptedException {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "client.id", "billing",
            "group.id", "billing", "auto.offset.reset", "earliest", "enable.auto.commit", false, "max.poll.records", 1,
            "request.timeout.ms", 1000, "delivery.timeout.ms", 1500);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
                var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            consumer.subscribe(List.of("orders"));
            while (!stopped) {
                for (var order : consumer.poll(Duration.ofMillis(100))) {
                    if (commitFirst) {
                        consumer.commitSync();
                    }
                    producer.send(new ProducerRecord<>("invoices", order.value())).get();
                    if (!commitFirst) {
                        consumer.commitSync();
                    }
                }
            }
        }
    }

    void close() throws InterruptedException {
        stopped = true;
        join();
    }
}
