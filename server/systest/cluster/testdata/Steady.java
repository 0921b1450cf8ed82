import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Produces a record every 10 ms with the Java client's default settings, and prints a line per acknowledgement.
 * Usage: Steady.java SERVERS TOPIC
 */
class Steady {
	public static void main(String[] args) throws Exception {
		var settings = new Properties();
		settings.put("bootstrap.servers", args[0]);
		try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
			for (;;) {
				producer.send(new ProducerRecord<>(args[1], 0, null, "steady".getBytes()), (at, error) -> {
					if (error == null) {
						System.out.println();
					}
				});
				Thread.sleep(10);
			}
		}
	}
}
