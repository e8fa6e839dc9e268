package shoptest

import (
	"context"
	"errors"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer"
)

// StartWithStuckConsumer starts a shop whose consumer "billing" fails on the only event in partition 1 of the topic "orders".
// Its error is "<b>card 4711</b>".
func StartWithStuckConsumer(t *testing.T) *Shop {
	t.Helper()
	fail := func(context.Context, ringactor.Node, topiclog.Page) error { return errors.New("<b>card 4711</b>") }
	s := StartWithKind(t, topiclog.Topics("*", topiclog.Files("events")), consumer.New("billing", "orders", fail).With(ringactor.Replicas(1)))
	_, err := s.Admin.CreateTopic(t.Context(), client.CreateTopic{Name: "orders", Partitions: 3, ReplicationFactor: 1})
	if err == nil {
		_, err = topiclog.NewClient(s.Node).Append(t.Context(), "orders", 1, []byte("tea"))
	}
	if err != nil {
		t.Fatal(err)
	}
	s.Until("the consumer fails", func() bool {
		d, err := s.Admin.Consumer(t.Context(), "billing")
		return err == nil && d.Failing == 1 && d.Unknown == 0
	})
	return s
}
