import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** For each line "WRITER READER", prints the list of rules that the pair violates. */
public class Verdicts {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            String[] pair = line.split(" ");
            var result = SchemaCompatibility.checkReaderWriterCompatibility(
                new Schema.Parser().parse(pair[1]), new Schema.Parser().parse(pair[0])).getResult();
            System.out.println(result.getIncompatibilities().stream().map(i -> i.getType()).toList());
        });
    }
}
