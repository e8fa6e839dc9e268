//go:build long

package kafkagroups_test

import (
	"context"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// What users of the consumer protocol were promised.
const (
	oneCommitter    = "consumers: no partition has two members that can commit it"
	everyoneIsOwned = "consumers: every partition gets an owner"
	noFatalCode     = "consumers: a correct client gets no fatal code"
)

type partitionID struct {
	topic, topicID string
	number         int32
}

func (p partitionID) offsets() *groupspb.TopicOffsets {
	return &groupspb.TopicOffsets{Topic: p.topic, TopicId: p.topicID, Offsets: []*groupspb.Offset{{Partition: p.number}}}
}

// A claim is the last epoch or generation with which a client would have committed a partition.
type claim struct {
	who *groupspb.Caller
	at  int
}

// ownersModel knows only what the clients of one group have been told.
type ownersModel struct {
	w    *testkit.World
	name string
	// history has each version of the topics. The last one is the present.
	history   []*catalog
	consumers []*consumer
	claims    map[partitionID][]claim
	clock     int
	isSettled bool
	silence   silence
}

func (g *ownersModel) now() int {
	g.clock++
	return g.clock
}

func (g *ownersModel) topics() *catalog { return g.history[len(g.history)-1] }

func (g *ownersModel) noteClaims(who *groupspb.Caller, partitions []partitionID) {
	for _, p := range partitions {
		others := slices.DeleteFunc(slices.Clone(g.claims[p]), func(c claim) bool { return c.who.Member == who.Member })
		g.claims[p] = append(others, claim{who, g.now()})
	}
}

// checkGain follows the answer that has given a member a partition. Whoever had claimed it before that request was sent
// now commits it, as a client that is slow or whose request is late would.
func (g *ownersModel) checkGain(ctx context.Context, via *kafkagroups.Client, who *groupspb.Caller, p partitionID, sent int) {
	earlier := slices.DeleteFunc(slices.Clone(g.claims[p]), func(c claim) bool { return c.who.Member == who.Member || c.at > sent })
	for _, c := range earlier[max(len(earlier)-2, 0):] {
		err := via.Commit(ctx, g.name, c.who, p.offsets())
		g.w.Sometimes("consumers: a former owner tries to commit", true)
		g.w.Require(oneCommitter, err != nil, "%s: %v has committed %v, which %v was given", g.name, c.who, p, who)
	}
}

// settled returns nil once each partition that a living member wants has exactly one owner. The members then stop.
func (g *ownersModel) settled() error {
	if g.isSettled {
		return nil
	}
	living := slices.DeleteFunc(slices.Clone(g.consumers), func(c *consumer) bool { return c.isGone })
	if len(living) == 0 {
		g.start("", false)
		return fmt.Errorf("%s has no member", g.name)
	}
	owners := map[partitionID]int{}
	for _, c := range living {
		if !c.isCurrent {
			return fmt.Errorf("%s: %v has had no answer since the faults", g.name, c.who)
		}
		for _, p := range c.owned {
			owners[p]++
		}
	}
	for _, t := range g.topics().topics {
		want := 0
		if slices.ContainsFunc(living, func(c *consumer) bool { return slices.Contains(c.names, t.Name) }) {
			want = 1
		}
		for number := range int32(t.Partitions) {
			if p := (partitionID{t.Name, t.Id, number}); owners[p] != want {
				return fmt.Errorf("%s: %v has %d owners, want %d", g.name, p, owners[p], want)
			}
		}
	}
	g.isSettled = true
	shortest := kafkagroups.ConsumerSession
	if g.name == "mixed" { // a classic rebalance removes the members that don't take part
		shortest = worldSession
	}
	g.silence.watch(g.w, g.name, shortest, kafkagroups.ConsumerSession)
	return nil
}
