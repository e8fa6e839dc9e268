//go:build long

package kafkagroups_test

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The deadlines that users were promised.
const (
	revocationEnds  = "groups: a member that keeps a partition is removed after its rebalance timeout"
	revocationLasts = "groups: a member has its whole rebalance timeout to give a partition up"
	sessionEnds     = "groups: a silent member is removed after its session"
	sessionLasts    = "groups: a silent member stays for its whole session"
)

const (
	// worldRebalance is the rebalance timeout of the members with the consumer protocol.
	worldRebalance = 6 * time.Second
	// clockSlack allows for the nodes' clocks, which drift apart.
	clockSlack = time.Second
	// lastHeartbeat is how long before or after its group has settled a member may send its last request.
	lastHeartbeat = 3 * time.Second
)

// revocation has the times between which a client knows that its revocation must have begun. No fault moves its deadline.
type revocation struct {
	// notBefore is when the client has learned its epoch. notAfter is when it first kept a partition against an
	// answer, or 0.
	notBefore, notAfter time.Duration
}

// checkRevocation is called with the outcome of each heartbeat, before the client acts on it.
func (c *consumer) checkRevocation(sentAt time.Duration, code kafkagroups.Code, isAnswered bool) {
	if began := c.revocation.notAfter; isAnswered && began != 0 {
		c.w.Require(revocationEnds, sentAt < began+worldRebalance+clockSlack, "%v has been revoking since %v", c.who, began)
	}
	// A classic rebalance has a deadline of its own, and a static member may lose its seat to its next process.
	if code == kafkagroups.UnknownMember && c.name == "pure" && c.who.Instance == "" {
		c.w.Sometimes("groups: a member is removed for keeping a partition", c.revocation.notAfter != 0)
		began := c.revocation.notBefore
		c.w.Require(revocationLasts, c.w.Now() > began+worldRebalance-clockSlack, "%v has had its epoch since %v", c.who, began)
	}
	if code != 0 {
		c.revocation = revocation{}
	}
}

// noteAnswer is called before the client takes its new epoch and assignment.
func (c *consumer) noteAnswer(epoch int32, assigned []partitionID) {
	if epoch != c.who.Generation {
		c.revocation.notBefore = c.w.Now()
	}
	isRevoked := func(p partitionID) bool { return !slices.Contains(assigned, p) }
	if c.isStuck && c.revocation.notAfter == 0 && slices.ContainsFunc(c.owned, isRevoked) {
		c.revocation.notAfter = c.w.Now()
	}
}

// silence follows a group whose members have all stopped, without faults, until it is empty.
type silence struct{ isOver bool }

// watch requires that the last member is removed after a time between the two sessions.
func (s *silence) watch(w *testkit.World, group string, shortest, longest time.Duration) {
	began := w.Now()
	// When the leaders are balanced, the tracker of sessions may move, and its successor begins them again.
	tracker, trackedSince := "", began
	w.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) {
		if e.Actor != tracker && strings.HasPrefix(e.Actor, "actors$rivven-kafka-keeper/") {
			tracker = e.Actor
			trackedSince = w.Now()
		}
	})
	via := &member{groupModel: &groupModel{w: w}, r: w.Rand("silence/" + group)}
	w.Go("silence", func(ctx context.Context) {
		for !s.isOver && via.sleep(ctx, time.Second) {
			a, err := via.client(ctx).Describe(ctx, group)
			s.isOver = err == nil && len(a.Members) == 0
			took := w.Now() - began
			w.Require(sessionLasts, !s.isOver || took > shortest-lastHeartbeat, "%s is empty after %v", group, took)
			isLate := w.Now() > trackedSince+longest+2*lastHeartbeat
			w.Require(sessionEnds, s.isOver || !isLate, "%s has %d members after %v", group, len(a.GetMembers()), took)
		}
	})
}

// awaitSilences lets the world run until the groups are empty.
func awaitSilences(w *testkit.World, all ...*silence) {
	w.Eventually(sessionEnds, 4*kafkagroups.ConsumerSession, func(testkit.View) error {
		if slices.ContainsFunc(all, func(s *silence) bool { return !s.isOver }) {
			return kafkagroups.NotEmpty
		}
		return nil
	})
}
