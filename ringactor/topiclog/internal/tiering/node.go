// Package tiering is what one node does for the archives of logs. The archiver (archiver.go) uploads the old events of
// the partitions that the node leads, and changes their indexes. The cache (cache.go) downloads for the node's readers.
// Package archive has the format and the rules, and the writer of the restore points does the rest.
package tiering

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/process/extension"
	"github.com/hupe1980/rivven-cluster/internal/process/lifetime"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/topicview"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	archiverName = actors.ReservedPrefix + "archiver"
	cacheName    = actors.ReservedPrefix + "archive-cache"
)

const (
	writeTimeout = 5 * time.Second
	// After a write, the node's copy of the metadata gets viewPatience to show a change.
	viewPatience, viewPause = time.Second, 2 * time.Millisecond
)

// Logs is how the archiver reads the logs that its node leads.
type Logs interface {
	logcopy.Source
	// StableEnd returns the offset of the first record whose transaction is undecided, or else the log's end.
	StableEnd(ctx context.Context, log logcopy.Key) (uint64, error)
}

// Node belongs to one actor system, and its actors to the node that runs there. It is safe for concurrent use.
type Node struct {
	archive.Catalog

	system *actor.ActorSystem
	life   *lifetime.Node
	view   *topicview.View
	setup  atomic.Pointer[setup]
}

type setup struct {
	archive.Destination
	connect func() Logs
}

var nodeSlot = extension.NewSlot()

// Of returns the Node of an actor system.
func Of(system *actor.ActorSystem) *Node {
	return extension.Get(system, nodeSlot, func() *Node {
		n := &Node{system: system, life: lifetime.Of(system), view: topicview.Of(system)}
		n.Metadata = viewed{n}
		n.setup.Store(&setup{})
		return n
	})
}

// Use gives a node that starts its destination. connect is called only once there is something to upload.
func (n *Node) Use(d archive.Destination, connect func() Logs) { n.setup.Store(&setup{d, connect}) }

func (n *Node) destination() archive.Destination { return n.setup.Load().Destination }

// SectionBytes returns the size of a full section.
func (n *Node) SectionBytes() int64 {
	return int64(lowered.Of(n.system).Int(lowered.ArchiveSectionBytes, archive.SectionBytes))
}

// IsOwn reports whether this cluster has connected an index with its log.
func (n *Node) IsOwn(x *archive.Index) bool { return x.Owner == n.State().Owner }

// MayRemove reports whether a leader on this node may drop what an index has released.
func (n *Node) MayRemove(x *archive.Index) bool {
	return n.IsOwn(x) && n.State().WhyNoRemovals(n.destination()) == ""
}

// Tell passes a replica's news to the archiver. It does nothing once the node has stopped.
func (n *Node) Tell(r *Replica) {
	if pid, err := n.life.Spawn(archiverName, func() actor.Actor { return &archiver{Node: n} }); err == nil {
		n.system.Root.Send(pid, r)
	}
}

// viewed implements [archive.Metadata].
type viewed struct{ *Node }

func (v viewed) Cluster() string { return v.view.Table().Cluster }
func (v viewed) Index() uint64   { return v.view.Table().Index }

func (v viewed) HasTopic(log logcopy.Key) bool {
	return hex.EncodeToString(v.view.Table().State.Topic(log.Topic).GetId()) == log.TopicID
}

func recordOf(key string, e *metadata.ConfigEntry) archive.Record {
	return archive.Record{Key: key, Value: e.GetValue(), Revision: e.GetRevision()}
}

func (v viewed) Get(key string) archive.Record {
	return recordOf(key, v.view.Table().State.Config(key))
}

func (v viewed) List(prefix string) (all []archive.Record) {
	state := v.view.Table().State
	for query := (&metadata.ListConfig{Prefix: prefix}); ; query.After = all[len(all)-1].Key {
		answer, _ := state.Query(query) // a listing never fails
		list, _ := answer.(*metadata.ConfigList)
		for _, e := range list.GetEntries() {
			all = append(all, recordOf(e.Key, e))
		}
		if !list.GetMore() {
			return all
		}
	}
}

func (v viewed) Write(ctx context.Context, w archive.Write) error {
	command := &metadata.SetConfig{Key: w.Key, Value: w.Value, Delete: w.Value == nil, ExpectedRevision: &w.Revision}
	if w.Fence != (archive.Fence{}) {
		id, _ := hex.DecodeString(w.Log.TopicID) // the metadata refuses another id
		command.Fence = &metadata.PartitionFence{
			Topic: w.Log.Topic, TopicId: id, Partition: w.Log.Partition, LeaderEpoch: w.Fence.Epoch,
		}
	}
	write := &nodeview.WriteTopics{Command: command, Timeout: writeTimeout}
	res, err := v.life.Ask(ctx, v.system.NewLocalPID(actors.NameRing), write, writeTimeout+time.Second)
	if err != nil {
		return fmt.Errorf("%w: write to the metadata: %w", partition.ErrUnavailable, err)
	}
	answer, ok := res.(*nodeview.TopicsAnswer[metadata.State])
	if !ok {
		return fmt.Errorf("%w: this node %s", partition.ErrUnavailable, topicview.NotLoaded)
	}
	for waited := time.Duration(0); waited < viewPatience && v.Get(w.Key).Revision == w.Revision; {
		pause := max(viewPause, waited)
		if err := live.Sleep(ctx, v.system, pause); err != nil {
			return errors.Join(answer.Err, err)
		}
		waited += pause
	}
	if answer.Err != nil { // its code would speak of the topic
		return fmt.Errorf("%w: write to the metadata: %s", partition.ErrUnavailable, answer.Err.Error())
	}
	return nil
}
