//go:build long

package kafkagroups_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// save takes a backup, and returns the partition of the groups and those of all other kinds.
func save(w *testkit.World) (groups durable.State, others []durable.State) {
	for part := (&backup.Part{}); !part.Done && w.Failure() == nil; {
		answer, err := w.Node(2).Ask(backup.Name, &backup.Next{ID: part.ID}, 5*time.Second)
		if err != nil || answer.(*backup.Part).Err != nil {
			w.Fail("the backup goes on", "%v, %v", answer, err)
			break
		}
		part = answer.(*backup.Part)
		if part.Snapshot == nil || part.Snapshot.Group == actors.GroupMeta || strings.Contains(part.Snapshot.Group, kafkagroups.KeeperName) {
			continue
		}
		replica := &durable.Replica{}
		err = applier.Replay(replica.NewMachine(), part.Snapshot, bytes.NewReader(part.Data), nil)
		w.Require("the snapshot is intact", err == nil, "%s: %v", part.Snapshot.Group, err)
		if strings.Contains(part.Snapshot.Group, kafkagroups.KindName) {
			groups = replica.State()
		} else {
			others = append(others, replica.State())
		}
	}
	return groups, others
}

// A member that comes back after a restore must not skip an event whose effect the backup lacks.
func TestBackupSavesOffsetsBeforeEffects(t *testing.T) {
	const consumers = 16
	effects := ringactor.Durable("effect", func(_ *ringactor.Turn, handled *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		handled.Value++
		return handled, nil
	}, ringactor.Partitions(32))
	play(t, func(w *testkit.World) {
		isSaved := false
		for p := range int32(consumers) {
			w.Go("consumer", func(ctx context.Context) {
				for !isSaved && ctx.Err() == nil {
					if handled, err := ringactor.Request[*wrapperspb.Int64Value](ctx, w.Node(1), effects, fmt.Sprint(p), &wrapperspb.Int64Value{}); err == nil {
						_ = via(w, 1).Commit(ctx, "billing", outsider, offsetsAt(p, handled.Value))
					}
				}
			})
		}
		for range 10 { // saving a group takes about as long as one event, so a single backup may be lucky
			w.RunFor(100 * time.Millisecond)
			groups, others := save(w)
			p := 0
			for _, encoded := range groups.Items("billing", "offsets") {
				stored, handled := &groupspb.StoredOffset{}, &wrapperspb.Int64Value{}
				err := proto.Unmarshal(encoded, stored)
				for _, partition := range others {
					if state := partition.Get(fmt.Sprint(p)); len(state) > 0 {
						err = errors.Join(err, proto.Unmarshal(state, handled))
					}
				}
				w.Require("an offset is not newer than its effects", err == nil && stored.Offset <= handled.Value, "offset %d, but %d effects: %v", stored.Offset, handled.Value, err)
				p++
			}
			w.Require("the backup has the offsets", p == consumers, "%d", p)
		}
		isSaved = true
	}, effects)
}

// contentOf describes the group "billing", without the ids and times that differ from run to run.
func contentOf(t *testing.T, s durable.State) string {
	t.Helper()
	g := &groupspb.Group{}
	if err := proto.Unmarshal(s.Get("billing"), g); err != nil || len(g.Members) != 1 {
		t.Fatalf("%v: %v", g, err)
	}
	m := g.Members[0]
	text := fmt.Sprintln(g.Format, g.Phase, g.Generation, g.ProtocolType, g.Protocol, g.Leader, m.Id, m.Instance, m.Client, m.SessionMs, m.RebalanceMs, m.Protocols)
	for _, collection := range []string{"metadata", "assignments", "offsets"} {
		for name, value := range s.Items("billing", collection) {
			if stored := new(groupspb.StoredOffset); collection == "offsets" && proto.Unmarshal(value, stored) == nil {
				timeField := protowire.AppendVarint([]byte{6 << 3}, uint64(stored.CommittedMs))
				value = bytes.Replace(value, timeField, []byte("TIME"), 1)
			}
			text += fmt.Sprintf("%s %q %q\n", collection, name, value)
		}
	}
	return strings.ReplaceAll(text, m.Id, "ID")
}

