package hosting

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// parseMembers parses "1* 2 3- 4l 5l+": node ids, of which * leads, - is silent, < lags, l is a learner, and l+ one that has caught up.
func parseMembers(text string) []member {
	var out []member
	for _, word := range strings.Fields(text) {
		id := uint64(word[0] - '0')
		learner := strings.Contains(word, "l")
		out = append(out, member{
			peer: &consensus.Peer{NodeId: id, Replica: id}, voter: !learner, self: strings.Contains(word, "*"),
			caughtUp: !learner || strings.Contains(word, "+"), silent: strings.Contains(word, "-"), lagging: strings.Contains(word, "<"),
		})
	}
	return out
}

// parseWanted parses "1 2 3!": node ids, of which those with ! don't serve the group, and the one with ^ is preferred.
func parseWanted(text string) []consensus.HostedReplica {
	var out []consensus.HostedReplica
	for _, word := range strings.Fields(text) {
		id := uint64(word[0] - '0')
		out = append(out, consensus.HostedReplica{Peer: &consensus.Peer{NodeId: id, Replica: id}, CanLead: !strings.Contains(word, "!"), Preferred: strings.Contains(word, "^")})
	}
	return out
}

func (p plan) String() string {
	switch {
	case p.transfer != nil:
		return fmt.Sprint("transfer to ", p.transfer.GetNodeId())
	case p.add != nil:
		return fmt.Sprint("add ", p.add.GetNodeId())
	case p.settled:
		return "settled"
	case len(p.changes) == 0:
		return "wait: " + p.reason
	}
	var words []string
	for _, c := range p.changes {
		words = append(words, fmt.Sprint(strings.ToLower(strings.TrimPrefix(c.GetKind().String(), "CHANGE_KIND_")), " ", c.GetPeer().GetNodeId()))
	}
	return strings.Join(words, ", ")
}

func TestPlan(t *testing.T) {
	for _, c := range []struct {
		members, wanted string
		avoid           uint64
		busy            bool
		next            string
	}{
		{members: "1* 2 3", wanted: "1 2 3", next: "settled"},
		{members: "1* 2 3", wanted: "1 4 5", next: "add 4"},
		{members: "1* 2 3 4l", wanted: "1 4 5", next: "add 5"},
		{members: "1* 2 3", wanted: "1 4 5", busy: true, next: "wait: other groups copy their state first"},
		{members: "1* 2 3 4l 5l+", wanted: "1 4 5", next: "wait: node 4 copies the state"},
		{members: "1* 2 3 4l+ 5l+", wanted: "1 4 5", next: "promote 4, promote 5, remove 2, remove 3"},
		// A new replica that is missing doesn't hold up the other one, and an old one keeps its vote in its place: not the silent one.
		{members: "1* 2- 3 4l+", wanted: "1 4 5", avoid: 5, next: "promote 4, remove 2"},
		{members: "1* 2 3 4l+ 5l-", wanted: "1 4 5", next: "promote 4, remove 3"},
		{members: "1* 3 4 5l-", wanted: "1 4 5", next: "wait: no answer from the replica of node 5"},
		{members: "1* 2 3 4l+ 5l", wanted: "1 4 5", avoid: 5, next: "promote 4, remove 3"},
		// The leader hands over to a wanted voter, or promotes one first.
		{members: "1 2* 3 4l+ 5l+", wanted: "1 4 5", next: "transfer to 1"},
		{members: "1 2* 4 5", wanted: "1 4 5", next: "transfer to 1"},
		{members: "1 2* 4 5", wanted: "1 4 5", avoid: 1, next: "transfer to 4"},
		{members: "1 2* 3 4l+ 5l+ 6l+", wanted: "4 5 6", next: "promote 4, promote 5, promote 6, remove 1, remove 3"},
		{members: "1* 2l+", wanted: "2", next: "promote 2"},
		{members: "1* 2", wanted: "2", next: "transfer to 2"},
		// A leader that doesn't serve the group gives its leadership away before anything else.
		{members: "1* 2 3", wanted: "1! 2 4", next: "transfer to 2"},
		{members: "1* 2- 3", wanted: "1! 2 3!", next: "settled"},
		// Fewer replicas are wanted; leftover learners go.
		{members: "1* 2 3 4- 5", wanted: "1 2 3", next: "remove 5, remove 4"},
		{members: "1* 2 3 4l", wanted: "1 2 3", next: "remove 4"},
		{members: "1* 2 3", wanted: "", next: "wait: no replicas are wanted"},
	} {
		s := situation{members: parseMembers(c.members), wanted: parseWanted(c.wanted), avoid: map[uint64]bool{c.avoid: true}, busy: c.busy}
		if got := next(s).String(); got != c.next {
			t.Errorf("members %s, wanted %s: %s, want %s", c.members, c.wanted, got, c.next)
		}
	}
}

