import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;

/**
 * Each line has schemas in base64, of which the last may use the others. Prints the verdict of the default parser, a
 * tab, and that of a parser without validation: "ok" or the error.
 */
public class Parses {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> System.out.println(
            parse(new Schema.Parser(), line) + "\t"
                + parse(new Schema.Parser(NameValidator.NO_VALIDATION).setValidateDefaults(false), line)));
    }

    static String parse(Schema.Parser parser, String line) {
        try {
            for (String text : line.split(" ")) {
                parser.parse(new String(Base64.getDecoder().decode(text), StandardCharsets.UTF_8));
            }
            return "ok";
        } catch (RuntimeException e) {
            return e.toString().replaceAll("\\s", " ");
        }
    }
}
