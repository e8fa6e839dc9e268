//go:build long

package backup_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const runners = 5

// relay is a kind whose keys pass a baton round for ever, and count how often they have had it.
var relay = ringactor.Durable("relay", func(t *ringactor.Turn, laps *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
	if baton, ok := message.(*wrapperspb.Int32Value); ok {
		laps.Value++
		next := (baton.GetValue() + 1) % runners
		t.Send("relay", fmt.Sprint(next), wrapperspb.Int32(next))
	}
	return laps, nil
}, ringactor.Partitions(4))

func playRelay(t *testing.T, script func(w *testkit.World, tell func(proto.Message) int64)) {
	t.Helper()
	testkit.Run(t, testkit.Scenario{
		Kinds: []ringactor.Kind{relay}, For: time.Millisecond, Limits: node.Limits{MetadataReplicas: 3},
		Setup: func(w *testkit.World) {
			w.RunUntil(func() bool { return w.View().Table().KindCount() > 0 }, time.Minute)
			groupsOn(w)
			script(w, func(m proto.Message) int64 {
				laps, err := ringactor.Request[*wrapperspb.Int64Value](t.Context(), w.Node(1), relay, "0", m)
				w.Require("a request succeeds", err == nil, "%v", err)
				return laps.GetValue()
			})
		},
	})
}

// A slow reader gets the snapshots of the cut, although the groups have replaced them since.
func TestBackupIsACutForMessages(t *testing.T) {
	playRelay(t, func(w *testkit.World, tell func(proto.Message) int64) {
		tell(wrapperspb.Int32(0))
		w.RunFor(time.Second)
		var laps [runners]int64
		var parts []*backup.Part // the first of each group, with all its data
		for part := (&backup.Part{}); !part.Done && w.Failure() == nil; {
			answer, err := w.Node(2).Ask(backup.Name, &backup.Next{ID: part.ID}, 2*time.Second)
			w.Require("the backup goes on", err == nil && answer.(*backup.Part).Err == nil, "%v, %v", answer, err)
			if part = answer.(*backup.Part); part.Snapshot != nil && part.Snapshot.Group != actors.GroupMeta {
				parts = append(parts, part)
				before := tell(wrapperspb.Bool(true))
				w.RunFor(3 * time.Second)
				w.Require("messages flow while it is read", tell(wrapperspb.Bool(true)) > before, "lap %d", before)
			}
		}
		for _, part := range parts {
			replica := &durable.Replica{}
			err := applier.Replay(replica.NewMachine(), part.Snapshot, bytes.NewReader(part.Data), nil)
			for i := range laps {
				if state, count := replica.State().Get(fmt.Sprint(i)), (&wrapperspb.Int64Value{}); len(state) > 0 && proto.Unmarshal(state, count) == nil {
					laps[i] = count.GetValue()
				}
			}
			w.Require("the snapshot is intact", err == nil, "%v", err)
		}
		for i := 1; i < runners; i++ {
			w.Require("there is one baton", laps[i] > 0 && laps[i] <= laps[i-1] && laps[i] >= laps[0]-1, "laps %v", laps)
		}
	})
}

func TestBackupFailsIfTheFirstMessageIsSentDuringIt(t *testing.T) {
	playRelay(t, func(w *testkit.World, tell func(proto.Message) int64) {
		_, last := read(w, w.Node(2), false, func(group string) {
			if group == actors.GroupMeta {
				tell(wrapperspb.Int32(0))
				w.RunFor(time.Second)
			}
		})
		requireFailure(w, last, "take the backup again")
		_, last = read(w, w.Node(2), false, nil)
		w.Require("the next one succeeds", last.Done, "%v", last.Err)
	})
}
