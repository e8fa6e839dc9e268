package manager

import (
	"fmt"
	"testing"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// BenchmarkPlan plans for 100 nodes and 100,000 partitions, of which none has to change: again with the same nodes and partitions, and after one of them has changed. It measures processor
// time, because the time on the clock depends on what else runs.
func BenchmarkPlan(b *testing.B) {
	w := newWorld(b, 1, Config{})
	w.nodes[0].start()
	m := newManager(Config{NodeID: 1}, newOpenedReplicas(nil, testServers{}))
	m.cfg.EnsureDefaults()
	m.log, m.env, m.metrics = zap.NewNop(), w.nodes[0].system.Env(), newInstruments(w.nodes[0].system.Metrics())
	m.monitor.view = membership.View{}
	m.controller.start()
	state := metadata.State{}
	for id := range uint64(100) {
		member := &membership.Member{NodeId: id + 1, DirectoryId: append(make([]byte, 15), byte(id+1)), Name: fmt.Sprint(id), Generation: 1, Address: fmt.Sprintf("n%d:1", id),
			Tags: map[string]string{TagZone: fmt.Sprint(id % 5)}, State: membership.StateAlive}
		m.monitor.view.Apply(&membership.Joined{Member: member})
	}
	m.cache.state = state
	for _, command := range m.monitor.commands() {
		var err error
		if state, _, err = state.Apply(1, command); err != nil {
			b.Fatal(err)
		}
	}
	for topic := range 100 {
		command := &metadata.CreateTopic{Name: fmt.Sprintf("topic-%02d", topic), Id: append(make([]byte, 15), byte(topic+1)), ReplicationFactor: 3, MinIsr: 2}
		m.cache.state = state
		var failure any
		if command.Assignments, failure = m.controller.assign(&metadata.Topic{Name: command.Name, ReplicationFactor: command.ReplicationFactor, MinIsr: command.MinIsr}, 0, 1000); command.Assignments == nil {
			b.Fatal(failure)
		}
		var err error
		if state, _, err = state.Apply(uint64(topic+2), command); err != nil {
			b.Fatal(err)
		}
	}
	m.cache.state = state
	for _, changed := range []bool{false, true} {
		b.Run(fmt.Sprintf("changed=%t", changed), func(b *testing.B) {
			var process live.Env
			before, known := process.ProcessorTime()
			if !known {
				b.Skip("this system doesn't tell the processor time")
			}
			for b.Loop() {
				if changed {
					m.controller.unchangedInput = topicInput{}
				}
				if m.controller.plan(nil) {
					b.Fatal("there is something to change")
				}
			}
			after, _ := process.ProcessorTime()
			b.ReportMetric(float64((after-before).Microseconds())/1000/float64(b.N), "cpu-ms/op")
		})
	}
}
