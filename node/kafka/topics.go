package kafka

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
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// rewatchPause follows the end of a watch, which only the node's limit of watchers causes.
	rewatchPause = time.Second
)

// topicInfo is what Produce and Fetch need to know about a tracked topic. It never changes.
type topicInfo struct {
	name, id   string
	partitions int
	settings   map[string]string
	recordRules
	// keepsBatches means that consumers get the batches of producers. Unless codec is None, they all have that one.
	keepsBatches bool
	codec        kafkabatch.Codec
	// epoch is the highest leader epoch of its partitions.
	epoch, restoreEpoch uint64
}

func infoOf(d topic.Description, partitions int) *topicInfo {
	keepsBatches, codec := settingsOf(d).Batches()
	return &topicInfo{
		name:         d.Name,
		id:           d.ID,
		partitions:   partitions,
		settings:     d.Settings,
		recordRules:  rulesOf(settingsOf(d)),
		keepsBatches: keepsBatches,
		codec:        codecsByName[codec],
		epoch:        kafkagroups.HighestEpoch(d.Partitions),
		restoreEpoch: d.RestoreEpoch,
	}
}

func (t *topicInfo) key(partition int32) topic.Key {
	return topic.Key{Topic: t.name, TopicID: t.id, Partition: uint32(partition)}
}

func (t *topicInfo) check(partition int32) error {
	if partition < 0 || int(partition) >= t.partitions {
		return kerr.UnknownTopicOrPartition
	}
	return nil
}

// topics is this node's copy of the tracked topics, so that the usual request asks no actor about them.
type topics struct {
	client func() *topic.Client

	mu     sync.RWMutex
	byName map[string]*topicInfo
	// troubled has the states of the partitions that can't acknowledge a write, by the ids of their topics.
	troubled map[string]map[uint32]trouble
}

// newTopics returns an empty copy. It calls client only when it needs the metadata, so the node may still be starting.
func newTopics(client func() *topic.Client) *topics {
	return &topics{client: client, byName: map[string]*topicInfo{}}
}

type trouble struct {
	state topic.State
	since time.Time
}

// hasNoLeader is false for a partition that is starting, because that gets its leader in a moment.
func (t trouble) hasNoLeader() bool { return t.state == topic.Offline || t.state == topic.Recovering }

// follow calls changed for each partition whose assignment has changed.
func (ts *topics) follow(ctx context.Context, changed func(topic.Key)) {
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
		if !sleep(ctx, rewatchPause) {
			return
		}
	}
}

func (ts *topics) apply(deltas []topic.Delta, isFirst bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if isFirst {
		ts.byName = map[string]*topicInfo{}
		ts.troubled = map[string]map[uint32]trouble{}
	}
	for _, d := range deltas {
		if d.Deleted || !d.Topic.Tracked {
			delete(ts.byName, d.Topic.Name)
			delete(ts.troubled, d.Topic.ID)
			continue
		}
		partitions, epoch := 0, kafkagroups.HighestEpoch(d.Partitions)
		if old := ts.byName[d.Topic.Name]; old != nil && old.id == d.Topic.ID {
			partitions = old.partitions
			epoch = max(epoch, old.epoch)
		}
		for _, p := range d.Partitions {
			partitions = max(partitions, int(p.Key.Partition)+1)
			ts.noteState(p.Key, p.State)
		}
		info := infoOf(d.Topic, partitions)
		info.epoch = epoch
		ts.byName[d.Topic.Name] = info
	}
}

func (ts *topics) noteState(key topic.Key, state topic.State) {
	switch states := ts.troubled[key.TopicID]; {
	case state == topic.Online || state == topic.UnderReplicated:
		delete(states, key.Partition)
	case states == nil:
		ts.troubled[key.TopicID] = map[uint32]trouble{key.Partition: {state, time.Now()}}
	case states[key.Partition].state != state:
		states[key.Partition] = trouble{state, time.Now()}
	}
}

// trouble returns "" for a partition that takes writes, as far as this node knows.
func (ts *topics) trouble(key topic.Key) topic.State {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return ts.troubled[key.TopicID][key.Partition].state
}

// hasNoLeader reports whether a read would only wait.
func (ts *topics) hasNoLeader(key topic.Key) bool { return ts.timeWithoutLeader(key) > 0 }

func (ts *topics) timeWithoutLeader(key topic.Key) time.Duration {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	if t := ts.troubled[key.TopicID][key.Partition]; t.hasNoLeader() {
		return max(time.Since(t.since), 1)
	}
	return 0
}

// uuidOf returns a topic's stored id, which survives a restore, as Kafka's id.
func uuidOf(id string) (uuid [16]byte) {
	raw, _ := hex.DecodeString(id) // the metadata has encoded it
	copy(uuid[:], raw)
	return uuid
}

// countPartitions returns the size of the named topics, or of all, as far as they are visible.
func (ts *topics) countPartitions(names []string, wantsAll bool, isVisible func(string) bool) (count int) {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	if wantsAll {
		names = slices.Collect(maps.Keys(ts.byName))
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if t := ts.byName[name]; t != nil && isVisible(name) {
			count += t.partitions
		}
	}
	return count
}

// codecsByName has the values of compression.type that name a codec.
var codecsByName = map[string]kafkabatch.Codec{"gzip": kafkabatch.Gzip, "snappy": kafkabatch.Snappy, "lz4": kafkabatch.LZ4, "zstd": kafkabatch.Zstd}

func settingsOf(d topic.Description) kafkasettings.Topic {
	return kafkasettings.Topic{Settings: d.Settings, ReplicationFactor: d.ReplicationFactor, MinInSync: d.MinInSync, UncleanElection: d.UncleanElection}
}

// failoverTime is how long a partition may lack a leader before clients are told, if a replica that could lead is running.
const failoverTime = 5 * time.Second

// isOffline reports whether a partition has no leader and won't get one soon. Clients then send their records without
// keys elsewhere. An ordinary failover doesn't count, because a node waits through it, whereas a client would use up its retries.
func (ts *topics) isOffline(view *brokerView, key topic.Key) bool {
	inSync := view.state.Partition(key.Topic, key.Partition).GetIsr()
	return len(inSync) > 0 && !slices.ContainsFunc(inSync, view.isRunning) || ts.timeWithoutLeader(key) > failoverTime
}
