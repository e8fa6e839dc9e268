package main

import (
	"context"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/drawn"
)

func netModel(l drawn.Links) testkit.NetModel {
	delay := l.RoundTrip / 2
	return testkit.NetModel{Latency: testkit.Dist{Min: delay, Tail: l.Jitter, Max: delay + 5*l.Jitter}, Bandwidth: l.Rate, Loss: l.Loss}
}

// fivefold draws a factor whose mean is 1, and whose largest value is five times its smallest.
func fivefold(random *rand.Rand) float64 { return (1 + 4*random.Float64()) / 3 }

func scaled(d time.Duration, factor float64) time.Duration { return time.Duration(float64(d) * factor) }

func (r *run) startTroubles() {
	for _, p := range r.mix.Pauses {
		random := r.random("pauses " + strconv.Itoa(p.Node))
		for t := p.From; t < r.mix.Lasts; {
			factor := 1.0
			if p.IsIrregular {
				factor = fivefold(random)
			}
			r.at(t, func() { r.Node(p.Node).Pause(scaled(p.For, factor)) })
			t += scaled(p.Every, factor)
		}
	}
	for _, h := range r.mix.Hiccups {
		r.at(h.At, func() { r.hiccup(h) })
	}
}

func (r *run) hiccup(h drawn.Hiccup) {
	n, links := r.Node(h.Node), r.mix.Links
	switch h.Trouble {
	case drawn.NarrowLinks:
		links.Rate = max(links.Rate/50, 100e3)
		r.changeLinks(links, h.For)
		// A real queue drains at once when its link is wide again. The simulated one would go on dropping datagrams.
		r.After(h.For, r.resetLinks)
	case drawn.LongLinks:
		links.RoundTrip += 300 * time.Millisecond
		r.changeLinks(links, h.For)
	case drawn.HeldLinks:
		for _, other := range r.NodesWithout(n) {
			r.After(h.For, r.Net().Hold(n.ID(), other.ID()))
			r.After(h.For, r.Net().Hold(other.ID(), n.ID()))
		}
	case drawn.StalledDisk:
		r.disks[h.Node-1].occupy(h.For)
	case drawn.Paused:
		n.Pause(h.For)
	case drawn.Election:
		r.Go("operator", func(ctx context.Context) {
			for p := range uint32(r.mix.Topic.Partitions) {
				if running := n.Running(); running != nil {
					_ = running.Topics().Elect(ctx, mainTopic, p, topic.Election{Node: n.NodeID()}) // it may have no replica that is in sync
				}
			}
		})
	case drawn.Restart:
		n.Leave(30 * time.Second)
		r.restartOnceDown(n, h.For)
	}
}

func (r *run) resetLinks() {
	r.Net().ClearFaults()
	r.Net().Degrade(drawn.Nodes, r.mix.Links.Detour/2, 0)
}

func (r *run) changeLinks(links drawn.Links, lasts time.Duration) {
	r.Net().SetModel(netModel(links))
	r.After(lasts, func() { r.Net().SetModel(netModel(r.mix.Links)) })
}

func (r *run) restartOnceDown(n *testkit.Node, absence time.Duration) {
	if n.Up() {
		r.After(50*time.Millisecond, func() { r.restartOnceDown(n, absence) })
		return
	}
	r.After(absence, n.Restart)
}
