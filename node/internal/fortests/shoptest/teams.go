package shoptest

import (
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	// EuropeToken is a team's token. It covers the topics that begin with "eu.", and the groups that begin with "eu-".
	EuropeToken = "europe-s3cret"
	// OddGroup and OddID belong to that team. They try to control pages, terminals and URLs.
	OddGroup = "eu-<b>night</b> shift/?#%\x1b[2J\u202e"
	OddID    = "eu-<img src=x>&id=\x1b\u202e"
	// Secret is a part of each name that the team must not learn.
	Secret = "hush"
)

// StartWithTeams starts a shop with these topics, groups and open transactions:
//
//	eu.orders    has 272, 400 and 328 events in its partitions
//	eu.refunds   has 5 events
//	us.hush      has 7,000 events
//	eu-billing   has committed 0 and 400 in the first two partitions of eu.orders, and nothing in the third
//	OddGroup     lags by 2 in eu.refunds, and by 7,000 in us.hush. The token "hush-admin" has created it.
//	hush-audit   lags by 5 in eu.refunds
//	OddID        writes to eu.orders and us.hush, for the group hush-audit
//	hush-writer  writes to eu.orders
func StartWithTeams(t *testing.T) *Shop {
	t.Helper()
	s := Start(t)
	tokens, err := os.ReadFile(s.config.Admin.TokenFile)
	s.check(err)
	tokens = append(tokens, "kafka:produce=eu.;consume=eu.;groups=eu- europe "+EuropeToken+"\n"...)
	s.check(os.WriteFile(s.config.Admin.TokenFile, tokens, 0o600))
	s.config.Partitioning.ReplicationFactor = 1
	s.Deploy(KafkaKinds()...)
	s.NewTopic("eu.orders", 272, 400, 328)
	s.NewTopic("eu.refunds", 5)
	s.NewTopic("us.hush", 7000)
	s.Commit("eu-billing", "eu.orders", 0, 400)
	s.Commit(OddGroup, "eu.refunds", 3)
	s.Commit(OddGroup, "us.hush", 0)
	s.Commit("hush-audit", "eu.refunds", 0)
	s.BeginIn("hush-writer", "", "eu.orders")
	s.BeginIn(OddID, "hush-audit", "eu.orders", "us.hush")
	return s
}

// NewTopic creates a log with so many events in each of its partitions.
func (s *Shop) NewTopic(name string, events ...int) {
	s.t.Helper()
	_, err := s.Admin.CreateTopic(s.t.Context(), client.CreateTopic{Name: name, Partitions: uint32(len(events)), ReplicationFactor: 1})
	s.check(err)
	s.Fill(name, events...)
}

// Fill appends so many events to the first partitions of a log.
func (s *Shop) Fill(topic string, events ...int) {
	s.t.Helper()
	logs := topiclog.NewClient(s.Node)
	for partition, count := range events {
		if count > 0 {
			_, err := logs.Append(s.t.Context(), topic, uint32(partition), make([][]byte, count)...)
			s.check(err)
		}
	}
}

// Commit stores a group's offsets in the first partitions of a topic, on behalf of the token "hush-admin".
func (s *Shop) Commit(group, topic string, offsets ...int64) {
	s.t.Helper()
	d, err := s.Topics().Describe(s.t.Context(), topic)
	s.check(err)
	commit := &groupspb.TopicOffsets{Topic: topic, TopicId: d.ID}
	for partition, offset := range offsets {
		commit.Offsets = append(commit.Offsets, &groupspb.Offset{Partition: int32(partition), Offset: offset})
	}
	groups := kafkagroups.NewClient(s.Node.System()).For("hush-admin")
	s.Until("the group takes the commit", func() bool {
		return groups.Commit(s.t.Context(), group, &groupspb.Caller{Generation: -1}, commit) == nil
	})
}

// BeginIn opens a transaction for some topics, and for a group unless that is empty. It returns the transaction's number.
func (s *Shop) BeginIn(id, group string, topics ...string) uint64 {
	s.t.Helper()
	ctx, book := s.t.Context(), topiclog.LedgerOf(s.Node.System())
	started, err := book.Init(ctx, &ledger.Init{Id: id, TimeoutMs: ledger.MaxTimeout.Milliseconds()})
	s.check(err)
	join := &ledger.Join{Id: id, Identity: started.Identity, MayAdd: true, Topics: topics}
	if group != "" {
		join.Receiver = &ledger.Receiver{Kind: kafkagroups.KindName, Key: group}
	}
	number, err := book.Join(ctx, join)
	s.check(err)
	return number
}
