// Package logwatch shows operators the logs of topics and the disks under them. Each node's [Monitor] turns what its
// replicas have published into metrics, findings and reports, and the admin API merges the reports of all nodes.
package logwatch

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
	"github.com/hupe1980/rivven-cluster/internal/status/logstatus"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// rateInterval is the time over which rates are averaged.
const rateInterval = 5 * time.Second

// Monitor watches one node. One actor calls Check, and anybody may call Answer.
type Monitor struct {
	node     uint64
	disks    *room.Disks
	replicas *logstatus.Registry
	meters   meters

	measuring map[*room.Disk]*atomic.Bool
	sampled   totalsByID // at the beginning of the present rateInterval
	sampledAt time.Duration

	mu    sync.Mutex
	rates map[string]client.LogRates // by the topic's id
}

type totalsByID map[string]logstatus.Totals

func byID(topics []logstatus.Totals) totalsByID {
	all := make(totalsByID, len(topics))
	for _, t := range topics {
		all[t.TopicID] = t
	}
	return all
}

// growth returns t with the counts since the earlier totals. They start from zero if the topic has left the node in between.
func (earlier totalsByID) growth(t logstatus.Totals) logstatus.Totals {
	if old := earlier[t.TopicID]; old.AppendedEvents <= t.AppendedEvents && old.AppendedBytes <= t.AppendedBytes && old.ReadBytes <= t.ReadBytes {
		t.AppendedEvents -= old.AppendedEvents
		t.AppendedBytes -= old.AppendedBytes
		t.ReadBytes -= old.ReadBytes
	}
	return t
}

// New returns the monitor of a node.
func New(node uint64, disks *room.Disks, replicas *logstatus.Registry, metrics actors.Metrics) *Monitor {
	return &Monitor{node: node, disks: disks, replicas: replicas, meters: newMeters(metrics), measuring: map[*room.Disk]*atomic.Bool{}}
}

// Check is called every second. It measures the disks, updates the metrics, and returns a problem for each
// cause that it watches. Those that don't apply have no message.
func (m *Monitor) Check(ctx actor.Context) []actors.Problem {
	f := facts{node: m.node, topics: m.replicas.Topics(), troubled: m.replicas.Troubled(), replicas: m.replicas}
	for _, d := range m.disks.All() {
		m.measure(ctx, d)
		f.disks = append(f.disks, d.State())
	}
	m.meters.show(f)
	m.sample(f.topics, actors.EnvOf(ctx).Boot())
	return f.problems()
}

// measure doesn't wait for a separate disk, because the rest of the node can go on while that one hangs.
func (m *Monitor) measure(ctx actor.Context, d *room.Disk) {
	if s := d.State(); s.HoldsData || s.Dir == "" {
		d.Tick()
		return
	}
	if m.measuring[d] == nil {
		m.measuring[d] = new(atomic.Bool)
	}
	if busy := m.measuring[d]; busy.CompareAndSwap(false, true) {
		actors.Go(ctx, 0, func(context.Context) {
			defer busy.Store(false)
			d.Tick()
		})
	}
}

func (m *Monitor) sample(topics []logstatus.Totals, now time.Duration) {
	passed := now - m.sampledAt
	if m.sampled != nil && passed < rateInterval {
		return
	}
	rates, seconds := map[string]client.LogRates{}, max(passed, rateInterval).Seconds()
	for _, t := range topics {
		g := m.sampled.growth(t)
		rates[t.TopicID] = client.LogRates{
			AppendedEvents: float64(g.AppendedEvents) / seconds, AppendedBytes: float64(g.AppendedBytes) / seconds, ReadBytes: float64(g.ReadBytes) / seconds,
		}
	}
	m.sampled, m.sampledAt = byID(topics), now
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rates = rates
}
