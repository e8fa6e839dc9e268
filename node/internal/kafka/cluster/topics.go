package cluster

import (
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// rewatchPause follows the end of a watch, which only the node's limit of watchers causes.
const rewatchPause = time.Second

// Topic is what Produce and Fetch need to know about a tracked topic. It never changes.
type Topic struct {
	Name, ID   string
	partitions int
	Settings   map[string]string
	records.Rules
	// KeepsBatches means that consumers get the batches of producers. Unless Codec is None, they all have that one.
	KeepsBatches bool
	Codec        kafkabatch.Codec
	// Epoch is the highest leader epoch of its partitions.
	Epoch uint64
	// RestoreEpoch is 0 unless the topic was restored. Offsets from earlier epochs may then point at other records.
	RestoreEpoch uint64
	// lossEpochs has the partitions with an accepted loss. Later versions of the topic share the map, so it never changes.
	lossEpochs map[uint32]uint64
}

// LossEpoch is like RestoreEpoch for the last accepted loss of a partition.
func (t *Topic) LossEpoch(partition int32) uint64 { return t.lossEpochs[uint32(partition)] }

// withLosses returns the known losses together with those of some partitions. It leaves known as it is.
func withLosses(known map[uint32]uint64, partitions []topic.Partition) map[uint32]uint64 {
	var all map[uint32]uint64
	for i := range partitions {
		p := &partitions[i]
		if p.LossEpoch == known[p.Key.Partition] {
			continue
		}
		if all == nil {
			all = map[uint32]uint64{}
			maps.Copy(all, known)
		}
		all[p.Key.Partition] = p.LossEpoch
	}
	if all == nil {
		return known
	}
	return all
}

func infoOf(d topic.Description, partitions int) *Topic {
	keepsBatches, codec := SettingsOf(d).Batches()
	return &Topic{
		Name:         d.Name,
		ID:           d.ID,
		partitions:   partitions,
		Settings:     d.Settings,
		Rules:        records.RulesOf(SettingsOf(d)),
		KeepsBatches: keepsBatches,
		Codec:        codecsByName[codec],
		Epoch:        kafkagroups.HighestEpoch(d.Partitions),
		RestoreEpoch: d.RestoreEpoch,
		lossEpochs:   withLosses(nil, d.Partitions),
	}
}

// Key names a partition. It contains the topic's id, so it doesn't match a later topic with the same name.
func (t *Topic) Key(partition int32) topic.Key {
	return topic.Key{Topic: t.Name, TopicID: t.ID, Partition: uint32(partition)}
}

// Partitions returns the number of its partitions.
func (t *Topic) Partitions() int { return t.partitions }

// CheckPartition returns UNKNOWN_TOPIC_OR_PARTITION unless the topic has the partition.
func (t *Topic) CheckPartition(partition int32) error {
	if partition < 0 || int(partition) >= t.partitions {
		return kerr.UnknownTopicOrPartition
	}
	return nil
}

// Topics is this node's copy of the tracked topics, so that the usual request asks no actor about them. The copy may lag, and is
// empty while its watch is down. So only the majority says that a topic or a partition doesn't exist (lookups.go).
type Topics struct {
	*Snapshots
	client func() *topic.Client

	mu     sync.RWMutex
	byName map[string]*Topic
	// outages has the states of the partitions that can't acknowledge a write, by the ids of their topics.
	outages map[string]map[uint32]outage
	// lastLoss is the highest loss epoch that this node has seen in any topic.
	lastLoss uint64
}

// LastLoss returns the epoch of the cluster's last accepted loss, as far as this node knows, or 0.
func (ts *Topics) LastLoss() uint64 {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.lastLoss
}

// NewTopics returns an empty copy. It calls client only when it needs the metadata, so the node may still be starting.
func NewTopics(client func() *topic.Client, snapshots *Snapshots) *Topics {
	return &Topics{Snapshots: snapshots, client: client, byName: map[string]*Topic{}}
}

// An outage is a state in which a partition can't acknowledge writes, with the time at which this node has first seen it.
type outage struct {
	state topic.State
	since time.Time
}

// HasNoLeader is false for a partition that is starting, because that gets its leader in a moment.
func (t outage) hasNoLeader() bool { return t.state == topic.Offline || t.state == topic.Recovering }

// Follow calls changed for each partition whose assignment has changed.
func (ts *Topics) Follow(ctx context.Context, changed func(topic.Key)) {
	for {
		isFirst := true
		for deltas, err := range ts.client().WatchDeltas(ctx, "*") {
			if err == nil {
				ts.apply(deltas, isFirst)
			}
			isFirst = false
			for _, d := range deltas {
				for _, p := range d.Partitions {
					changed(p.Key)
				}
			}
		}
		ts.apply(nil, true) // requests now ask the metadata themselves
		if !realtime.Sleep(ctx, rewatchPause) {
			return
		}
	}
}

func (ts *Topics) apply(deltas []topic.Delta, isFirst bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if isFirst {
		ts.byName = map[string]*Topic{}
		ts.outages = map[string]map[uint32]outage{}
	}
	for _, d := range deltas {
		if d.Deleted || !d.Topic.Tracked {
			delete(ts.byName, d.Topic.Name)
			delete(ts.outages, d.Topic.ID)
			continue
		}
		partitions, epoch := 0, kafkagroups.HighestEpoch(d.Partitions)
		var losses map[uint32]uint64
		if old := ts.byName[d.Topic.Name]; old != nil && old.ID == d.Topic.ID {
			partitions = old.partitions
			epoch = max(epoch, old.Epoch)
			losses = old.lossEpochs
		}
		for _, p := range d.Partitions {
			partitions = max(partitions, int(p.Key.Partition)+1)
			ts.noteState(p.Key, p.State)
			ts.lastLoss = max(ts.lastLoss, p.LossEpoch)
		}
		info := infoOf(d.Topic, partitions)
		info.Epoch = epoch
		info.lossEpochs = withLosses(losses, d.Partitions)
		ts.byName[d.Topic.Name] = info
	}
}

func (ts *Topics) noteState(key topic.Key, state topic.State) {
	switch states := ts.outages[key.TopicID]; {
	case state == topic.Online || state == topic.UnderReplicated:
		delete(states, key.Partition)
	case states == nil:
		ts.outages[key.TopicID] = map[uint32]outage{key.Partition: {state, time.Now()}}
	case states[key.Partition].state != state:
		states[key.Partition] = outage{state, time.Now()}
	}
}

// OutageOf returns the state that keeps a partition from taking writes, or "" if this node knows of none.
func (ts *Topics) OutageOf(key topic.Key) topic.State {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.outages[key.TopicID][key.Partition].state
}

// HasNoLeader reports whether a read would only wait.
func (ts *Topics) HasNoLeader(key topic.Key) bool { return ts.timeWithoutLeader(key) > 0 }

func (ts *Topics) timeWithoutLeader(key topic.Key) time.Duration {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	if t := ts.outages[key.TopicID][key.Partition]; t.hasNoLeader() {
		return max(time.Since(t.since), 1)
	}
	return 0
}

// UUIDOf returns a topic's stored id, which survives a restore, as Kafka's id.
func UUIDOf(id string) (uuid [16]byte) {
	raw, _ := hex.DecodeString(id) // the metadata has encoded it
	copy(uuid[:], raw)
	return uuid
}

// CountPartitions returns the size of all topics that are visible.
func (ts *Topics) CountPartitions(isVisible func(string) bool) (count int) {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	for name, t := range ts.byName {
		if isVisible(name) {
			count += t.partitions
		}
	}
	return count
}

// codecsByName has the values of compression.type that name a codec.
var codecsByName = map[string]kafkabatch.Codec{"gzip": kafkabatch.Gzip, "snappy": kafkabatch.Snappy, "lz4": kafkabatch.LZ4, "zstd": kafkabatch.Zstd}

// SettingsOf collects all that Kafka counts among a topic's settings.
func SettingsOf(d topic.Description) kafkasettings.Topic {
	return kafkasettings.Topic{
		Settings:          d.Settings,
		ReplicationFactor: d.ReplicationFactor,
		MinInSync:         d.MinInSync,
		MinInSyncFollows:  d.MinInSyncFollows,
		UncleanElection:   d.UncleanElection,
	}
}

// failoverTime is how long a partition may lack a leader before clients are told, if a replica that could lead is running.
const failoverTime = 5 * time.Second

// IsOffline reports whether a partition has no leader and won't get one soon. Clients then send their records without
// keys elsewhere. An ordinary failover doesn't count, because a node waits through it, whereas a client would use up its retries.
func (ts *Topics) IsOffline(view *View, key topic.Key) bool {
	return ts.IsOfflineWith(view, key, view.State.Partition(key.Topic, key.Partition).GetIsr())
}

// IsOfflineWith is IsOffline for a caller that has the partition's in-sync set.
func (ts *Topics) IsOfflineWith(view *View, key topic.Key, inSync []uint64) bool {
	return len(inSync) > 0 && !slices.ContainsFunc(inSync, view.IsRunning) || ts.timeWithoutLeader(key) > failoverTime
}
