package groups

import (
	"encoding/hex"
	"iter"
	"regexp"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/pattern"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// maxCachedTopics limits the cache of resolutions, which has a pointer for each topic of each subscription.
	// A subscription itself counts as cachedEntryTopics.
	maxCachedTopics, cachedEntryTopics = 1 << 20, 32
)

// topicSource is a copy of the metadata.
type topicSource interface {
	Topic(name string) *metadata.Topic
	Topics() iter.Seq[*metadata.Topic]
}

// resolutions finds the topics of subscriptions. It matches a pattern only once for as long as the cluster's topics stay the
// same, however many members send heartbeats, and whatever else changes in the metadata. The zero value is ready.
type resolutions struct {
	mu sync.Mutex // guards the fields, but isn't held while a pattern is matched
	// topics lists all logs at index, by name. The slice is replaced, and never changed.
	topics []*groupspb.Topic
	index  uint64
	// byKey has the resolutions for these topics, by the keys of their subscriptions. weight is what they count towards maxCachedTopics.
	byKey  map[uint64]func() *groupspb.Resolution
	weight int
}

// resolve returns the topics of a subscription that its role may consume. state has all commands up to index.
func (r *resolutions) resolve(s *groupspb.Subscription, index uint64, state topicSource) *groupspb.Resolution {
	if s.Pattern == "" { // a lookup for each name is cheaper than keeping the list of all topics current
		var topics []*groupspb.Topic
		for _, name := range s.Names {
			if t := state.Topic(name); t.GetTracked() && access.Role(s.Role).MayConsume(name) {
				topics = append(topics, topicOf(t))
			}
		}
		return kafkagroups.NewResolution(s, topics, index)
	}
	match, index := r.matcher(s, index, state)
	cached := match()
	return &groupspb.Resolution{Subscription: s.Key, Topics: cached.Topics, TopicsHash: cached.TopicsHash, MetadataIndex: index}
}

// matcher returns a function that resolves a subscription at its first call, and the index for which the result holds.
func (r *resolutions) matcher(s *groupspb.Subscription, index uint64, state topicSource) (func() *groupspb.Resolution, uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byKey == nil || index > r.index {
		r.index = index
		if topics := logsIn(state); r.byKey == nil || !slices.EqualFunc(topics, r.topics, isSameTopic) {
			r.topics = topics
			r.forgetAll()
		}
	}
	if r.byKey[s.Key] == nil {
		if r.weight > maxCachedTopics {
			r.forgetAll()
		}
		r.weight += cachedEntryTopics + len(s.Names)
		topics := r.topics
		r.byKey[s.Key] = sync.OnceValue(func() *groupspb.Resolution {
			matched := matchTopics(s, topics)
			r.mu.Lock()
			defer r.mu.Unlock()
			r.weight += len(matched)
			return kafkagroups.NewResolution(s, matched, 0)
		})
	}
	return r.byKey[s.Key], r.index
}

func (r *resolutions) forgetAll() {
	r.byKey, r.weight = map[uint64]func() *groupspb.Resolution{}, 0
}

func logsIn(state topicSource) (topics []*groupspb.Topic) {
	for t := range state.Topics() {
		if t.GetTracked() {
			topics = append(topics, topicOf(t))
		}
	}
	return topics
}

func topicOf(t *metadata.Topic) *groupspb.Topic {
	return &groupspb.Topic{Name: t.Name, Id: hex.EncodeToString(t.Id), Partitions: t.Partitions}
}

func isSameTopic(a, b *groupspb.Topic) bool { return a.Id == b.Id && a.Partitions == b.Partitions }

func matchTopics(s *groupspb.Subscription, topics []*groupspb.Topic) (matched []*groupspb.Topic) {
	var expression *regexp.Regexp // it stays nil for a stored pattern that this version would refuse
	if whole, err := pattern.Parse(s.Pattern); err == nil {
		expression, _ = regexp.Compile(whole)
	}
	for _, t := range topics {
		if !access.Role(s.Role).MayConsume(t.Name) {
			continue
		}
		if _, isNamed := slices.BinarySearch(s.Names, t.Name); isNamed || expression != nil && expression.MatchString(t.Name) {
			matched = append(matched, t)
		}
	}
	return matched
}
