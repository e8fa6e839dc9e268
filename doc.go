// Package rivven is the overview of rivven-cluster, which gives Go apps cluster coordination without a
// separate service. Raft, SWIM membership and partition assignment run as supervised protoactor-go actors,
// and talk over QUIC with mutual TLS. Replicated logs with transactions, a server for Kafka's clients, durable actors
// and workflows are built on top.
//
// This package has no API of its own. To run a node, use one of these:
//   - [github.com/hupe1980/rivven-cluster/node] starts a node in your actor system.
//   - [github.com/hupe1980/rivven-cluster/node/cli] turns your program into a node, with commands for operators.
//
// Then say what runs on it, and test that:
//   - [github.com/hupe1980/rivven-cluster/ringactor/topiclog] keeps a replicated log of events for each partition of a topic.
//   - [github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer] runs your function for the events of such a log.
//   - [github.com/hupe1980/rivven-cluster/ringactor] declares topics, durable actors and ordinary actors.
//   - [github.com/hupe1980/rivven-cluster/ringactor/topic] coordinates a broker that stores its data itself.
//   - [github.com/hupe1980/rivven-cluster/ringactor/workflow] runs functions that continue after a crash.
//   - [github.com/hupe1980/rivven-cluster/testkit] runs your app in virtual time, and injects faults.
//
// Programs outside the cluster reach it in these ways:
//   - [github.com/hupe1980/rivven-cluster/node/kafka] serves Kafka's clients, if your program imports it.
//   - [github.com/hupe1980/rivven-cluster/node/client] calls the admin API, and [github.com/hupe1980/rivven-cluster/node/coord] has keys and locks.
//
// The parts also work alone:
//   - [github.com/hupe1980/rivven-cluster/node/raftnode] replicates a state machine, with
//     [github.com/hupe1980/rivven-cluster/raftactor].
//   - [github.com/hupe1980/rivven-cluster/node/swimnode] finds out which nodes are alive, with
//     [github.com/hupe1980/rivven-cluster/swimactor].
//   - [github.com/hupe1980/rivven-cluster/ringactor/ring] maps keys to nodes.
//   - [github.com/hupe1980/rivven-cluster/remote] carries messages between actor systems.
//
// You will meet these in the signatures of the packages above:
//   - [github.com/hupe1980/rivven-cluster/actors/consensus], [github.com/hupe1980/rivven-cluster/actors/membership] and
//     [github.com/hupe1980/rivven-cluster/actors/partition] have the messages of Raft, SWIM and the partition manager.
//   - [github.com/hupe1980/rivven-cluster/actors] gives actors their time and randomness, and
//     [github.com/hupe1980/rivven-cluster/actors/live] asks an actor from ordinary code.
//   - [github.com/hupe1980/rivven-cluster/ringactor/durable] has what a durable actor can do in a turn, and
//     [github.com/hupe1980/rivven-cluster/actors/inspection] what the admin API reports about it.
//   - [github.com/hupe1980/rivven-cluster/node/config] reads a node's configuration, and
//     [github.com/hupe1980/rivven-cluster/remote/certs] creates its certificates.
//
// A few apps also need these:
//   - [github.com/hupe1980/rivven-cluster/node/grains] runs the generated grains of protoactor's cluster.
//   - [github.com/hupe1980/rivven-cluster/node/recovery] backs up and restores a cluster, and
//     [github.com/hupe1980/rivven-cluster/node/s3] keeps the backups in S3.
//   - [github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage] lets you store logs in your own format, which
//     [github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage/storagetest] checks.
//
// All other packages, apart from the examples, begin by saying that they are not for apps. The manual begins at
// docs/README.md in the repository.
package rivven
