import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Properties;
import java.util.TreeMap;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.storage.internals.log.LogConfig;

/**
 * Prints "accepts SETTINGS" or "refuses SETTINGS" for each line of stdin, for the default of each of Kafka's broker
 * keys, and for the boundary values that it refuses. SETTINGS are key=value pairs with " + " between them, which
 * override the pairs in the arguments.
 */
public class ConfigVerdicts {
    static String[] base;

    public static void main(String[] args) {
        base = args;
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(ConfigVerdicts::report);
        for (var key : new TreeMap<>(KafkaConfig.configDef().configKeys()).values()) {
            if (key.hasDefault() && key.defaultValue != null) {
                report(key.name + "=" + ConfigDef.convertToString(key.defaultValue, key.type));
            }
            for (String value : List.of("-2", "-1", "0", "1", "2147483647", "x")) {
                if (!accepts(key.name + "=" + value)) {
                    report(key.name + "=" + value);
                }
            }
        }
    }

    static void report(String settings) {
        System.out.println((accepts(settings) ? "accepts " : "refuses ") + settings);
    }

    static boolean accepts(String settings) {
        var properties = new Properties();
        for (String[] pairs : List.of(base, settings.split(" \\+ "))) {
            for (String pair : pairs) {
                properties.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
            }
        }
        try {
            var config = KafkaConfig.fromProps(properties, false);
            LogConfig.validateBrokerLogConfigValues(config.extractLogConfigMap(), false);
            return true;
        } catch (RuntimeException e) {
            return false;
        }
    }
}
