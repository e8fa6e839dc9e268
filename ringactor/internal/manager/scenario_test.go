package manager

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A scenario consists of these commands. Each lets a short time pass and prints the commands that the metadata group has committed:
//
//	world nodes=3 [kind=cart partitions=6 rf=3 type=machine on=(1,2)]
//	                                            starts three nodes, of which those in on, or all, run a kind; the metadata group has no leader yet
//	elect node=1                                makes node 1 the leader of the metadata group; node=0: no leader
//	create topic=t partitions=6 [rf=3] via=2    sends the request to the partition manager of node 2; also delete, list
//	crash node=2                                stops node 2; the membership does not know it yet
//	dead|recovered|left node=2                  sends the membership's event to all nodes
//	start node=2 [wiped]                        starts node 2 again, with a new data directory if it was wiped
//	drain node=2                                marks node 2 as draining
//	plan via=2 [drain=(3)]                      asks node 2 for the moves that would be made, as if node 3 were draining
//	run for=10s                                 lets time pass
//	table, kinds, servers                       prints the partitions of topics, those of kinds, or the servers of all nodes
func TestScenarios(t *testing.T) {
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		var w *world
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "world" {
				w = begin(t, d)
				return ""
			}
			out := step(t, w, d)
			committed := w.committed
			w.committed = nil
			return strings.Join(append(committed, out...), "\n")
		})
	})
}

func intArg(t *testing.T, d *datadriven.TestData, key string, otherwise int) int {
	n := otherwise
	if d.HasArg(key) {
		d.ScanArgs(t, key, &n)
	}
	return n
}

func begin(t *testing.T, d *datadriven.TestData) *world {
	w := newWorld(t, intArg(t, d, "nodes", 3), Config{})
	if d.HasArg("kind") {
		kind := durableKind("", uint32(intArg(t, d, "partitions", 3)))
		d.ScanArgs(t, "kind", &kind.Name)
		kind.ReplicationFactor = uint32(intArg(t, d, "rf", 3))
		if d.HasArg("type") {
			kind.Type = metadata.KindMachine
		}
		var on []uint64
		d.MaybeScanArgs(t, "on", &on)
		for _, n := range w.nodes {
			if len(on) == 0 || slices.Contains(on, n.id) {
				n.runs(kind)
			}
		}
	}
	for _, n := range w.nodes {
		if n.id <= uint64(intArg(t, d, "started", len(w.nodes))) {
			n.start()
		}
	}
	w.run(10 * time.Millisecond)
	return w
}

func step(t *testing.T, w *world, d *datadriven.TestData) []string {
	var n *node
	if id := intArg(t, d, "node", 0); id > 0 {
		n = w.node(uint64(id))
	}
	moment := 50 * time.Millisecond
	switch d.Cmd {
	case "elect":
		w.elect(n)
	case "plan":
		request := &partition.GetPlan{}
		d.MaybeScanArgs(t, "drain", &request.Drain)
		plan, err := partition.Reply[*partition.Plan](w.ask(uint64(intArg(t, d, "via", 1)), request, time.Second), nil)
		if err != nil {
			return []string{err.Error()}
		}
		out := []string{fmt.Sprintf("%d moves", len(plan.GetMoves()))}
		for _, m := range plan.GetMoves() {
			out = append(out, fmt.Sprintf("%s/%d: %v to %v, %s", m.GetName(), m.GetPartition(), m.GetBefore(), m.GetAfter(), m.GetReason()))
		}
		return out
	case "crash":
		n.crash()
	case "start":
		if d.HasArg("wiped") {
			n.directories++
		}
		n.start()
	case "drain":
		w.leader.group(fakePropose{n: w.leader, command: &metadata.UpdateNode{NodeId: n.id, Generation: n.generation, Drain: proto.Bool(true)}})
	case "dead":
		w.announce(&membership.Died{Member: n.directory(membership.StateDead)})
	case "recovered":
		w.announce(&membership.Recovered{Member: n.directory(membership.StateAlive)})
	case "left":
		n.crash()
		w.announce(&membership.Left{Member: n.directory(membership.StateLeft)})
	case "run":
		var text string
		d.ScanArgs(t, "for", &text)
		period, err := time.ParseDuration(text)
		if err != nil {
			t.Fatal(err)
		}
		moment = period
	case "create", "delete":
		var topic string
		d.ScanArgs(t, "topic", &topic)
		via := uint64(intArg(t, d, "via", 1))
		if d.Cmd == "delete" {
			return []string{answer(w.ask(via, &partition.DeleteTopic{Name: topic}, 20*time.Second))}
		}
		return []string{answer(w.ask(via, &partition.CreateTopic{Name: topic, Partitions: uint32(intArg(t, d, "partitions", 3)),
			ReplicationFactor: uint32(intArg(t, d, "rf", 0))}, 20*time.Second))}
	case "table":
		return w.table(w.observer())
	case "kinds":
		return w.kindTable()
	case "servers":
		return w.servers()
	default:
		t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	}
	w.run(moment)
	return nil
}

func answer(m any) string {
	switch a := m.(type) {
	case *partition.TopicCreated:
		return fmt.Sprintf("created %s with %d partitions", a.Topic.Name, len(a.Topic.Partitions))
	case *partition.TopicDeleted:
		return "deleted " + a.Name
	case *partition.Failed:
		return fmt.Sprintf("refused %v: %s", a.Code, a.Message)
	case nil:
		return "no answer"
	}
	return fmt.Sprintf("%T", m)
}

func (w *world) observer() uint64 {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.Up() })
	return w.nodes[i].id
}

func (w *world) table(via uint64) []string {
	list, ok := w.ask(via, &partition.ListTopics{}, time.Second).(*partition.Topics)
	if !ok {
		return []string{"no table"}
	}
	var lines []string
	for _, t := range list.Topics {
		for _, p := range t.Partitions {
			lines = append(lines, fmt.Sprintf("%s/%d: leader %d epoch %d isr %v of %v", t.Name, p.Partition, p.Leader, p.LeaderEpoch, p.Isr, p.Replicas))
		}
	}
	return lines
}
