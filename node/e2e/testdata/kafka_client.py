"""A producer or a group's consumer for the tests of Kafka's clients.

The first argument names the library. kafka_clients_linux_test.go describes the others, the input and the output.
"""

import logging
import signal
import sys
from functools import partial


def say(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def records():
    for line in sys.stdin:
        yield line.rstrip("\n").split(":")


def confluent_produce(brokers, topic, is_idempotent):
    from confluent_kafka import Producer

    def report(error, message):
        if error:
            say("failed", message.value().decode(), error)
        else:
            say("ok", message.value().decode(), message.partition(), message.offset())

    settings = {"enable.idempotence": True} if is_idempotent else {}
    producer = Producer({"bootstrap.servers": brokers, **settings})
    for key, value in records():
        producer.produce(topic, key=key, value=value, on_delivery=report)
        producer.poll(0)
    producer.flush()


def confluent_consume(brokers, topic):
    from confluent_kafka import Consumer

    consumer = Consumer({"bootstrap.servers": brokers, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while True:
        message = consumer.poll()
        if message.error():
            logging.warning(message.error())
        else:
            say(message.value().decode(), message.partition(), message.offset())


def confluent_member(brokers, topic, protocol):
    from confluent_kafka import Consumer

    signals = []
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": topic, "auto.offset.reset": "earliest", "group.protocol": protocol})
    consumer.subscribe([topic])
    while not signals:
        message = consumer.poll(0.5)
        if message is None:
            continue
        if message.error():
            logging.warning(message.error())
        else:
            say(message.value().decode(), message.partition(), message.offset())
    consumer.close()


def kafka_produce(brokers, topic, is_idempotent):
    from kafka import KafkaProducer

    def stored(value, at):
        say("ok", value, at.partition, at.offset)

    def failed(value, error):
        say("failed", value, repr(error))

    settings = {"enable_idempotence": True} if is_idempotent else {}
    producer = KafkaProducer(bootstrap_servers=brokers.split(","), **settings)
    for key, value in records():
        future = producer.send(topic, key=key.encode(), value=value.encode())
        future.add_callback(partial(stored, value)).add_errback(partial(failed, value))
    producer.flush()
    producer.close()


def kafka_consume(brokers, topic):
    from kafka import KafkaConsumer

    for message in KafkaConsumer(topic, bootstrap_servers=brokers.split(","), group_id=topic, auto_offset_reset="earliest"):
        say(message.value.decode(), message.partition, message.offset)


def main(library, role, brokers, topic):
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(name)s %(message)s")
    produce, consume = {
        "confluent_kafka": (confluent_produce, confluent_consume),
        "kafka": (kafka_produce, kafka_consume),
    }[library]
    if role == "consume":
        consume(brokers, topic)
    elif role.startswith("member-"):
        confluent_member(brokers, topic, role.removeprefix("member-"))
    else:
        produce(brokers, topic, role == "produce-idempotent")


main(*sys.argv[1:])
