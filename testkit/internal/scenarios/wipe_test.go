//go:build long

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

const wipeWithin = time.Minute

var addresses = ringactor.Durable("address", func(_ *ringactor.Turn, address *wrapperspb.StringValue, m proto.Message) (proto.Message, error) {
	text := m.(*wrapperspb.StringValue).GetValue()
	if text == "" {
		return address, nil
	}
	address.Value += text
	return m, nil // a write's answer goes into the log too
}, ringactor.Partitions(2))

// wipeWorld is a cluster of three nodes that stores the addresses of ann, bob and eve. Only a wipe shortens its logs.
type wipeWorld struct{ *testkit.World }

func withAddresses(t *testing.T, script func(wipeWorld)) {
	t.Parallel()
	configure := func(_ int, cfg *node.Config) { cfg.WipeWithin, cfg.Raft.SnapshotThreshold = wipeWithin, 10_000 }
	testkit.Run(t, testkit.Scenario{For: time.Second, Kinds: []ringactor.Kind{addresses}, Configure: configure, Setup: func(world *testkit.World) {
		w := wipeWorld{world}
		w.RunFor(10 * time.Second)
		w.Await("the kind is placed", time.Minute, testkit.Placed)
		for _, key := range []string{"ann", "bob", "eve"} {
			w.add(key, "street of "+key)
		}
		w.RunFor(time.Second)
		script(w)
		got := w.add("eve", "")
		w.Require("wipes: other keys are whole", got == "street of eve", "the address is %q", got)
	}})
}

func (w wipeWorld) add(key, text string) string {
	address, err := ringactor.Request[*wrapperspb.StringValue](context.Background(), w.Node(1), addresses, key, wrapperspb.String(text))
	w.Require("wipes: requests succeed", err == nil, "%v", err)
	return address.GetValue()
}

func (w wipeWorld) erase(key string) {
	stage.Until(w.World, "the key is erased", time.Minute, func() error { return ringactor.Erase(context.Background(), w.Node(1), addresses, key) })
}

// isInLogsOf requires that just these nodes have the address of a key in their logs.
func (w wipeWorld) isInLogsOf(key string, want ...int) {
	var got []int
	for _, n := range w.Nodes() {
		found := false
		for _, group := range n.Disk().Groups() {
			log := n.Disk().State(group)
			for index := log.FirstIndex; index <= log.LastIndex; index++ {
				found = found || bytes.Contains(n.Disk().Entry(group, index).GetData(), []byte("street of "+key))
			}
		}
		if found {
			got = append(got, n.ID())
		}
	}
	w.Require("wipes: the data leaves the logs in time", fmt.Sprint(got) == fmt.Sprint(want), "the nodes %v have the address of %s, want %v", got, key, want)
}

func (w wipeWorld) overdue() error {
	answer, err := w.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
	if d, ok := answer.(*client.Diagnosis); ok {
		for _, f := range d.Findings {
			if f.Cause == client.CauseWipeOverdue {
				return errors.New(f.Message)
			}
		}
	}
	return err
}

func (w wipeWorld) hasEnded(round int) {
	note := string(w.View().Table().Config(wiping.Key).GetValue())
	ended := strings.Contains(note, fmt.Sprintf(`"round":%d,"last":{"round":%[1]d,`, round)) && !strings.Contains(note, "pending")
	w.Require("wipes: the round ends", ended, "the note is %s, want the end of round %d", note, round)
}

func (w wipeWorld) logs() (text string) {
	for _, n := range w.Nodes() {
		for _, group := range n.Disk().Groups() {
			log := n.Disk().State(group)
			text += fmt.Sprintln(group, log.FirstIndex, log.LastIndex)
		}
	}
	return text
}

func TestErasuresShareOneWipeInTime(t *testing.T) {
	withAddresses(t, func(w wipeWorld) {
		deadline := w.Now() + wipeWithin
		w.erase("ann")
		w.RunFor(wipeWithin / 4)
		w.erase("bob")
		w.isInLogsOf("ann", 1, 2, 3)
		w.RunFor(deadline - w.Now())
		w.isInLogsOf("ann")
		w.isInLogsOf("bob")
		w.hasEnded(1)
		before := w.logs()
		w.RunFor(wipeWithin)
		w.Require("wipes: an idle cluster writes nothing", w.logs() == before, "the logs were\n%sand are\n%s", before, w.logs())
	})
}

func TestWipeOutlastsCrashes(t *testing.T) {
	withAddresses(t, func(w wipeWorld) {
		crashAll := func() {
			for _, n := range w.Nodes() {
				n.Crash(testkit.KeepPageCache)
				n.Restart()
			}
		}
		w.erase("ann")
		crashAll()
		w.RunUntil(func() bool { return w.View().Table().Config(wiping.ReportPrefix+"1") != nil }, wipeWithin)
		crashAll()
		w.RunFor(wipeWithin / 2)
		w.isInLogsOf("ann")
		w.hasEnded(1)
	})
}

func TestStoppedNodeDelaysOnlyItsOwnWipe(t *testing.T) {
	withAddresses(t, func(w wipeWorld) {
		w.Node(3).Crash(testkit.KeepPageCache)
		w.erase("ann")
		w.RunFor(wipeWithin - 10*time.Second)
		w.isInLogsOf("ann", 3)
		err := w.overdue()
		w.Require("wipes: no finding comes early", err == nil, "%v", err)

		w.add("dan", "street of dan")
		w.erase("dan")
		w.isInLogsOf("dan", 1, 2)
		w.RunFor(wipeWithin - 10*time.Second)
		w.isInLogsOf("dan")
		err = w.overdue()
		w.Require("wipes: the finding names the node", strings.Contains(fmt.Sprint(err), "node 3 is late because it can't be reached"), "%v", err)

		w.Node(3).Restart()
		w.RunFor(wipeWithin / 2)
		stage.Until(w.World, "the finding ends", wipeWithin, w.overdue)
		w.isInLogsOf("ann")
		w.hasEnded(2)
	})
}
