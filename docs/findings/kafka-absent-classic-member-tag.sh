#!/usr/bin/env bash
# Apache Kafka 4.4.0, ConsumerGroupMemberMetadataValue (a record of __consumer_offsets).
#
# ClassicMemberMetadata is a nullable tagged field, and null means that the member uses the KIP-848 protocol. A record
# without the tag does not decode to null but to an empty struct, so a writer that omits null tagged fields turns its
# members into classic ones. The tag must be written with an explicit null.
#
# Needs Java 17 and Maven. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
for artifact in kafka-clients kafka-group-coordinator; do
	mvn -q -B dependency:copy -Dartifact=org.apache.kafka:$artifact:4.4.0 -DoutputDirectory=. >&2
done
cat >Main.java <<'JAVA'
import java.nio.ByteBuffer;
import java.util.HexFormat;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.coordinator.group.generated.ConsumerGroupMemberMetadataValue;

public class Main {
    static Object decode(String tags) {
        byte[] bytes = HexFormat.of().parseHex("00000101020274000000753000" + tags);
        var reader = new ByteBufferAccessor(ByteBuffer.wrap(bytes));
        return new ConsumerGroupMemberMetadataValue(reader, (short) 0).classicMemberMetadata();
    }

    public static void main(String[] args) {
        System.out.println("no tag: " + decode("00"));
        System.out.println("explicit null: " + decode("01000100"));
    }
}
JAVA
want='no tag: ClassicMemberMetadata(sessionTimeoutMs=0, supportedProtocols=[])
explicit null: null'
got=$(java -cp './*' Main.java)
echo "$got"
[ "$got" = "$want" ]
