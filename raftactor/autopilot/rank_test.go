package autopilot

import (
	"fmt"
	"testing"
	"time"
)

func ranked(rank Rank) func(*replica) { return func(r *replica) { r.rank = rank } }

func TestVotesFollowRanks(t *testing.T) {
	gateway, worker, marked := ranked(RankStateless), ranked(RankWorker), ranked(RankVoter)
	away := silent(3 * time.Second)
	for name, c := range map[string]struct {
		members []replica
		want    string
	}{
		"the best candidate is promoted": {
			[]replica{voter(1, marked), learner(2, gateway), learner(3, worker)}, "promote 30",
		},
		"the ranking excludes nobody": {
			[]replica{voter(1, marked), learner(2, gateway)}, "promote 20",
		},
		"the lowest rank gives its vote up": {
			[]replica{voter(1, marked), voter(2, worker), voter(3, gateway), learner(4, marked)}, "promote 40, demote 30",
		},
		"not to one that lags": {
			[]replica{voter(1, marked), voter(2, worker), voter(3, gateway), learner(4, worker, behind)}, "",
		},
		"not to an equal": {
			[]replica{voter(1, worker), voter(2, worker), voter(3, worker), learner(4, worker)}, "",
		},
		"not because its rank is unknown": {
			[]replica{voter(1, marked), voter(2, worker), voter(3), learner(4, worker)}, "",
		},
		"a silent voter goes first": {
			[]replica{voter(1, marked), voter(2, gateway), voter(3, gateway, away), learner(4, worker)}, "promote 40, demote 30",
		},
		"no other while one is silent": {
			[]replica{voter(1, marked), voter(2, gateway), voter(3, marked, away), learner(4, worker)}, "",
		},
		"the leader goes last": {
			[]replica{voter(1, gateway), voter(2, gateway), voter(3, worker), learner(4, worker)}, "promote 40, demote 20",
		},
		"and hands over for that": {
			[]replica{voter(1, gateway), voter(2, marked), voter(3, worker), learner(4, worker)}, "transfer to 20",
		},
		"zones come first": {
			[]replica{voter(1, marked, in("a")), voter(2, marked, in("b")), voter(3, gateway, in("c")), learner(4, marked, in("a"))}, "",
		},
		"but not an unknown one": {
			[]replica{voter(1, marked, in("a")), voter(2, marked, in("a")), voter(3, gateway), learner(4, worker, in("a"))},
			"promote 40, demote 30",
		},
		"a full zone gives up its lowest rank": {
			[]replica{voter(1, marked, in("a")), voter(2, marked, in("a")), voter(3, worker, in("a")), learner(4, gateway, in("b"))},
			"promote 40, demote 30",
		},
	} {
		p := next(c.members, nil, usual)
		got := show(p)
		if p.nextLeader != nil {
			got = fmt.Sprint("transfer to ", p.nextLeader.GetReplica())
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
