package survey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

func TestOnlyReadersOfAKindSeeThePrivatePartsOfItsProblems(t *testing.T) {
	group := partition.Group{Kind: "cart", KindID: 1}.Name()
	v := newView(1, Local{Joined: true})
	v.addNode(2).problems = []*Problem{
		{Cause: "handler_blocked", Group: group, Message: "the handler doesn't return", Private: `key "s3cret"`},
		{Cause: "reminders_failing", Group: group, Message: "the handler has failed on 1 reminders", Private: `key "s3cret"`},
		{Cause: "disk_full", Message: "too much"},
	}
	for kind, want := range map[string]int{"cart": 2, "order": 0} {
		got := fmt.Sprint(v.Revealing(func(asked string) bool { return asked == kind }).reportedFindings())
		if strings.Count(got, "s3cret") != want || strings.Count(got, "the handler") != 2 || !strings.Contains(got, "too much") {
			t.Errorf("who may read %s gets %s", kind, got)
		}
	}
	if found := v.reportedFindings(); fmt.Sprint(found[0].Kinds, found[2].Kinds) != "[cart] []" {
		t.Errorf("the findings name the wrong kinds: %v", found)
	}
}
