import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Usage: ShareConsumer BOOTSTRAP TOPIC ACQUIRE-MODE COUNT. Acknowledges COUNT deliveries, each with the type that the
 * record's value names, and prints "KEY TYPE DELIVERY-COUNT". A record is accepted after one renewal.
 */
public class ShareConsumer {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "group.id", args[1],
                "share.acknowledgement.mode", "explicit", "share.acquire.mode", args[2], "max.poll.records", 7,
                "fetch.max.wait.ms", 50);
        var renewed = new HashSet<String>();
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            for (int left = Integer.parseInt(args[3]); left > 0; ) {
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    var type = AcknowledgeType.valueOf(record.value());
                    if (type == AcknowledgeType.RENEW && !renewed.add(record.key())) {
                        type = AcknowledgeType.ACCEPT;
                    }
                    if (type == AcknowledgeType.RENEW) { // renewals need their own commit; see share-groups.md
                        commit(consumer);
                    }
                    consumer.acknowledge(record, type);
                    if (type == AcknowledgeType.RENEW) {
                        commit(consumer);
                    }
                    System.out.println(record.key() + " " + type.name() + " " + record.deliveryCount().get());
                    left--;
                }
                commit(consumer);
            }
        }
    }

    private static void commit(KafkaShareConsumer<?, ?> consumer) {
        consumer.commitSync().values().forEach(error -> error.ifPresent(e -> { throw e; }));
    }
}
