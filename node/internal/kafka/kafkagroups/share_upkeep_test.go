//go:build long

package kafkagroups_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/delivery"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// idleShare is the share group "mailer", whose only member has left. Of the ten records of the topic "mails", it has
// rejected the first and abandoned the second.
type idleShare struct {
	*testkit.World
	ctx    context.Context
	groups *kafkagroups.Client
	logs   *topiclog.Client
}

func playIdleShare(t *testing.T, script func(*idleShare)) {
	playWithLogs(t, func(ctx context.Context, w *testkit.World) {
		s := &idleShare{w, ctx, via(w, 1), topiclog.NewClient(w.Node(1).Running())}
		var d *delivery.Dispatcher
		for id := 1; id <= len(w.Nodes()); id++ {
			d = delivery.NewDispatcher(via(w, id).Queues(), delivery.Config{Rules: kafkagroups.ShareRules})
			via(w, id).MoveDeadWith(d)
		}
		s.create("mails")
		key := topic.Key{Topic: "mails", TopicID: s.fill(0).TopicID}
		s.must(s.groups.OpenShareGroup(ctx, "mailer", false))
		s.sleep(5 * time.Second)
		member, err := d.Join(ctx, "mailer", "ann", func() {})
		s.must(err)
		member.Add(key)
		for taken := 0; taken < 2; {
			s.sleep(time.Second)
			for _, result := range member.Poll(ctx, delivery.Request{Records: 1, Bytes: 100}) {
				taken += len(result.Records)
			}
		}
		reject := delivery.Acks{Key: key, Acks: []delivery.Ack{{To: 1, Outcome: delivery.Reject}}}
		s.must(member.Poll(ctx, delivery.Request{Acks: []delivery.Acks{reject}})[0].Err)
		s.must(member.Leave(ctx, delivery.Abandon))
		script(s)
	})
}

func (s *idleShare) must(err error)        { s.Require("the call succeeds", err == nil, "%v", err) }
func (s *idleShare) sleep(d time.Duration) { s.must(testkit.Sleep(s.ctx, d)) }

func (s *idleShare) create(name string) {
	config := topic.Config{Partitions: 1, Settings: &topic.Settings{"log.records": "true"}}
	s.must(s.Node(1).Running().Topics().Create(s.ctx, name, config))
}

func (s *idleShare) fill(partition uint32) (at topiclog.Cursor) {
	for range 10 {
		var err error
		at, err = s.logs.Append(s.ctx, "mails", partition, []byte("mail"))
		s.must(err)
	}
	return at
}

func (s *idleShare) trim(partition uint32, offset uint64) {
	_, err := s.logs.Trim(s.ctx, "mails", partition, topiclog.Cursor{Offset: offset})
	s.must(err)
}

// stored returns the figures that the group's keys have after a review.
func (s *idleShare) stored() delivery.Totals {
	s.sleep(25 * time.Second)
	q, err := s.groups.Queues().Read(s.ctx, "mailer")
	s.must(err)
	return delivery.Sum(q.Partitions)
}

func TestShareGroupWithoutMembersCountsItsLosses(t *testing.T) {
	playIdleShare(t, func(s *idleShare) {
		inspector := kafkagroups.NewInspector(s.groups)
		s.trim(0, 5)
		g, err := inspector.Describe(s.ctx, "mailer")
		s.must(err)
		isRight := g.Queue.Lost == 5 && g.Queue.Dead == 0 && g.Lag == 5 && *g.Partitions[0].Offset == 5
		s.Require("dead, open and new records count at once", isRight, "%+v, lag %d", g.Queue, g.Lag)
		_, err = inspector.Decide(s.ctx, "mailer", client.DecideDead{Drop: true})
		s.must(err)
		total := s.stored()
		s.Require("a drop clears what was shown", total.Lost == 0, "%+v", total)

		s.must(s.Node(1).Running().Topics().AddPartitions(s.ctx, "mails", 2))
		s.fill(1)
		s.trim(0, 7)
		s.trim(1, 4)
		total = s.stored()
		s.Require("a review counts them, also in a new partition", total.Lost == 2+4, "%+v", total)
	})
}

func TestShareGroupWithoutMembersMovesItsDeadRecords(t *testing.T) {
	playIdleShare(t, func(s *idleShare) {
		afterNaming := func(name string) delivery.Totals {
			setting := delivery.Setting{Name: kafkagroups.DeadLettersSetting.Name, Value: name}
			s.must(s.groups.Queues().Configure(s.ctx, "mailer", []delivery.Setting{setting}, nil))
			return s.stored()
		}
		s.create("letters")
		for _, next := range []string{"", "letters"} {
			total := afterNaming("typo")
			s.Require("a missing topic is reported", total.Dead == 1 && strings.Contains(total.CopyFailure, "typo"), "%+v", total)
			total = afterNaming(next)
			s.Require("the failure ends with its setting", total.CopyFailure == "" && (total.Dead == 1) == (next == ""), "%+v", total)
		}
		page, err := s.logs.Fetch(s.ctx, "letters", 0, topiclog.Cursor{}, 1<<10, 0)
		s.Require("the topic has the record", len(page.Events) == 1 && string(page.Events[0].Data) == "mail", "%+v: %v", page, err)
	})
}
