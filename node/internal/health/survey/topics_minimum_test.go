package survey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestLowMinimumThatNobodyHasChosenIsAFinding(t *testing.T) {
	for name, tc := range map[string]struct {
		minimum   uint32
		rule      metadata.MinimumRule
		isFinding bool
	}{
		"stored":        {1, metadata.MinimumRule_MINIMUM_RULE_UNKNOWN, true},
		"a majority":    {2, metadata.MinimumRule_MINIMUM_RULE_UNKNOWN, false},
		"confirmed":     {1, metadata.MinimumRule_MINIMUM_RULE_CHOSEN, false},
		"about to rise": {1, metadata.MinimumRule_MINIMUM_RULE_FOLLOWS, false},
	} {
		f := newTopicFixture()
		f.t.MinIsr = tc.minimum
		f.t.MinimumRule = tc.rule
		f.current = true
		f.judgeTopics()
		got := fmt.Sprint(f.topicFindings())
		if strings.Contains(got, "topic_minimum_low") != tc.isFinding || strings.Contains(got, "--min-in-sync 0") != tc.isFinding {
			t.Errorf("%s: got %s", name, got)
		}
	}
}
