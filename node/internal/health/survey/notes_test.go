package survey

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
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
		notes := f.Notes()
		if (len(notes) == 0) != (c.want == "") || len(notes) > 0 && !strings.Contains(notes[0].NextStep, c.want) {
			t.Errorf("%d of %d replicas: got %+v, want %q", c.minimum, c.factor, notes, c.want)
		}
	}
}

// The note would advise a third replica, which the two nodes that are left can't take.
func TestNoteOnMissingSparesGivesWayToTheFinding(t *testing.T) {
	f := newTopicFixture()
	f.t.ReplicationFactor, f.p.Replicas, f.p.Isr, f.p.Copies = 2, []uint64{1, 2}, []uint64{1, 2}, f.p.Copies[:2]
	f.kill(2)
	f.current = true
	f.judgeTopics()
	if notes := f.Notes(); len(notes) > 0 {
		t.Errorf("got %+v for a topic that takes no writes, want no note", notes)
	}
}

func TestNoteNamesTopicsThatAreNeitherCleanedNorLimited(t *testing.T) {
	const both = "log.kafka.cleanup.policy=compact,delete"
	for settings, isNamed := range map[string]bool{
		both:                                       true,
		both + " log.max_age=7d":                   false,
		both + " log.max_bytes=1GB":                false,
		"log.kafka.cleanup.policy=delete":          false,
		"log.compact=true log.compact.delete=true": false,
	} {
		f := newTopicFixture()
		for setting := range strings.FieldsSeq(settings) {
			key, value, _ := strings.Cut(setting, "=")
			f.t.Settings = append(f.t.Settings, &metadata.TopicSetting{Key: key, Value: value})
		}
		f.current = true
		f.judgeTopics()
		if notes := f.Notes(); (len(notes) == 1 && strings.Contains(notes[0].Message, "compact,delete")) != isNamed {
			t.Errorf("with %s, the notes are %+v", settings, notes)
		}
	}
}
