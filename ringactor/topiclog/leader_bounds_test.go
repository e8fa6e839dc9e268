package topiclog_test

import (
	"encoding/hex"
	"errors"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// questionsAbout asks for the confirmed bounds of all partitions of a topic.
func (c *cluster) questionsAbout(name string) (questions []topiclog.BoundsQuestion) {
	t := c.View().Table().Topic(name)
	for p := range t.Partitions {
		key := topic.Key{Topic: name, TopicID: hex.EncodeToString(t.Id), Partition: p}
		questions = append(questions, topiclog.BoundsQuestion{Key: key})
	}
	return questions
}

func (c *cluster) askLeaders(n *testkit.Node, questions []topiclog.BoundsQuestion) []topiclog.LeaderBounds {
	return topiclog.RawOf(c.logs(n)).AskLeaders(c.ctx, questions)
}

// suspend stops the actor that leads a partition from handling messages.
func (c *cluster) suspend(name string, partition uint32) (resume func()) {
	described, err := c.topics().Describe(c.ctx, name)
	c.must(err)
	p := described.Partitions[partition]
	system := c.Node(int(p.Leader)).System()
	pid := system.NewLocalPID(p.PID.Id)
	process, _ := system.ProcessRegistry.GetLocal(pid.Id)
	c.now(func() { process.SendSystemMessage(pid, &actor.SuspendMailbox{}) })
	return func() { c.now(func() { process.SendSystemMessage(pid, &actor.ResumeMailbox{}) }) }
}

func TestEachPartitionAnswersOrFailsByItself(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		const partitions, stuck, deleted = 9, 4, 7
		c.create("orders", topic.Config{Partitions: partitions})
		for p := range uint32(partitions) {
			for range p + 1 {
				_, err := c.logs(c.Node(1)).Append(c.ctx, "orders", p, []byte("tea"))
				c.must(err)
			}
		}
		questions := c.questionsAbout("orders")
		questions[deleted].Key.TopicID = hex.EncodeToString(make([]byte, metadata.TopicIDSize))
		resume := c.suspend("orders", stuck)
		for p, b := range c.askLeaders(c.Node(1), questions) {
			start, end, ok := b.Offsets()
			c.check(ok == (p != stuck && p != deleted), "partition %d has an answer: %v", p, ok)
			c.check(!ok || start == 0 && end == uint64(p+1), "partition %d has the bounds %d and %d", p, start, end)
		}
		resume()
	})
}

func TestDeposedLeaderConfirmsNoBounds(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader := c.leader("orders")
		c.append(leader, "orders", "tea")
		c.now(func() { c.Net().Isolate(leader.ID()) })
		questions := c.questionsAbout("orders")
		c.check(c.askLeaders(leader, questions)[0].IsZero(), "a leader without followers has confirmed its end")
		c.now(c.Net().ClearFaults)
	})
}

func TestKnownBoundsLimitWhatAFollowerServes(t *testing.T) {
	for _, config := range []topic.Config{withRecords("true"), compactedWith()} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", config)
			leader, reader := c.leader("orders"), c.follower("orders")
			c.put(leader, "a=1")
			c.put(leader, "b=1")
			question := c.questionsAbout("orders")[0]
			fetch := func(known topiclog.LeaderBounds, offset uint64) topiclog.Page {
				how := kafkabatch.Reading{MaxBytes: 1 << 20, NeedsEnd: true}
				page, _, err := topiclog.RawOf(c.logs(reader)).FetchWithin(c.ctx, known, question.Key, offset, how)
				c.must(err)
				return page
			}
			fetch(topiclog.LeaderBounds{}, 0) // the node learns where a compacted log begins
			known := c.askLeaders(reader, []topiclog.BoundsQuestion{question})[0]
			c.put(leader, "c=1")
			c.put(leader, "d=1")

			resume := c.suspend("orders", 0)
			for offset := range uint64(3) {
				page := fetch(known, offset)
				c.check(len(page.Events) == int(2-offset) && page.End.Offset == 2,
					"from offset %d, the page has %d events, and ends at %d", offset, len(page.Events), page.End.Offset)
			}
			resume()
			page := fetch(known, 3)
			c.check(len(page.Events) == 1 && page.End.Offset == 4, "beyond the bounds, the page is %+v", page)
		})
	}
}

func TestKnownBoundsReviveNoTrimmedEvent(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader, reader := c.leader("orders"), c.follower("orders")
		c.append(leader, "orders", "tea")
		second := c.append(leader, "orders", "milk")
		questions := c.questionsAbout("orders")
		known := c.askLeaders(reader, questions)[0]
		_, err := c.logs(leader).Trim(c.ctx, "orders", 0, second)
		c.must(err)
		how := kafkabatch.Reading{MaxBytes: 1 << 20, NeedsEnd: true, Wait: time.Second}
		page, _, err := topiclog.RawOf(c.logs(reader)).FetchWithin(c.ctx, known, questions[0].Key, 0, how)
		c.check(errors.Is(err, partition.ErrCursorLost), "got %d events, and the error %v", len(page.Events), err)
	})
}
