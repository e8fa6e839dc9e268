package topicelections

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// sliced returns a new controller of 20 topics with 100 partitions, whose plans can take in one topic each.
func sliced(t *testing.T, down ...uint64) *standIn {
	c := &standIn{state: largeState(t, 20, 100), now: time.Minute, planner: NewPlanner(), down: down}
	c.planner.sweepLimit = 100
	return c
}

func (c *standIn) planOnce() { c.runUntil(func() bool { return true }) }

// settle plans until nothing is left, and checks that the slices have missed nothing.
func (c *standIn) settle(t *testing.T) {
	t.Helper()
	c.runUntil(func() bool { return c.planner.agenda.isEmpty() && len(c.steps) == 0 })
	if err := c.planner.Verify(); err != nil || c.err != nil || !c.planner.tally.complete {
		t.Fatal(err, c.err, c.planner.tally.complete)
	}
	for p := range c.state.Partitions() {
		down := filter(p.Isr, func(node uint64) bool { return slices.Contains(c.down, node) })
		if p.Leader == 0 && !p.Unused || slices.Contains(c.down, p.Leader) || len(down) > 0 && len(p.Isr) > 2 {
			t.Fatalf("%v still relies on one of the nodes %v", p, c.down)
		}
	}
}

func TestFirstPassWorksInSlicesAndElectsFirst(t *testing.T) {
	c := sliced(t, 1)
	for i := range 19 {
		c.planOnce()
		// Node 1 leads partition 0 of each topic, and follows in two others.
		if topic := fmt.Sprintf("topic%05d", i); len(c.steps) != 1 || c.steps[0].Type != metadata.PartitionStep_ELECT || c.steps[0].Topic != topic {
			t.Fatalf("plan %d has the steps %v, want only the election in %s", i, c.steps, topic)
		}
		if next := c.planner.Next(); next == 0 || next > c.now || c.planner.Job() != nil {
			t.Fatalf("after plan %d at %v, the next is due at %v, or a job has begun", i, c.now, next)
		}
	}
	c.settle(t)
}

func TestChangesDuringASweepAreNotMissed(t *testing.T) {
	for at := range 25 {
		c := sliced(t, 1)
		for range at {
			c.planOnce()
		}
		// These lie on both sides of the sweep.
		for i, name := range []string{"a", "topic00010a", "z"} {
			for _, command := range []proto.Message{
				&metadata.DeleteTopic{Name: fmt.Sprintf("topic%05d", 1+8*i)},
				&metadata.CreateTopic{Name: name, Id: fmt.Appendf(nil, "%016s", name), ReplicationFactor: 1, MinIsr: 1, Cluster: "c",
					Assignments: []*metadata.Assignment{{Replicas: []uint64{50}, Leader: 50}}},
			} {
				if c.state, _, c.err = c.state.Apply(1, command); c.err != nil {
					t.Fatal(c.err)
				}
			}
		}
		for _, node := range []uint64{6, 11, 16} { // of the same zone
			c.down = append(c.down, node)
			if c.planOnce(); len(c.planner.agenda.sweeps) > 2 {
				t.Fatalf("%d sweeps wait", len(c.planner.agenda.sweeps))
			}
		}
		c.settle(t)
	}
}

func TestLoadsAreCompleteDuringTheFirstPass(t *testing.T) {
	c := sliced(t)
	c.planOnce()
	if load := c.planner.Loads(c.state, true)[7]; load.Replicas != 60 || load.Leaders != 20 {
		t.Errorf("node 7 has %+v, want 60 replicas and 20 leaders", load)
	}
	c.settle(t)
}
