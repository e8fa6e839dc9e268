package autoscale

import (
	"testing"
	"time"
)

// bank is a kind whose three partitions send each other hops, on three nodes.
type bank struct {
	homes      Homes
	now        time.Duration
	nodes      []Node
	partitions []Partition
}

func newBank() *bank {
	b := &bank{nodes: nodes(3, 1), partitions: []Partition{led(0, 1, 100), led(1, 2, 100), led(2, 3, 100)}}
	b.each(func(p *Partition) { p.Hops, p.Turns = 4, 16 })
	return b
}

func (b *bank) each(change func(*Partition)) {
	for i := range b.partitions[:3] {
		change(&b.partitions[i])
	}
}

// homeAfter plans every 10 s, and carries the changes out.
func (b *bank) homeAfter(d time.Duration) uint64 {
	for end := b.now + d; b.now < end; b.now += 10 * time.Second {
		for _, c := range b.homes.Plan(b.now, b.nodes, b.partitions) {
			b.each(func(p *Partition) {
				p.Home, p.Leader = c.Node, c.Node
				if c.Node == 0 {
					p.Leader = uint64(p.Index + 1)
				}
				p.Preferred = p.Leader
			})
		}
	}
	return b.partitions[0].Home
}

func TestWhichKindsGetAHome(t *testing.T) {
	other := changed(led(0, 1, 50), func(p *Partition) { p.Kind = "other" })
	for name, c := range map[string]struct {
		change func(*bank)
		want   uint64
	}{
		"many transactions":      {func(*bank) {}, 1},
		"few":                    {func(b *bank) { b.each(func(p *Partition) { p.Hops, p.Turns = 3, 3 }) }, 0},
		"mostly other work":      {func(b *bank) { b.partitions[0].Turns++ }, 0},
		"too much for one node":  {func(b *bank) { b.partitions[0].Busy = 200 }, 0},
		"a partition splits":     {func(b *bank) { b.partitions[1].Quiet = false }, 0},
		"node 1 lacks a replica": {func(b *bank) { b.partitions[2].Replicas[0] = 4 }, 2},
		"its process is busy":    {func(b *bank) { b.nodes[0].ProcessorUse = 400 }, 2},
		"it leads another kind":  {func(b *bank) { b.partitions = append(b.partitions, other) }, 2},
	} {
		b := newBank()
		c.change(b)
		if first, later := b.homeAfter(time.Second), b.homeAfter(time.Hour); first != 0 || later != c.want {
			t.Errorf("%s: the home is %d at once and %d later, want 0 and %d", name, first, later, c.want)
		}
	}
}

func TestAKindLeavesItsHome(t *testing.T) {
	b := newBank()
	for _, step := range []struct {
		name   string
		change func()
		after  time.Duration
		want   uint64
	}{
		{"it moves in", func() {}, time.Minute, 1},
		{"the load grows", func() { b.partitions[0].Busy = 399 }, time.Hour, 1},
		{"the home is busy", func() { b.partitions[0].Busy = 400 }, time.Second, 0},
		{"the load falls", func() { b.partitions[0].Busy = 100 }, 29 * time.Minute, 0},
		{"half an hour has passed", func() {}, time.Minute, 1},
		{"its process is busy", func() { b.nodes[0].ProcessorUse = 800 }, time.Second, 0},
		{"another node has room", func() {}, time.Hour, 2},
		{"that node is gone", func() { b.nodes = b.nodes[2:] }, time.Minute, 3},
		{"the transactions pause", func() { b.each(func(p *Partition) { p.Hops = 0 }) }, 10 * time.Minute, 3},
		{"they have ended", func() {}, time.Second, 0},
	} {
		step.change()
		if got := b.homeAfter(step.after); got != step.want {
			t.Fatalf("%s: the home is %d, want %d", step.name, got, step.want)
		}
	}
}
