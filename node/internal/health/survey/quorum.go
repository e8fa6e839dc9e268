package survey

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
)

// Quorum is the state of a Raft group's voters according to this node's membership.
type Quorum struct {
	Voters  int
	Missing []string // voters that are not up, with address and state
}

// QuorumOf compares the voters with the members. If no voter is known as a member, nothing is
// known of the quorum, and it doesn't count as lost.
func QuorumOf(voters []*consensus.Peer, members membership.View) Quorum {
	isKnown := func(v *consensus.Peer) bool { return members[v.GetNodeId()] != nil }
	if !slices.ContainsFunc(voters, isKnown) {
		return Quorum{} // a starting node may have the voters of an old snapshot, and no members
	}
	q := Quorum{Voters: len(voters)}
	for _, v := range voters {
		m := members[v.GetNodeId()]
		if m.Up() {
			continue
		}
		state := "not seen yet"
		if m != nil {
			state = strings.ToLower(strings.TrimPrefix(m.GetState().String(), "STATE_"))
		}
		q.Missing = append(q.Missing, fmt.Sprintf("node %d at %s (%s)", v.GetNodeId(), v.GetAddress(), state))
	}
	return q
}

// Up returns the number of voters that are alive or suspect.
func (q Quorum) Up() int     { return q.Voters - len(q.Missing) }
func (q Quorum) needed() int { return q.Voters/2 + 1 }

// Lost reports whether too few voters are up.
func (q Quorum) Lost() bool { return q.Voters > 0 && q.Up() < q.needed() }

func (q Quorum) String() string {
	return fmt.Sprintf("the quorum is lost and writes are impossible: %d of %d voters are up, %d are needed; missing: %s",
		q.Up(), q.Voters, q.needed(), strings.Join(q.Missing, ", "))
}
