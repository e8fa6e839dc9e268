"""Copies a topic in transactions with librdkafka. kafka_transactions_linux_test.go describes its arguments and its output."""

import itertools
import logging
import sys
import time
from concurrent.futures import ThreadPoolExecutor, TimeoutError

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

TIMEOUT = 10


def retry(call, *args):
    while True:
        try:
            return call(*args, TIMEOUT)
        except KafkaException as failure:
            if not failure.args[0].retriable():
                raise
            logging.warning("%s: %s", call.__name__, failure)


def send_offsets(producer, offsets, group):
    """Raises TimeoutError if the call hangs. The next producer then fences this one.

    librdkafka ignores the call's own timeout if the group's coordinator has left the metadata:
    https://github.com/confluentinc/librdkafka/issues/5511
    """
    thread = ThreadPoolExecutor(1)
    sent = thread.submit(retry, producer.send_offsets_to_transaction, offsets, group)
    thread.shutdown(wait=False)
    sent.result(TIMEOUT)


def gather(consumer, messages):
    """Adds what has arrived to messages, and waits for at least one."""
    while len(messages) < 500:
        message = consumer.poll(0 if messages else 1)
        if message is None:
            if messages:
                return
        elif message.error():
            if message.error().fatal():
                raise KafkaException(message.error())
            logging.warning(message.error())
        else:
            messages.append(message)


def copy(consumer, producer, topic):
    messages = []
    retry(producer.init_transactions)
    consumer.subscribe([topic], on_revoke=lambda *_: messages.clear())  # they will be read again
    for count in itertools.count(1):
        messages.clear()
        gather(consumer, messages)
        producer.begin_transaction()
        for message in messages:
            producer.produce(topic + "-copy", message.value(), partition=message.partition())
        producer.flush()
        ends = {m.partition(): TopicPartition(topic, m.partition(), m.offset() + 1) for m in messages}
        send_offsets(producer, list(ends.values()), consumer.consumer_group_metadata())
        print("open", flush=True)
        time.sleep(0.1)
        if count % 5 != 0:
            retry(producer.commit_transaction)
            continue
        retry(producer.abort_transaction)
        for partition, offset in {m.partition(): m.offset() for m in reversed(messages)}.items():
            consumer.seek(TopicPartition(topic, partition, offset))


def main(protocol, brokers, topic):
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(message)s")
    while True:
        producer = Producer({"bootstrap.servers": brokers, "transactional.id": topic})
        consumer = Consumer({
            "bootstrap.servers": brokers,
            "group.protocol": protocol,
            "group.id": topic,
            "group.instance.id": topic,
            "enable.auto.commit": False,
            "auto.offset.reset": "earliest",
        })
        try:
            copy(consumer, producer, topic)
        except (KafkaException, TimeoutError) as failure:
            print("failed", repr(failure), flush=True)
        consumer.close()


main(*sys.argv[1:])
