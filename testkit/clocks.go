package testkit

import (
	"slices"
	"time"
)

// clockMemory is for how long a leader may go by a clock after that was corrected.
const clockMemory = 10 * time.Second

// wrongClock is a time during which the wall clock of a node is wrong.
type wrongClock struct {
	node  *Node
	by    time.Duration // 0 once it is corrected
	from  time.Duration
	until time.Duration
}

// jump sets a node's wall clock wrong for a while, unless another one is wrong.
func (c *chaos) jump(n *Node, by, during time.Duration) {
	if slices.ContainsFunc(c.clocks, func(x *wrongClock) bool { return x.by != 0 }) {
		return
	}
	c.clocks = append(c.clocks, &wrongClock{node: n, by: by, from: c.world.Now(), until: c.world.Now() + during})
	n.JumpClock(by)
	c.world.After(during, c.correctClocks)
}

func (c *chaos) correctClocks() {
	for _, x := range c.clocks {
		if x.by != 0 {
			x.node.JumpClock(-x.by)
			x.by, x.until = 0, c.world.Now()
		}
	}
}

func (c *chaos) clocksWrong(from, to time.Duration) bool {
	return slices.ContainsFunc(c.clocks, func(x *wrongClock) bool { return x.from <= to && from <= x.until+clockMemory })
}
