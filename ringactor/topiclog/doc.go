// Package topiclog replicates a log of events for each partition of a topic, as Kafka's brokers do. An app appends and
// reads through any node, and needs no code about leaders, followers or watermarks.
//
// Give [Topics] to your nodes as a kind, make sure that a topic exists, and use a [Client]:
//
//	n, err := node.Start(ctx, system, cfg, node.WithKinds(topiclog.Topics("*", topiclog.Files("events"))))
//	err = n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 4})
//
//	logs := topiclog.NewClient(n)
//	cursor, err := logs.Append(ctx, "orders", 3, []byte("tea"))
//	for event, err := range logs.Read(ctx, "orders", 3, cursor) { … }
//
// An append is acknowledged once all in-sync replicas have synced it, and is stored once even if it has to be repeated
// after a failover. A reader sees only what is acknowledged, and never skips an event without being told.
//
// In a topic with the setting log.records=true, events also have keys and headers. See [Record]. With log.compact=true,
// the log keeps only the last record of each key, and a record whose Data is nil deletes its key.
//
// An actor appends through a [Producer], whose Send never blocks. To have the cluster run a reader for each partition and
// keep its cursor, use [github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer].
//
// To keep the events in a format of your own, implement the interfaces of package storage. If your data isn't a log,
// use package topic directly. node/examples/events is a complete app.
package topiclog

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Topics declares that the topics whose names match a pattern are logs, which each node keeps in a storage. The pattern
// works as in [ringactor.Topics].
//
// A log keeps its events for ever, unless its topic has the settings log.max_age or log.max_bytes, or you call [Client.Trim].
func Topics(pattern string, s storage.Storage) ringactor.Kind {
	kind := ringactor.Topics(pattern, func(r topic.Replica) *actor.Props { return Props(r, s) }, s.List)
	if files, ok := s.(logcopy.Store); ok { // an app that wraps the files doesn't pass this method on
		return ringactor.AsBuiltInLog(kind, files)
	}
	return kind
}

// Props returns the actor that [Topics] runs for a replica. You need it only to add middleware, and then
// call [ringactor.Topics] yourself.
func Props(r topic.Replica, s storage.Storage) *actor.Props {
	return replica.Props(r, s, connectCleaner, connectLedger)
}
