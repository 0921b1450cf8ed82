package example;

import highwater.junit.Cluster;
import highwater.junit.Highwater;
import java.time.Duration;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;

@Highwater(topics = {"orders", "invoices"}, configs = "group.initial.rebalance.delay.ms=0")
class BillingTest {
    @Test
    void everyOrderGetsAnInvoice(Cluster cluster) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", cluster.bootstrap(), "client.id", "shop");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < 5; i++) {
                producer.send(new ProducerRecord<>("orders", "order-" + i)).get();
            }
        }
        cluster.inject("return-error Produce NOT_ENOUGH_REPLICAS nth=3 for=4s");
        var billing = new Billing(cluster.bootstrap(), System.getenv("SHOP_BUG") != null);
        billing.start();
        try {
            cluster.require(Duration.ofMinutes(1), "caught-up billing orders");
        } finally {
            billing.close();
        }
        cluster.require(Duration.ZERO, "at-least-once orders invoices");
    }
}