// From any members, the plan leads to the wanted ones in a few steps, and never to fewer voters than it may.
func TestPlanConverges(t *testing.T) {
	const nodes = 5
	for from := 1; from < 1<<nodes; from++ {
		for to := 1; to < 1<<nodes; to++ {
			var now []member
			var want []consensus.HostedReplica
			for i := range nodes {
				p := &consensus.Peer{NodeId: uint64(i + 1), Replica: uint64(i + 1)}
				if from&(1<<i) != 0 {
					now = append(now, member{peer: p, voter: true, caughtUp: true})
				}
				if to&(1<<i) != 0 {
					want = append(want, consensus.HostedReplica{Peer: p, CanLead: i%2 == 0})
				}
			}
			now[0].self = true
			least := min(len(now), len(want))
			for step := 0; ; step++ {
				p := next(situation{members: now, wanted: want})
				if p.settled {
					break
				}
				if now = apply(now, p); step > 2*nodes || len(slices.DeleteFunc(slices.Clone(now), func(m member) bool { return !m.voter })) < least {
					t.Fatalf("from %b to %b, step %d: %v leads to %v", from, to, step, p, now)
				}
			}
		}
	}
}

// apply returns the members after a step. Learners catch up at once.
func apply(now []member, p plan) []member {
	now = slices.Clone(now)
	if p.add != nil {
		now = append(now, member{peer: p.add, caughtUp: true})
	}
	for i := range now {
		if p.transfer != nil {
			now[i].self = now[i].peer == p.transfer
		}
	}
	for _, c := range p.changes {
		i := slices.IndexFunc(now, func(m member) bool { return m.peer == c.GetPeer() })
		if c.GetKind() == consensus.ChangePromote {
			now[i].voter = true
		} else {
			now = slices.Delete(now, i, i+1)
		}
	}
	return now
}

func TestOnlyAHealthyGroupIsBalanced(t *testing.T) {
	for members, want := range map[string]uint64{"1* 2 3": 2, "1 2* 3": 0, "1* 2- 3": 0, "1* 2 3-": 0, "1* 2l 3": 0, "1* 2< 3": 0} {
		s := situation{members: parseMembers(members), wanted: parseWanted("1 2^ 3")}
		if got, _ := s.nextLeader(); got.GetNodeId() != want {
			t.Errorf("members %s: transfer to %d, want %d", members, got.GetNodeId(), want)
		}
	}
}

func TestBalanceBacksOffIfLeadershipReturns(t *testing.T) {
	var b balanceBackoff
	now, transfers := time.Duration(0), 0
	for ; now < 24*time.Hour; now += b.delay(2, now) {
		b.noteTransfer(2, now)
		transfers++
	}
	if transfers < 48 || transfers > 60 {
		t.Errorf("%d transfers in a day, want about two an hour", transfers)
	}
	if got := b.delay(3, now); got != balanceAfter.Min {
		t.Errorf("the delay is %v for another replica, want %v", got, balanceAfter.Min)
	}
	if got := b.delay(2, now+24*time.Hour); got != balanceAfter.Min {
		t.Errorf("the delay is %v after a day without a transfer, want %v", got, balanceAfter.Min)
	}
}
