// A producer or a group's consumer for the tests of Kafka's clients.
// kafka_clients_linux_test.go describes its arguments, its input and its output.

const { createInterface } = require("node:readline");
const { setTimeout } = require("node:timers/promises");
const { Kafka, Partitioners } = require("kafkajs");

const partitions = 3;
const notConnected = "Broker not connected";
const [role, brokers, topic] = process.argv.slice(2);
const logCreator = () => ({ log }) => console.error(log.timestamp, log.message, log.error ?? "");
const kafka = new Kafka({ brokers: brokers.split(","), logCreator });

// kafkajs gives the sequences of a failed attempt to whatever it sends next, even if that attempt was stored. So it is
// idempotent only if the app waits for each send to a partition, and repeats it until it succeeds.
//
// Any app has to repeat a send that fails with notConnected. When its last connection has ended, kafkajs takes the next one
// for ready before that has asked for the broker's versions, and fails concurrent sends meanwhile, without a retry.
async function send(producer, messages) {
  for (;;) {
    try {
      const [{ partition, baseOffset }] = await producer.send({ topic, messages });
      messages.forEach(({ value }, i) => console.log(`ok ${value} ${partition} ${Number(baseOffset) + i}`));
      return;
    } catch (error) {
      if (!producer.isIdempotent() && error.message !== notConnected) {
        messages.forEach(({ value }) => console.log(`failed ${value} ${error}`));
        return;
      }
      await setTimeout(100);
    }
  }
}

// Each send goes to one partition, because kafkajs can drop a part of a send to several when a leader moves.
async function produce(idempotent) {
  const producer = kafka.producer({ idempotent, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const queues = Array.from({ length: partitions }, () => ({ waiting: [], sent: Promise.resolve() }));
  for await (const line of createInterface({ input: process.stdin })) {
    const [key, value] = line.split(":");
    const partition = key.charCodeAt(key.length - 1) % partitions;
    const queue = queues[partition];
    queue.waiting.push({ key, value, partition });
    if (queue.waiting.length === 1) {
      queue.sent = queue.sent.then(async () => {
        await setTimeout(0); // the lines that have arrived together share a send
        await send(producer, queue.waiting.splice(0));
      });
    }
  }
  await Promise.all(queues.map((queue) => queue.sent));
  await producer.disconnect();
}

async function consume(groupId) {
  const consumer = kafka.consumer({ groupId }); // by default it reads only committed records
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ partition, message }) => console.log(`${message.value} ${partition} ${message.offset}`),
  });
}

async function transact() {
  const producer = kafka.producer({ transactionalId: topic, maxInFlightRequests: 1, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  let number = 0;
  for await (const line of createInterface({ input: process.stdin })) {
    const [end, value] = line.split(":");
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: Array.from({ length: partitions }, (_, partition) => ({ partition, value })) });
    await transaction.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions: [{ partition: 0, offset: `${++number}` }] }] });
    await (end === "commit" ? transaction.commit() : transaction.abort());
  }
  await producer.disconnect();
}

if (role === "consume") {
  consume(topic);
} else if (role === "consume-committed") {
  consume(`committed-${topic}`);
} else if (role === "transact") {
  transact();
} else {
  produce(role === "produce-idempotent").then(() => process.exit());
}
