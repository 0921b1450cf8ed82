"""A small application that publishes orders. It knows nothing about the simulator."""

from confluent_kafka import KafkaException, Producer


def publish(bootstrap, orders, idempotent):
    """Publishes each order once. That needs idempotence, which librdkafka leaves off by default."""

    def check(error, _):
        if error:
            raise KafkaException(error)

    producer = Producer({"bootstrap.servers": bootstrap, "client.id": "shop", "enable.idempotence": idempotent})
    for order in orders:
        producer.produce("orders", order, on_delivery=check)
        producer.flush()
