import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** Kafka's distributed Connect worker, with a connector that reads a file and one that prints records. */
public class Worker {
    public static void main(String[] args) {
        ConnectDistributed.main(args);
    }

    public static class FileSource extends SourceConnector {
        Map<String, String> settings;

        public String version() { return "1"; }
        public ConfigDef config() { return new ConfigDef(); }
        public Class<? extends Task> taskClass() { return Reader.class; }
        public List<Map<String, String>> taskConfigs(int max) { return List.of(settings); }
        public void start(Map<String, String> settings) { this.settings = settings; }
        public void stop() {}
    }

    public static class Reader extends SourceTask {
        static final Map<String, String> PARTITION = Map.of("name", "file");
        List<String> lines;
        String topic;
        int next;

        public String version() { return "1"; }
        public void stop() {}

        public void start(Map<String, String> settings) {
            var stored = context.offsetStorageReader().offset(PARTITION);
            next = stored == null ? 0 : ((Number) stored.get("line")).intValue();
            topic = settings.get("topic");
            try {
                lines = Files.readAllLines(Path.of(settings.get("file")));
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        }

        public List<SourceRecord> poll() throws InterruptedException {
            if (next == lines.size()) {
                Thread.sleep(100);
                return null;
            }
            String line = lines.get(next++);
            return List.of(new SourceRecord(PARTITION, Map.of("line", next), topic, null, line));
        }
    }

    public static class PrintSink extends SinkConnector {
        public String version() { return "1"; }
        public ConfigDef config() { return new ConfigDef(); }
        public Class<? extends Task> taskClass() { return Printer.class; }
        public List<Map<String, String>> taskConfigs(int max) { return List.of(Map.of()); }
        public void start(Map<String, String> settings) {}
        public void stop() {}
    }

    public static class Printer extends SinkTask {
        public String version() { return "1"; }
        public void start(Map<String, String> settings) {}
        public void put(Collection<SinkRecord> records) { records.forEach(r -> System.out.println(r.value())); }
        public void stop() {}
    }
}
