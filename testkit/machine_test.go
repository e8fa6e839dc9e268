package testkit_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

var machineActor = actors.RaftName("machine")

// changedStore is a store with some of its methods replaced.
type changedStore struct {
	*store
	apply    func(*store, consensus.Entry) (proto.Message, error)
	query    func(*store, proto.Message) (proto.Message, error)
	snapshot func(*store) (io.WriterTo, error)
	restore  func(*store, io.Reader) error
}

func (c changedStore) newMachine() consensus.Machine {
	c.store = newStore()
	return c
}

func (c changedStore) Apply(e consensus.Entry) (proto.Message, error) {
	if c.apply != nil {
		return c.apply(c.store, e)
	}
	return c.store.Apply(e)
}

func (c changedStore) Query(q proto.Message) (proto.Message, error) {
	if c.query != nil {
		return c.query(c.store, q)
	}
	return c.store.Query(q)
}

func (c changedStore) Snapshot() (io.WriterTo, error) {
	if c.snapshot != nil {
		return c.snapshot(c.store)
	}
	return c.store.Snapshot()
}

func (c changedStore) Restore(r io.Reader) error {
	if c.restore != nil {
		return c.restore(c.store, r)
	}
	return c.store.Restore(r)
}

// liveStore encodes a store only when it is written.
type liveStore struct{ *store }

func (l liveStore) WriteTo(w io.Writer) (int64, error) {
	data, err := l.Snapshot()
	if err != nil {
		return 0, err
	}
	return data.WriteTo(w)
}

// evictsAnyKey keeps at most 20 keys.
func evictsAnyKey(s *store, e consensus.Entry) (proto.Message, error) {
	result, err := s.Apply(e)
	for key := range s.values {
		if len(s.values) > 20 {
			delete(s.values, key)
		}
	}
	return result, err
}

func TestMachineScenarioNamesTheBug(t *testing.T) {
	bugs := map[string]changedStore{
		"Restore brings back the state": {restore: func(*store, io.Reader) error { return nil }},
		"Snapshot makes a copy":         {snapshot: func(s *store) (io.WriterTo, error) { return liveStore{s}, nil }},
		"Apply is deterministic":        {apply: evictsAnyKey},
		"a refused command changes nothing": {apply: func(s *store, e consensus.Entry) (proto.Message, error) {
			result, err := s.Apply(e)
			if err != nil {
				s.values["k0"] = "refused"
			}
			return result, err
		}},
		"Apply leaves its command alone": {apply: func(s *store, e consensus.Entry) (proto.Message, error) {
			e.Command.(*wrapperspb.StringValue).Value += " "
			return s.Apply(e)
		}},
		"a query has one answer": {query: func(s *store, _ proto.Message) (proto.Message, error) {
			return wrapperspb.String(fmt.Sprint(slices.Collect(maps.Keys(s.values)))), nil
		}},
		"the test can't see the state":    {query: func(*store, proto.Message) (proto.Message, error) { return nil, errNoSuchKey }},
		"Snapshot fails: no":              {snapshot: func(*store) (io.WriterTo, error) { return nil, errors.New("no") }},
		"the state machine doesn't panic": {restore: func(*store, io.Reader) error { panic("no") }},

		// The check of the rules has one term, so only the cluster shows this bug.
		"answers are those of the log": {apply: func(s *store, e consensus.Entry) (proto.Message, error) {
			if _, err := s.Apply(e); err != nil || e.Term == 1 {
				return nil, err
			}
			s.values["unsaved"] += "."
			return wrapperspb.String(s.values["unsaved"]), nil
		}, restore: func(s *store, r io.Reader) error {
			defer func() { delete(s.values, "unsaved") }()
			return s.Restore(r)
		}},
	}
	for want, bug := range bugs {
		t.Run(want, func(t *testing.T) {
			seeds := 10
			if want == "answers are those of the log" {
				seeds = await.Scale(1, seeds)
			}
			reports := testkit.Failures(t, testkit.MachineScenario(storeMachine(bug.newMachine)), seeds)
			reports = slices.DeleteFunc(reports, func(r string) bool { return !strings.Contains(r, want) })
			if len(reports) < seeds {
				t.Fatalf("found in %d of %d seeds", len(reports), seeds)
			}
			t.Logf("%.600s", reports[0])
		})
	}
}

func TestRightMachinePasses(t *testing.T) {
	s := testkit.MachineScenario(storeMachine(changedStore{}.newMachine))
	if reports := testkit.Failures(t, s, await.ScaleLong(2, 100)); len(reports) > 0 {
		t.Fatalf("%d seeds fail, such as %s", len(reports), reports[0])
	}
}

// tally has no queries, compresses its snapshot, and returns its own state as the result.
type tally struct{ sum *wrapperspb.Int64Value }

func (c *tally) Check(command proto.Message) error {
	if command.(*wrapperspb.Int64Value).GetValue() == 0 {
		return errors.New("nothing to add")
	}
	return nil
}

