#!/usr/bin/env bash
# Apache Avro 1.12.2 for Java: SchemaCompatibility accepts a reader that cannot read the writer's data.
#
# The reader is a union of v1.Order, which gained a field without a default, and v2.Order. The checker ignores
# namespaces and is satisfied by v2.Order. The decoder selects v1.Order by its full name, and reports the missing field.
#
# Needs Java 17 and Maven. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >pom.xml <<'XML'
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>finding</groupId><artifactId>finding</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>1.12.2</version></dependency>
  </dependencies>
</project>
XML
mvn -q -B dependency:copy-dependencies -DoutputDirectory=jars >&2
cat >Main.java <<'JAVA'
import org.apache.avro.*;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;

public class Main {
    public static void main(String[] args) throws Exception {
        Schema writer = SchemaBuilder.record("v1.Order").fields().requiredInt("id").endRecord();
        Schema reader = Schema.createUnion(
            SchemaBuilder.record("v1.Order").fields().requiredInt("id").requiredInt("price").endRecord(),
            SchemaBuilder.record("v2.Order").fields().requiredInt("id").endRecord());
        System.out.println(SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType());
        Decoder idOne = DecoderFactory.get().binaryDecoder(new byte[] {2}, null);
        try {
            System.out.println(new GenericDatumReader<Object>(writer, reader).read(null, idOne));
        } catch (AvroTypeException e) {
            System.out.println(e.getMessage());
        }
    }
}
JAVA
want='COMPATIBLE
Found v1.Order, expecting v1.Order, missing required field price'
got=$(java -cp 'jars/*' Main.java)
echo "$got"
[ "$got" = "$want" ]
