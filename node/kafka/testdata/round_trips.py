"""Writes records and reads them back until that fails. signin_clients_test.go describes its arguments and output."""

import os
import sys
import time

from confluent_kafka import Consumer, KafkaError, Message, Producer

# librdkafka also reports a closed connection, and then opens another.
PASSING = (KafkaError._TRANSPORT, KafkaError._ALL_BROKERS_DOWN)


def fail(error: KafkaError) -> None:
    print("failed:", error, flush=True)
    os._exit(0)


def on_error(error: KafkaError) -> None:
    if error.code() not in PASSING or "alert" in error.str():
        fail(error)


def on_delivery(error: KafkaError | None, _: Message) -> None:
    if error:
        fail(error)


def main() -> None:
    topic = sys.argv[1]
    settings = dict(setting.split("=", 1) for setting in sys.argv[2:]) | {"error_cb": on_error}
    producer = Producer(settings | {"enable.idempotence": True})
    consumer = Consumer(settings | {"group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while True:
        producer.produce(topic, b"record", on_delivery=on_delivery)
        producer.flush()
        for record in consumer.consume(100, timeout=0.1):
            if error := record.error():
                fail(error)
            print(record.offset(), flush=True)
        time.sleep(0.1)


main()
