//go:build long

package scenarios_test

import (
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// beginMove asks the owner of partition 0 to transfer it. It returns the target, and the node of the third replica.
func (m *meters) beginMove(owner *testkit.Node) (target, third *testkit.Node) {
	table := m.w.View().Table()
	p := table.KindPartition("meter", 0)
	transfer := &consensus.TransferLeadership{}
	for _, r := range p.GetReplicas() {
		if n := m.w.Node(int(r.GetNodeId())); n != owner { //nolint:gosec // small
			third, target = target, n
			transfer.ToReplica = r.GetReplica()
		}
	}
	owner.Request(actors.RaftName(table.Kind("meter").Group(p).Name()), transfer, time.Minute, func(any, error) {})
	return target, third
}

// onAnnouncement calls do when a node is about to propose the next command to the metadata.
func (m *meters) onAnnouncement(by *testkit.Node, do func()) {
	m.w.On(testkit.Match{Message: (*consensus.Propose)(nil), Node: by.ID(), Actor: metaActor}, func(testkit.Event) {
		if do != nil {
			do()
			do = nil
		}
	})
}

// A node is drained just after it has taken a partition over. It waits 55 s for its predecessor's actor, and then
// 55 s for its own.
func TestScenarioHandoverFitsTwiceIntoTheDefaultDrain(t *testing.T) {
	eachMeterKind(t, 3, []ringactor.KindOption{ringactor.StopTimeout(time.Minute)}, func(w *testkit.World, m *meters) {
		owner := m.ownerOf("a")
		m.toStop = 55 * time.Second
		m.tell(owner, "a", 1000)
		w.RunFor(50 * time.Millisecond)
		target, _ := m.beginMove(owner)
		w.RunFor(time.Second)
		system := target.System()
		system.Root.Send(system.NewLocalPID(actors.NameNode), &node.Drain{})
		target.Leave(5 * time.Minute) // the node ignores this second drain, but the kit ends its process afterwards
		w.RunUntil(func() bool { return !target.Up() }, 5*time.Minute)
		m.toStop = 0
		at := slices.IndexFunc(m.runs, func(run *meterRun) bool {
			return run.system == system && run.id.Token > m.runs[0].id.Token
		})
		w.Require("the drain waits for both actors", at >= 0 && m.runs[at].stopped, "run %d of %d", at, len(m.runs))
		m.requireAll(time.Minute)
		target.Restart()
	})
}

// beginSlowMessage keeps the actor of a key busy for longer than a handover is tried. It returns the actor's node.
func (m *meters) beginSlowMessage(key string) *testkit.Node {
	owner := m.ownerOf(key)
	m.perMessage = 12 * time.Second
	m.tell(owner, key, 1)
	m.w.RunFor(50 * time.Millisecond)
	return owner
}

var patientMeters = []ringactor.KindOption{ringactor.StopTimeout(30 * time.Second)}

// The node is cut off before the metadata has noted its handover, so the others start a successor without asking it.
func TestScenarioHandoverThatIsCutOffReplacesTheActor(t *testing.T) {
	eachMeterKind(t, 3, patientMeters, func(w *testkit.World, m *meters) {
		owner := m.beginSlowMessage("a")
		first := m.owners["a"]
		m.onAnnouncement(owner, func() { w.Net().Isolate(owner.ID()) })
		m.beginMove(owner)
		w.RunFor(15 * time.Second)
		w.Net().ClearFaults()
		isTold := first.stopped && first.reason == ringactor.StopReplaced
		w.Require("the actor knows that it was replaced", isTold, "%+v", first)
	})
}

// The metadata loses its majority, while the node goes on leading the partition. A transfer of actors by key doesn't
// wait for them then. The other sorts of actors keep their partition until they have stopped.
func TestScenarioHandoverThatIsNotNoted(t *testing.T) {
	want := map[string]ringactor.StopReason{
		"per partition": ringactor.StopMoving,
		"by key":        ringactor.StopReplaced,
		"singleton":     ringactor.StopMoving,
	}
	for _, k := range meterKinds {
		kind := func(p *actor.Props) ringactor.Kind { return k.make(p).With(patientMeters...) }
		t.Run(k.name, func(t *testing.T) {
			playMeters(t, 5, kind, func(w *testkit.World, m *meters) {
				owner := m.beginSlowMessage("a")
				first := m.owners["a"]
				_, third := m.beginMove(owner)
				m.onAnnouncement(owner, func() {
					for _, n := range w.NodesWithout(owner, third) {
						n.Crash(testkit.KeepPageCache)
					}
				})
				w.RunFor(15 * time.Second)
				isTold := first.stopped && first.reason == want[k.name]
				w.Require("the actor knows whether a successor waits for it", isTold, "%+v", first)
				for _, n := range w.NodesWithout(owner, third) {
					n.Restart()
				}
			})
		})
	}
}

// The kind's only replica goes on without the metadata's majority, so it gets no new token.
func TestScenarioStopTimeoutWithoutTheMetadataHoldsUpOneKey(t *testing.T) {
	kind := func(p *actor.Props) ringactor.Kind { return meterKinds[1].make(p).With(ringactor.Replicas(1)) }
	playMeters(t, 3, kind, func(w *testkit.World, m *meters) {
		owner := m.ownerOf("a")
		first := m.owners["a"]
		for _, n := range w.NodesWithout(owner) {
			n.Crash(testkit.KeepPageCache)
		}
		m.toStop, m.mayOverlap = time.Hour, true
		first.system.Root.Stop(first.self)
		w.RunFor(5 * time.Second)
		m.toStop = 0
		m.tell(owner, "a", 1)
		m.tell(owner, "b", 1)
		w.RunFor(time.Second)
		w.Require("other keys start", len(m.handled["b"]) == 1, "key b has got %v", m.handled["b"])
		owner.Leave(20 * time.Second)
		w.RunFor(30 * time.Second)
		next := m.owners["a"]
		w.Require("no actor shares a token with one that was left behind", next == first, "%+v after %+v", next.id, first.id)
	})
}
