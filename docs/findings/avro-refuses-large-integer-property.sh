#!/usr/bin/env bash
# Apache Avro 1.12.2 for Java refuses a schema if a custom property of a record, array or map is an integer above 64
# bits, such as the maximum of an unsigned long. The specification allows any attribute as metadata, and 1.11.4
# parses it.
#
# The same versions also differ on {"type":"NAME"} for a named type, which only 1.11.4 accepts.
#
# Needs Maven and Java 17. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >Main.java <<'JAVA'
public class Main {
    public static void main(String[] schemas) {
        for (String text : schemas) {
            try {
                new org.apache.avro.Schema.Parser().parse(text);
                System.out.println("ok");
            } catch (RuntimeException e) {
                System.out.println(e.getMessage().split(" MUST")[0]);
            }
        }
    }
}
JAVA
got=$(for version in 1.11.4 1.12.2; do
	cat >pom.xml <<POM
<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>a</artifactId><version>1</version>
<dependencies><dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>$version</version>
</dependency></dependencies></project>
POM
	mvn -q -B dependency:copy-dependencies -DoutputDirectory="$version" >&2
	echo "$version"
	java -cp "$version/*" Main.java '{"type":"array","items":"long","maximum":18446744073709551615}' \
		'{"type":"record","name":"R","fields":[{"name":"next","type":["null",{"type":"R"}]}]}' 2>/dev/null
done)
want="1.11.4
ok
ok
1.12.2
Can't set a property to null: maximum
A schema \"type\""
echo "$got"
[ "$got" = "$want" ]
