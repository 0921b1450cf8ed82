#!/usr/bin/env bash
# confluent-kafka 2.16.2 for Python: AvroDeserializer rejects short values from its own serializer.
#
# With the schema ID in a header, the value has no 5-byte prefix, but the deserializer still requires 6 bytes.
#
# Needs Python 3. It uses the package's in-memory registry. The output seen is in $want.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
python3 -m pip install -q --no-compile --target lib 'confluent-kafka[avro]==2.16.2' fastavro==1.14.0 >&2
cat >main.py <<'PY'
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext, SerializationError

registry = SchemaRegistryClient.new_client({"url": "mock://"})
serializer = AvroSerializer(registry, '"string"', conf={"schema.id.serializer": header_schema_id_serializer})
for value in ["Paris", "Rome"]:
    context = SerializationContext("cities", MessageField.VALUE, [])
    try:
        print(AvroDeserializer(registry)(serializer(value, context), context))
    except SerializationError as e:
        print(str(e).split(".")[0])
PY
want='Paris
Expecting data framing of length 6 bytes or more but total data size is 5 bytes'
got=$(PYTHONPATH=lib python3 main.py)
echo "$got"
[ "$got" = "$want" ]