func (c *tally) Apply(e consensus.Entry) (proto.Message, error) {
	if c.Check(e.Command) != nil {
		panic("Check has refused this")
	}
	c.sum.Value += e.Command.(*wrapperspb.Int64Value).GetValue()
	return c.sum, nil
}

func (c *tally) Digest() uint64 { return uint64(c.sum.GetValue()) }

func (c *tally) Query(proto.Message) (proto.Message, error) { return nil, errors.ErrUnsupported }

func (c *tally) Snapshot() (io.WriterTo, error) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := fmt.Fprint(z, c.sum.GetValue())
	return &b, errors.Join(err, z.Close())
}

func (c *tally) Restore(r io.Reader) error {
	z, err := gzip.NewReader(r)
	if err == nil {
		_, err = fmt.Fscan(z, &c.sum.Value)
	}
	return err
}

func TestMachineInOtherClusters(t *testing.T) {
	s := testkit.MachineScenario(testkit.Machine{
		New:     func() consensus.Machine { return &tally{&wrapperspb.Int64Value{}} },
		Command: func(r *rand.Rand) proto.Message { return wrapperspb.Int64(r.Int64N(5)) },
	})
	s.Vary = func(r *rand.Rand, s *testkit.Scenario) {
		s.Nodes = 1 + r.IntN(5)
		p, often := &s.Chaos, 15*time.Second
		p.Join, p.Snapshot, p.Jump, p.WriteErr, p.Damage, p.Aimed, p.Streams = often, often, often, often, often, often, often
	}
	s.Parallel = true
	testkit.Run(t, s)
}

func TestMachineScenarioRefusesWhatItCannotRun(t *testing.T) {
	for want, change := range map[string]func(*testkit.Scenario){
		"needs New and Command": func(s *testkit.Scenario) { *s = testkit.MachineScenario(testkit.Machine{}) },
		"leave out Kinds":       func(s *testkit.Scenario) { s.Kinds = []ringactor.Kind{counters} },
		"leave out the faults":  func(s *testkit.Scenario) { s.Chaos.Split = time.Second },
		"Machine.Command returns what can't be sent": func(s *testkit.Scenario) {
			*s = testkit.MachineScenario(testkit.Machine{New: changedStore{}.newMachine, Command: func(*rand.Rand) proto.Message { return nil }})
		},
	} {
		s := testkit.MachineScenario(storeMachine(changedStore{}.newMachine))
		change(&s)
		if err := testkit.Find(s, 1); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// onFullNodes runs a store as a kind, or as a group that the test spawns, and has all replicas take a snapshot at one index.
func onFullNodes(asKind bool, newMachine func() consensus.Machine) testkit.Scenario {
	s := testkit.Scenario{For: time.Second}
	if asKind {
		s.Kinds = []ringactor.Kind{ringactor.Machine("store", newMachine)}
	}
	s.Setup = func(w *testkit.World) {
		w.RunFor(10 * time.Second)
		group := "store"
		if asKind {
			table := w.View().Table()
			group = table.Kind("store").Group(table.KindPartition("store", 0)).Name()
		} else {
			spawnGroup(w, raftactor.Config{Group: group, Machine: newMachine})
		}
		ask := func(n *testkit.Node, request any) {
			_, err := consensus.Reply[proto.Message](n.Ask(actors.RaftName(group), request, 10*time.Second))
			w.Require("the group answers", err == nil, "%v", err)
		}
		for i := range 30 {
			ask(w.Node(1), consensus.NewPropose(wrapperspb.String(fmt.Sprintf("put k%d %d", i, i))))
		}
		w.RunFor(time.Second)
		for _, n := range w.Nodes() {
			ask(n, &consensus.TakeSnapshot{})
		}
	}
	return s
}

func spawnGroup(w *testkit.World, cfg raftactor.Config) {
	for _, n := range w.Nodes() {
		cfg.Peers = append(cfg.Peers, raftactor.Peer{NodeID: n.NodeID(), Replica: n.Replica(), Address: n.Address()})
	}
	for _, n := range w.Nodes() {
		cfg.Store = n.Running().Store()
		props, err := raftactor.Props(cfg)
		if err == nil {
			_, err = n.Spawn(props, cfg.Group)
		}
		w.Require("the group starts", err == nil, "%v", err)
	}
	w.RunFor(5 * time.Second)
}

func TestSnapshotsOfAppsMayDifferInTheirOrder(t *testing.T) {
	for _, asKind := range []bool{true, false} {
		if err := testkit.Find(onFullNodes(asKind, changedStore{}.newMachine), await.Scale(1, 10)); err != nil {
			t.Errorf("as a kind %t: %v", asKind, err)
		}
		err := testkit.Find(onFullNodes(asKind, changedStore{apply: evictsAnyKey}.newMachine), 1)
		if !strings.Contains(fmt.Sprint(err), "differ in more than the order") {
			t.Errorf("as a kind %t, with states that differ: got %v", asKind, err)
		}
	}
}
