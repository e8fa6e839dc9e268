package survey

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
)

func TestNodeWithSlowLogsIsReadyOutsideTheInSyncSets(t *testing.T) {
	for _, isSlow := range []bool{false, true} {
		f := newTopicFixture()
		f.inSync(2, 2, 3)
		if isSlow {
			f.node(1).member.Tags = map[string]string{leaderrank.TagSlowLogs: "1"}
		}
		f.judge()
		missing, detail := f.topicsCatchingUp(), f.tracked[0].partitions[0].detail()
		if (missing == "") != isSlow || strings.Contains(detail, "slow disk") != isSlow {
			t.Errorf("slow %t: readiness lacks %q, and the status says %q", isSlow, missing, detail)
		}
	}
}
