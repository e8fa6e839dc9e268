"""Does what ShareWorker.java does, except that librdkafka can't renew a lock."""

import sys

from confluent_kafka import AcknowledgeType, ShareConsumer


def main() -> None:
    topic = sys.argv[1]
    settings = dict(setting.split("=", 1) for setting in sys.argv[2:])
    worker = ShareConsumer(settings | {"group.id": topic, "share.acknowledgement.mode": "explicit"})
    worker.subscribe([topic])
    while True:
        for record in worker.poll(0.1):
            if error := record.error():
                print("failed:", error, flush=True)
                return
            value, count = record.value().decode(), record.delivery_count()
            print(f"{value}#{count}", flush=True)
            if value == "bad":
                worker.acknowledge(record, AcknowledgeType.REJECT)
            elif value == "flaky" and count == 1:
                worker.acknowledge(record, AcknowledgeType.RELEASE)
            else:
                worker.acknowledge(record, AcknowledgeType.ACCEPT)


main()
