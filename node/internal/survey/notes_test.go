package survey

import (
	"strings"
	"testing"
)

func TestNoteOnMissingSparesHasARemedyThatFits(t *testing.T) {
	for _, c := range []struct {
		factor, minimum uint32
		want            string
	}{
		{1, 1, ""},
		{2, 1, ""},
		{3, 2, ""},
		{2, 2, "update log --replication-factor 3"},
		{3, 3, "update log --min-in-sync 2"}, // three nodes have no room for a further replica
	} {
		f := newTopicFixture()
		f.t.ReplicationFactor, f.t.MinIsr = c.factor, c.minimum
		f.current = true
		f.judgeTopics()
		notes := f.Notes(false)
		if (len(notes) == 0) != (c.want == "") || len(notes) > 0 && !strings.Contains(notes[0].NextStep, c.want) {
			t.Errorf("%d of %d replicas: got %+v, want %q", c.minimum, c.factor, notes, c.want)
		}
	}
}
