import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Usage: Copy BOOTSTRAP INPUT OUTPUT. Copies numbers with Flink's exactly-once sink. The task fails when it first sees
 * each 500th number, so that the job restores checkpoints and aborts transactions.
 */
public class Copy {
    static final Set<String> failedAt = ConcurrentHashMap.newKeySet();

    public static void main(String[] args) throws Exception {
        var config = new Configuration();
        config.setString("restart-strategy.type", "fixed-delay");
        config.setString("restart-strategy.fixed-delay.attempts", "1000");
        var env = StreamExecutionEnvironment.createLocalEnvironment(2, config);
        env.enableCheckpointing(1000);
        var source = KafkaSource.<String>builder().setBootstrapServers(args[0]).setTopics(args[1]).setGroupId(args[1])
            .setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var sink = KafkaSink.<String>builder().setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic(args[2])
                .setValueSerializationSchema(new SimpleStringSchema()).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix(args[2])
            .setProperty("transaction.timeout.ms", "900000").build();
        env.fromSource(source, WatermarkStrategy.noWatermarks(), "input").map(Copy::failOnce).sinkTo(sink);
        env.execute();
    }

    static String failOnce(String number) {
        if (Integer.parseInt(number) % 500 == 499 && failedAt.add(number)) {
            throw new IllegalStateException("planned failure at " + number);
        }
        return number;
    }
}
