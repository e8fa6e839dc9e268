package survey

import (
	"strings"
	"testing"
)

func TestAFindingOfSeveralKindsNamesThemAll(t *testing.T) {
	v := &View{nodes: []*node{{id: 1, problems: []*Problem{
		{Cause: "unique_stale", Group: "account.5.0", Message: "rebuild it"},
		{Cause: "unique_stale", Group: "session.6.0", Message: "rebuild it"},
	}}}}
	if found := v.reportedFindings(); len(found) != 1 || !strings.Contains(found[0].Message, "account, session") {
		t.Errorf("got %+v", found)
	}
}
