package shoptest

import (
	"context"
	"errors"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
)

// QueueKinds returns the kinds of [StartWithQueues].
func QueueKinds() []ringactor.Kind {
	mailer := consumer.Queue("mailer", "orders", func(_ context.Context, _ ringactor.Node, job consumer.Job) error {
		if string(job.Data) == "poison" {
			return consumer.Reject(errors.New("<b>card 4711</b>"))
		}
		return nil
	})
	return append(KafkaKinds(), mailer.With(ringactor.Replicas(1)))
}

// StartWithQueues starts a shop whose topic "orders" has one partition with the events tea, poison and milk. The queue
// "mailer" has rejected the poison with the error "<b>card 4711</b>", and accepted the others. The share group "packing"
// has rejected the tea, and hasn't taken the others.
func StartWithQueues(t *testing.T) *Shop {
	t.Helper()
	s, ctx := StartWithKind(t, QueueKinds()...), t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := s.Admin.CreateTopic(ctx, client.CreateTopic{Name: "orders", Partitions: 1, ReplicationFactor: 1})
	check(err)
	at, err := topiclog.NewClient(s.Node).Append(ctx, "orders", 0, []byte("tea"), []byte("poison"), []byte("milk"))
	check(err)

	groups := kafkagroups.NewClient(s.Node.System())
	s.Until("share groups are served", func() bool { return groups.OpenShareGroup(ctx, "packing", false) == nil })
	dispatcher := delivery.NewDispatcher(groups.Queues(), delivery.Config{Rules: kafkagroups.ShareRules})
	defer dispatcher.Close()
	member, err := dispatcher.Join(ctx, "packing", "packer", func() {})
	check(err)
	key := topic.Key{Topic: "orders", TopicID: at.TopicID}
	member.Add(key)
	s.Until("the member has the tea", func() bool {
		results := member.Poll(ctx, delivery.Request{Records: 1, Bytes: 100})
		return len(results) > 0 && len(results[0].Records) > 0
	})
	reject := delivery.Acks{Key: key, Acks: []delivery.Ack{{To: 1, Outcome: delivery.Reject}}}
	check(member.Poll(ctx, delivery.Request{Acks: []delivery.Acks{reject}})[0].Err)

	s.Until("the queue has finished", func() bool {
		d, err := s.Admin.Consumer(ctx, "mailer")
		return err == nil && d.Queue.Dead == 1 && d.Lag == 0 && d.Unknown == 0
	})
	return s
}