// The golden files are a snapshot in format 1, and one in format 2 whose offset has the time of its commit. They are
// never rewritten: a new format gets a file of its own.
func TestGoldenGroupOpens(t *testing.T) {
	const want = ` PHASE_STABLE 1 consumer range ID ID pod-0 ann 6000 60000 [range]
metadata "ID" "\n\x06topics"
assignments "ID" "\x12\x03all"
offsets "orders 0000000003" "\n\x021d\x10*"
`
	withTime := "2" + strings.Replace(want, `*"`, `*TIME"`, 1)
	play(t, func(w *testkit.World) {
		j := joining("ann")
		j.Instance = "pod-0"
		err := via(w, 1).Commit(context.Background(), "billing", settleAlone(w, "billing", j), offsetsAt(3, 42))
		w.Require("the commit succeeds", err == nil, "%v", err)
		written, _ := save(w)
		if got := contentOf(t, written); got != withTime {
			t.Errorf("this version writes:\n%s", got)
		}
	})
	for _, c := range []struct {
		file, content string
		committedMs   int64
	}{
		{"format-1", "1" + want, 0},
		{"format-2-committed", withTime, 1767225615004},
	} {
		snapshot, err := os.ReadFile("testdata/" + c.file + ".snapshot")
		if err != nil {
			t.Fatal(err)
		}
		golden, err := durable.ReadState(bytes.NewReader(snapshot))
		if err != nil {
			t.Fatal(err)
		}
		if got := contentOf(t, golden); got != c.content {
			t.Errorf("%s has:\n%s", c.file, got)
		}
		for _, value := range golden.Items("billing", "offsets") {
			stored := &groupspb.StoredOffset{}
			if err := proto.Unmarshal(value, stored); err != nil || stored.CommittedMs != c.committedMs {
				t.Errorf("%s has the offset %v, want the time %d: %v", c.file, stored, c.committedMs, err)
			}
		}
	}
}

// seatsOf describes the seats of the group "billing".
func seatsOf(t *testing.T, s durable.State) string {
	t.Helper()
	g := &groupspb.Group{}
	if err := proto.Unmarshal(s.Get("billing"), g); err != nil {
		t.Fatal(err)
	}
	text := fmt.Sprintln(g.Format, g.Phase, g.ProtocolType, g.Protocol, g.LastEpoch)
	for _, m := range g.Members {
		text += fmt.Sprintln(m.Id, m.Instance, m.Seat, m.Epoch, m.PreviousEpoch, m.JoinEpoch, m.RebalanceMs, m.RevokeByMs > 0, m.Subscription == g.Subscriptions[0].Key)
	}
	for _, s := range g.Subscriptions {
		text += fmt.Sprintln(s.Names, s.Pattern, s.Assignor, s.Role, s.MetadataIndex)
	}
	for _, table := range g.Tables {
		text += fmt.Sprintln(table.Topic, table.TopicId, len(table.WantedBy), table.Target, table.Holder, table.Since, table.IsRevoking)
	}
	return text
}

// The golden file is a snapshot in format 2, in the middle of a handover. It is never rewritten.
func TestGoldenConsumerGroupOpens(t *testing.T) {
	const want = `2 PHASE_STABLE consumer range 2
ann pod-ann 1 1 0 1 60000 true true
bob pod-bob 2 2 0 2 60000 false true
[orders] sto range admin 1
orders 1d 1 [1 2] [1 1] [1 1] [false true]
`
	play(t, func(w *testkit.World) {
		send := func(id string, epoch int32) {
			_, err := via(w, 1).ConsumerHeartbeat(context.Background(), "billing", &groupspb.ConsumerHeartbeat{
				Caller: &groupspb.Caller{Member: id, Instance: "pod-" + id, Generation: epoch}, RebalanceMs: new(int32(60_000)),
				Names: &groupspb.TopicNames{Names: []string{"orders"}}, Pattern: new("sto"), Assignor: new("range"), Role: "admin",
			}, ordersWith(2).resolve)
			w.Require("the heartbeat succeeds", err == nil, "%v", err)
		}
		send("ann", kafkagroups.JoinEpoch)
		send("bob", kafkagroups.JoinEpoch)
		send("ann", 1)
		written, _ := save(w)
		if got := seatsOf(t, written); got != want {
			t.Errorf("this version writes:\n%s", got)
		}

		send("ann", kafkagroups.LeaveEpoch)
		send("bob", kafkagroups.LeaveEpoch)
		emptied, _ := save(w)
		if got := seatsOf(t, emptied); got != "2 PHASE_EMPTY consumer  2\n" {
			t.Errorf("the empty group has:\n%s", got)
		}
	})
	snapshot, err := os.ReadFile("testdata/format-2.snapshot")
	if err != nil {
		t.Fatal(err)
	}
	golden, err := durable.ReadState(bytes.NewReader(snapshot))
	if err != nil {
		t.Fatal(err)
	}
	if got := seatsOf(t, golden); got != want {
		t.Errorf("the golden data has:\n%s", got)
	}
}
