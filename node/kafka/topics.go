package kafka

import (
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// lookupTimeout is how long a request waits for the metadata's majority to say whether a topic exists.
	lookupTimeout = 2 * time.Second
	// rewatchPause follows the end of a watch, which only the node's limit of watchers causes.
	rewatchPause = time.Second

	recordsSetting = "log.records"
)

// topicInfo is what Produce and Fetch need to know about a tracked topic. It never changes.
type topicInfo struct {
	name, id   string
	partitions int
	// hasRecords means that its events have keys, headers and the producer's time.
	hasRecords bool
	settings   map[string]string
	times      timeRules
	// maxUnpackedRecord is the value of maxUnpackedSetting, or 0.
	maxUnpackedRecord int
	// needsKeys is also true with the policy compact,delete, which has no cleaner.
	isCompacted, needsKeys bool
	// keepsBatches means that consumers get the batches of producers. Unless codec is None, they all have that one.
	keepsBatches bool
	codec        kafkabatch.Codec
	// epoch is the highest leader epoch of its partitions.
	epoch, restoreEpoch uint64
}

func infoOf(d topic.Description, partitions int) *topicInfo {
	keepsBatches, codec := settingsOf(d).Batches()
	maxUnpacked, _ := strconv.Atoi(strings.TrimSpace(d.Settings[kafkasettings.Prefix+maxUnpackedSetting])) // 0 if it isn't set
	return &topicInfo{
		name: d.Name, id: d.ID, partitions: partitions, hasRecords: d.Settings[recordsSetting] == "true", settings: d.Settings,
		epoch: kafkagroups.HighestEpoch(d.Partitions), restoreEpoch: d.RestoreEpoch, times: timeRulesOf(d.Settings), maxUnpackedRecord: maxUnpacked,
		keepsBatches: keepsBatches, codec: codecsByName[codec], isCompacted: settingsOf(d).IsCompacted(), needsKeys: settingsOf(d).NeedsKeys(),
	}
}

func (t *topicInfo) key(partition int32) topic.Key {
	return topic.Key{Topic: t.name, TopicID: t.id, Partition: uint32(partition)}
}

// checkBatchSize takes the size of a batch as it is sent.
func (t *topicInfo) checkBatchSize(size int) error {
	switch limit, err := strconv.Atoi(t.settings[maxBatchSetting]); {
	case size > maxBatchBytes:
		return errBatchTooLarge
	case err == nil && size > limit:
		return refuse(kerr.MessageTooLarge, "the batch has %d bytes, and the topic's %s is %d", size, maxBatchSetting, limit)
	case err != nil && size > defaultBatchBytes:
		return refuse(kerr.MessageTooLarge, "the batch has %d bytes: for more than 1 MiB, set the topic's %s", size, maxBatchSetting)
	}
	return nil
}

func (t *topicInfo) check(partition int32) error {
	if partition < 0 || int(partition) >= t.partitions {
		return kerr.UnknownTopicOrPartition
	}
	return nil
}

// topics is this node's copy of the tracked topics, so that the usual request asks no actor about them.
type topics struct {
	mu     sync.RWMutex
	byName map[string]*topicInfo
	// troubled has the states of the partitions that can't acknowledge a write, by the ids of their topics.
	troubled map[string]map[uint32]trouble
}

type trouble struct {
	state topic.State
	since time.Time
}

// hasNoLeader is false for a partition that is starting, because that gets its leader in a moment.
func (t trouble) hasNoLeader() bool { return t.state == topic.Offline || t.state == topic.Recovering }

// follow calls changed for each partition whose assignment has changed.
func (ts *topics) follow(ctx context.Context, client *topic.Client, changed func(topic.Key)) {
	for {
		isFirst := true
		for deltas, err := range client.WatchDeltas(ctx, "*") {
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

// topic returns a tracked topic. If this node knows no such topic, or none with the given partition, it asks the metadata's
// majority, because the client may just have changed the topic through another node. The result may still lack the partition.
func (s *server) topic(ctx context.Context, name string, partition int32) (*topicInfo, error) {
	s.topics.mu.RLock()
	t := s.topics.byName[name]
	s.topics.mu.RUnlock()
	if t != nil && int(partition) < t.partitions {
		return t, nil
	}
	d, err := describe(ctx, s.Node.Topics(), name)
	switch {
	case err == nil:
		return infoOf(d, len(d.Partitions)), nil
	case t != nil:
		return t, nil
	case errors.Is(err, kerr.InvalidTopicException): // Kafka checks a name only where it could create the topic
		return nil, errNoTopic
	}
	return nil, err
}

// A topicLookup finds one topic for all its partitions in a request, so that missing ones don't each cost a question to the majority.
type topicLookup struct {
	server *server
	name   string

	info *topicInfo
	// err may be set from the start, to refuse all partitions.
	err     error
	isFresh bool
}

// find returns an error unless the topic has the partition.
func (l *topicLookup) find(ctx context.Context, partition int32) (*topicInfo, error) {
	if l.err == nil && !l.isFresh && (l.info == nil || int(partition) >= l.info.partitions) {
		l.info, l.err = l.server.topic(ctx, l.name, partition)
		l.isFresh = l.err == nil && int(partition) >= l.info.partitions
	}
	if l.err != nil {
		return nil, l.err
	}
	return l.info, l.info.check(partition)
}

// describe hides the topics that store no events.
func describe(ctx context.Context, client *topic.Client, name string) (topic.Description, error) {
	if err := metadata.ValidTopicName(name); err != nil {
		return topic.Description{}, refuse(kerr.InvalidTopicException, "%v", err)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	d, err := client.Describe(ctx, name)
	if errors.Is(err, partition.ErrNotFound) || err == nil && !d.Tracked {
		return topic.Description{}, errNoTopic
	}
	return d, err
}

var errNoTopic = refuse(kerr.UnknownTopicOrPartition, "the topic doesn't exist, or is no log")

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
