package shoptest

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// IdleGroup has no members. Its name is one that paths and pages must escape.
const IdleGroup = "<i>eu/audit"

// KafkaKinds returns the kinds of a node that has logs and the groups of Kafka's clients.
func KafkaKinds() []ringactor.Kind {
	return append(kafkagroups.Kinds(), topiclog.Topics("*", topiclog.Files("events")))
}

// StartWithKafkaGroups starts a shop whose topic "orders" has two partitions, with three events in partition 1. The group
// [IdleGroup] has handled one of them, and "shipping" two. The only member of "shipping" is the client "packer", which
// owns both partitions.
func StartWithKafkaGroups(t *testing.T) *Shop {
	t.Helper()
	s := StartWithKind(t, KafkaKinds()...)
	ctx, groups := t.Context(), kafkagroups.NewClient(s.Node.System())
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := s.Admin.CreateTopic(ctx, client.CreateTopic{Name: "orders", Partitions: 2, ReplicationFactor: 1})
	check(err)
	end, err := topiclog.NewClient(s.Node).Append(ctx, "orders", 1, []byte("tea"), []byte("milk"), []byte("honey"))
	check(err)
	at := func(offset int64) *groupspb.TopicOffsets {
		return &groupspb.TopicOffsets{Topic: "orders", TopicId: end.TopicID, Offsets: []*groupspb.Offset{{Partition: 1, Offset: offset}}}
	}
	s.Until("the groups are served", func() bool { return groups.Commit(ctx, IdleGroup, &groupspb.Caller{Generation: -1}, at(1)) == nil })
	joined, err := groups.Join(ctx, "shipping", kafkagroups.Join{
		Client: "packer", Host: "/10.0.0.7", Session: 10 * time.Minute, ProtocolType: "consumer", Protocols: []kafkagroups.Protocol{{Name: "range"}},
	})
	check(err)
	member := &groupspb.Caller{Member: joined.Member, Generation: joined.Generation}
	both := []byte("\x00\x00" + "\x00\x00\x00\x01" + "\x00\x06orders" + "\x00\x00\x00\x02" + "\x00\x00\x00\x00" + "\x00\x00\x00\x01")
	_, err = groups.Sync(ctx, "shipping", &groupspb.Sync{Caller: member, Assignments: []*groupspb.Assignment{{Member: member.Member, Data: both}}})
	check(err)
	check(groups.Commit(ctx, "shipping", member, at(2)))
	return s
}
