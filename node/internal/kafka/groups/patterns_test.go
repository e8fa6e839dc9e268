package groups

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

type topicList []*metadata.Topic

func (l topicList) Topics() iter.Seq[*metadata.Topic] { return slices.Values(l) }

func (l topicList) Topic(name string) *metadata.Topic {
	if i := slices.IndexFunc(l, func(t *metadata.Topic) bool { return t.Name == name }); i >= 0 {
		return l[i]
	}
	return nil
}

func topicsNamed(names ...string) (l topicList) {
	for _, name := range names {
		l = append(l, &metadata.Topic{Name: name, Id: []byte(name), Partitions: 1, Tracked: true})
	}
	return l
}

func manyTopics(count int) topicList {
	var names []string
	for i := range count {
		names = append(names, fmt.Sprintf("orders-of-the-tenant-%04d", i))
	}
	return topicsNamed(names...)
}

func TestSubscriptionCoversWholeNamesThatItsRoleMayConsume(t *testing.T) {
	state := topicsNamed("old-orders", "orders", "orders-eu", "orders-us", "stock")
	for want, s := range map[string]*groupspb.Subscription{
		"orders":                    {Role: "admin", Pattern: "orders"},
		"orders stock":              {Role: "admin", Pattern: "(^orders)|stock"},
		"orders-eu orders-us stock": {Role: "admin", Pattern: "orders-.*", Names: []string{"orders-eu", "stock"}},
		"orders-eu":                 {Role: "kafka:consume=orders-eu", Pattern: ".*", Names: []string{"stock"}},
		"orders-us":                 {Role: "kafka:consume=orders-", Names: []string{"orders", "orders-nil", "orders-us", "stock"}},
		"stock":                     {Role: "admin", Pattern: `\Qstock`},
	} {
		var got []string
		for _, topic := range new(resolutions).resolve(s, 1, state).Topics {
			got = append(got, topic.Name)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%v covers %q, want %q", s, got, want)
		}
	}
}

func TestPatternIsMatchedAgainOnlyWhenTheTopicsChange(t *testing.T) {
	var r resolutions
	s, state := &groupspb.Subscription{Role: "admin", Pattern: "orders.*"}, manyTopics(5000)
	first := r.resolve(s, 1, state)
	if later := r.resolve(s, 2, state); &later.Topics[0] != &first.Topics[0] || later.MetadataIndex != 2 {
		t.Errorf("another change of the metadata has made it match again, or has left the index at %d", later.MetadataIndex)
	}
	state[7].Partitions++
	if grown := r.resolve(s, 3, state); grown.TopicsHash == first.TopicsHash || grown.Topics[7].Partitions != 2 {
		t.Errorf("the grown topic is %v", grown.Topics[7])
	}
	if fewer := r.resolve(s, 4, state[1:]); len(fewer.Topics) != 4999 {
		t.Errorf("%d topics are left", len(fewer.Topics))
	}
}

func BenchmarkPatternOver5000Topics(b *testing.B) {
	state := manyTopics(5000)
	for name, pattern := range map[string]string{"plain": "orders-.*", "costly": "(?:.*[a-z]?){300}x"} {
		s := &groupspb.Subscription{Role: "admin", Pattern: pattern}
		b.Run(name+"/first", func(b *testing.B) {
			for b.Loop() {
				new(resolutions).resolve(s, 1, state)
			}
		})
		b.Run(name+"/heartbeat", func(b *testing.B) {
			var r resolutions
			r.resolve(s, 1, state)
			for b.Loop() {
				r.resolve(s, 1, state)
			}
		})
	}
}
