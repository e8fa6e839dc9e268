// Package delivery is not for apps; it hands out the records of logs to the workers of a queue, each record by itself.
// It serves both consumer.Queue and the share groups of Kafka's clients (KIP-932).
//
// The delivery state is in a durable kind. A queue has one key for each partition, with the next offset and the open
// records (progress.go), and a head for what concerns all partitions (head.go). No key ever sees a record.
//
// On each node, a [Dispatcher] reads the logs for its workers, and remembers what each key last said. So a worker that
// finds nothing to do sends no request. A [Store] makes the requests of operators. DESIGN.md has the reasons.
package delivery
