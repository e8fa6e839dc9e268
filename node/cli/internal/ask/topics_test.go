//go:build long

package ask

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestSourcesNameEachPartitionOnce(t *testing.T) {
	for args, want := range map[string]string{
		"1=3 0=010": "[10 3]", "": "partition 0 is missing", "0=1 2=1": "partition 1 is missing", "0=1 0=2": "partition 0 is given twice",
		"1,2": "is not PARTITION=NODE", "0=0": "is not a node id", "0=1,1=2": "is not a node id", "4294967296=1": "is not the number of a partition",
	} {
		if got := fmt.Sprint(parseSources(strings.Fields(args))); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", args, got, want)
		}
	}
}

func FuzzParseSources(f *testing.F) {
	f.Add("1=3 0=2")
	f.Add("4294967295=1 =")
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Split(line, " ")
		sources, err := parseSources(args)
		slices.Reverse(args)
		reversed, _ := parseSources(args)
		if !slices.Equal(sources, reversed) || err == nil && (len(sources) != len(args) || slices.Contains(sources, 0)) {
			t.Errorf("%q gives %v, and %v in reverse order", line, sources, reversed)
		}
	})
}

func TestWatchShowsTheProgressOfAMove(t *testing.T) {
	topic := &client.Topic{Name: "t", Tracked: true, ReplicationFactor: 1, MinInSync: 1, Partitions: []client.Partition{{
		State: "online", Leader: 1, LeaderEpoch: 2, Replicas: []uint64{1, 4}, ISR: []uint64{1}, Pinned: true,
		Move: &client.TopicMove{To: []uint64{4}, Reason: "reassigned", Started: time.Unix(1, 0)}, CatchingUp: []client.ReplicaProgress{{Node: 4, Offset: 30, Goal: 90}},
	}}}
	const line = "t/0  online  leader 1  epoch 2  replicas 1,4  ISR 1  moves to 4 (reassigned); node 4 has copied 30 of 90; pinned"
	shown := shownTopics{}
	for _, want := range []string{"t  tracked, replication factor 1, at least 1 in sync\n" + line, line} {
		if got := shown.lines(client.TopicEvent{Type: client.TopicChanged, Topic: topic}); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestWatchShowsChangedSettingsAsText(t *testing.T) {
	shown := shownTopics{}
	for _, step := range [][2]string{{"1", `  k="1"`}, {"1", ""}, {"\u202e2", `  k="\u202e2"`}} {
		topic := &client.Topic{Name: "t", ReplicationFactor: 1, Settings: map[string]string{"k": step[0]}}
		if got := shown.lines(client.TopicEvent{Type: client.TopicChanged, Topic: topic}); strings.TrimPrefix(got, "t  untracked, replication factor 1") != step[1] {
			t.Errorf("got %q, want it to end in %q", got, step[1])
		}
	}
}
