"""Sends records through confluent-kafka's serializers and reads them back. Arguments: BOOTSTRAP REGISTRY_URL."""
import json
import sys

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema, SchemaReference, SchemaRegistryClient, SchemaRegistryError, header_schema_id_serializer)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

bootstrap, url = sys.argv[1:]


def registry():
    """Returns a client with an empty cache."""
    return SchemaRegistryClient({"url": url})


def referencing(kind, name, item, order):
    registry().register_schema(name, Schema(json.dumps(item), kind))
    return Schema(json.dumps(order), kind, [SchemaReference(name, name, 1)])


def proto_file(text):
    file = text_format.Parse('syntax: "proto3" package: "shop" ' + text, descriptor_pb2.FileDescriptorProto())
    return descriptor_pool.Default().AddSerializedFile(file.SerializeToString())


avro_order = referencing(
    "AVRO", "shop.Item", {"type": "record", "name": "shop.Item", "fields": [{"name": "sku", "type": "string"}]},
    {"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": "item", "type": "shop.Item"}]})
json_order = referencing(
    "JSON", "item.json", {"type": "object", "properties": {"sku": {"type": "string"}}},
    {"title": "Order", "type": "object", "properties": {"item": {"$ref": "item.json"}}})
proto_file('''name: "shop/item.proto"
    message_type {name: "Item" field {name: "sku" number: 1 label: LABEL_OPTIONAL type: TYPE_STRING}}''')
Order = message_factory.GetMessageClass(proto_file('''name: "shop/order.proto"
    dependency: ["shop/item.proto", "google/type/money.proto", "confluent/type/decimal.proto"]
    message_type {name: "Unused"}
    message_type {name: "Order"
        field {name: "item" number: 1 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".shop.Item"}
        field {name: "net_price" number: 2 label: LABEL_OPTIONAL type: TYPE_MESSAGE type_name: ".google.type.Money"}}
    ''').message_types_by_name["Order"])
# The serializer sends this file as a descriptor, which must match the source.
registry().register_schema(
    "shop/item.proto", Schema('syntax = "proto3"; package shop; message Item { string sku = 1; }', "PROTOBUF"))

order = {"item": {"sku": "article-1"}}  # the Avro deserializer rejects fewer than 6 bytes, even with a header
producer = Producer({"bootstrap.servers": bootstrap, "compression.type": "lz4"})
consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "g", "enable.auto.commit": False,
                     "fetch.wait.max.ms": 10})


def send(topic, data, headers):
    errors = []
    producer.produce(topic, data, headers=headers, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return errors[0]


for topic, value, serializer, deserializer in [
    ("avro", order, lambda conf: AvroSerializer(registry(), avro_order, conf=conf), AvroDeserializer(registry())),
    ("json", order, lambda conf: JSONSerializer(json_order, registry(), conf=conf),
     JSONDeserializer(None, schema_registry_client=registry())),
    ("protobuf", Order(**order), lambda conf: ProtobufSerializer(Order, registry(), conf),
     ProtobufDeserializer(Order, schema_registry_client=registry())),
]:
    consumer.assign([TopicPartition(topic, 0, 0)])
    for conf in [{}, {"auto.register.schemas": False}, {"auto.register.schemas": False, "use.latest.version": True},
                 {"schema.id.serializer": header_schema_id_serializer}]:
        context = SerializationContext(topic, MessageField.VALUE, [])
        data = serializer(conf)(value, context)
        assert send(topic, data[:-1], context.headers).code() == KafkaError.INVALID_RECORD
        assert (error := send(topic, data, context.headers)) is None, (topic, conf, error)
        message = consumer.poll(120)
        context = SerializationContext(topic, MessageField.VALUE, message.headers())
        assert deserializer(message.value(), context) == value, (topic, conf)
consumer.close()

assert all(registry().get_versions(subject) == [1] for subject in registry().get_subjects())
assert "message Order {" in registry().get_latest_version("protobuf-value").schema.schema_str
try:
    registry().register_schema("avro-value", Schema('"int"', "AVRO"))
    sys.exit("an incompatible schema was registered")
except SchemaRegistryError as e:
    assert e.error_code == 409, e
