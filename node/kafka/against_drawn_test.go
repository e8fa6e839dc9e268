//go:build long

package kafka_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/kafka"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// drawnSteps is the length of a drawn script.
const drawnSteps = 150

// drawnRecords writes, repeats, reads and deletes records in two partitions.
func drawnRecords(seed uint64) script {
	return func(s *side) {
		r := rand.New(rand.NewPCG(seed, 0))
		s.random = r
		orders, producer := s.topic("orders", 2, keepAll), s.newProducer()
		logs := []struct {
			// bounds has the offsets between the batches, and repeat the producer's last batch.
			bounds   []int64
			sequence int32
			repeat   []byte
		}{{bounds: []int64{0}}, {bounds: []int64{0}}}
		nearEnd := func(p int) int64 { return slices.Max(logs[p].bounds) + 1 - r.Int64N(10) }
		for i := range drawnSteps {
			label, p := fmt.Sprint("step ", i), r.Int32N(2)
			l := &logs[p]
			switch action := r.IntN(10); {
			case action < 4:
				events := drawEvents(r)
				batch := kafka.BatchOf(nil, events...)
				if action < 2 {
					batch = kafka.BatchOf(from(producer, l.sequence), events...)
					l.sequence += int32(len(events))
					l.repeat = batch
				}
				s.produce(label, orders, p, batch)
				l.bounds = append(l.bounds, slices.Max(l.bounds)+int64(len(events)))
			case action == 4 && l.repeat != nil:
				s.produce(label, orders, p, l.repeat)
			case action == 5:
				s.ask(label, deleteRecordsOf(orders, p, l.bounds[r.IntN(len(l.bounds))]))
			case action == 6:
				s.ask(label, listOffsetsOf(orders, []int64{-1, -2, r.Int64N(1_000_000)}[r.IntN(3)], 0, 1))
			default:
				s.ask(label, fetchOf(orders, nearEnd(0), nearEnd(1)))
			}
		}
	}
}

// drawEvents keeps the times close together, or Kafka would begin new segments, at whose ends a fetch stops.
func drawEvents(r *rand.Rand) []topiclog.Event {
	field := func() []byte {
		return [][]byte{nil, {}, fmt.Append(nil, r.Int()), bytes.Repeat([]byte{byte(r.Int())}, r.IntN(700))}[r.IntN(4)]
	}
	events := make([]topiclog.Event, 1+r.IntN(4))
	for i := range events {
		events[i] = topiclog.Event{Key: field(), Data: field(), ProducedAt: time.UnixMilli(r.Int64N(1_000_000))}
		for range r.IntN(3) {
			events[i].Headers = append(events[i].Headers, topiclog.Header{Key: fmt.Sprint(r.IntN(2)), Value: field()})
		}
	}
	return events
}

// drawnGroup takes a group through its states, and sends right and wrong requests in each. Even seeds have static members too.
func drawnGroup(seed uint64) script {
	return func(s *side) {
		s.random = rand.New(rand.NewPCG(seed, 1))
		g := &groupWalk{side: s, group: s.name("billing"), topics: []string{s.topic("a", 2), s.topic("b", 1)}, hasInstances: seed%2 == 0}
		if g.hasInstances {
			s.withInstances()
		}
		g.others = []*joiner{s.joiner(g.group, "tool")}
		for i := range drawnSteps {
			g.label = fmt.Sprint("step ", i)
			if s.random.IntN(3) == 0 {
				g.change()
			} else {
				g.probe()
			}
		}
	}
}

// A groupWalk knows just enough of a group to tell which requests wait.
type groupWalk struct {
	*side
	group, label string
	topics       []string
	hasInstances bool

	state string
	// members begins with the leader. others has a tool, and copies of members from earlier times.
	members, others []*joiner
}

func (g *groupWalk) change() {
	action := g.random.IntN(6)
	if len(g.members) == 0 || action == 0 && len(g.members) < 4 {
		j := g.joiner(g.group, strings.ReplaceAll(g.label, " ", ""), g.topics[0])
		if g.hasInstances && g.random.IntN(2) == 0 {
			j.instance = new("pod-" + j.client)
		}
		g.members = append(g.members, j)
		j.beginJoin(g.label)
		g.rebalance()
		return
	}
	i := g.random.IntN(len(g.members))
	j := g.members[i]
	g.others = append(g.others, new(*j))
	switch {
	case action == 1 && j.joining == nil && (i > 0 || len(g.members) <= 2): // among several, Kafka would choose any leader
		j.leave(g.label)
		g.members = slices.Delete(g.members, i, i+1)
		g.rebalance()
	case g.state == preparing:
		for _, m := range g.members {
			if m.joining == nil {
				m.beginJoin(g.label)
			}
		}
		g.rebalance()
	case action == 2:
		j.topics = g.topics[:3-len(j.topics)]
		j.beginJoin(g.label)
		g.rebalance()
	case g.state == completing:
		for _, m := range g.members {
			m.sync(g.label)
		}
		g.state = "Stable"
	case j.instance != nil: // it restarts
		j.id = ""
		j.join(g.label)
		j.sync(g.label)
	case i > 0:
		j.join(g.label)
	default:
		j.beginJoin(g.label)
		g.rebalance()
	}
}

// rebalance takes the answers to the joins, once all members have sent one.
func (g *groupWalk) rebalance() {
	switch {
	case len(g.members) == 0:
		g.state = "Empty"
	case slices.ContainsFunc(g.members, func(m *joiner) bool { return m.joining == nil }):
		g.state = preparing
	default:
		g.state = completing
		for _, m := range g.members {
			m.endJoin()
		}
	}
	g.awaitGroup(g.group, g.state, len(g.members))
}

func (g *groupWalk) probe() {
	r := g.random
	callers := slices.Concat(g.members, g.others[:1], g.others[max(len(g.others)-2, 0):])
	j, topic := callers[r.IntN(len(callers))], g.topics[r.IntN(2)]
	switch action := r.IntN(10); {
	case action < 2:
		j.heartbeat(g.label)
	case action < 5:
		j.commit(g.label, topic, r.Int64N(100), new(g.label), r.Int32N(2))
	case action == 5:
		g.describe(g.label, g.group)
	case action == 6 && g.state != completing:
		j.sync(g.label)
	case action == 7 && g.state != preparing: // Kafka learns of a changed subscription only with the next generation
		g.ask(g.label, offsetDeleteOf(g.group, r.Int32N(2), topic))
	case action == 8:
		g.ask(g.label, &kmsg.DeleteGroupsRequest{Groups: []string{g.group}})
	default:
		g.ask(g.label, allOffsetsOf(g.group))
	}
}
