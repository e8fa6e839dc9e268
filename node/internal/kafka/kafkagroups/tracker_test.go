package kafkagroups

import (
	"strconv"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

func TestNewTrackerAdmitsFewGroupsUntilItHasCountedThem(t *testing.T) {
	st := &sessionTracker{groups: map[string]*watchedGroup{}}
	expect := func(owner, group string, want Code) {
		t.Helper()
		if got := st.tryAdmit(nil, &groupspb.Admit{Owner: owner, Group: group}); got != want {
			t.Fatalf("group %s of %s gets %v, want %v", group, owner, got, want)
		}
	}
	for i := range maxBlindGroups {
		expect("greedy", strconv.Itoa(i), 0)
	}
	expect("greedy", "another", Loading)
	expect("greedy", "0", 0)
	expect("billing", "invoices", 0)
	st.hasReviewed = true
	expect("greedy", "another", 0)
}
