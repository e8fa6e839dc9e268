package effects

import (
	"maps"
	"slices"
	"strings"
)

// Load is what a partition costs its leader. partition.GroupLoad describes the fields.
type Load struct {
	Group     string
	Bytes     uint64
	Busy      uint32
	Sustained uint32
	HotKey    bool
	Splitting bool
	Modulus   uint32
}

// SetLoad notes the load of a partition that this node leads.
func (c *Cluster) SetLoad(l Load) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.loads == nil {
		c.loads = map[string]Load{}
	}
	c.loads[l.Group] = l
}

// ForgetLoad is called when this node no longer leads a partition.
func (c *Cluster) ForgetLoad(group string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.loads, group)
}

// Loads returns the loads in the order of the groups' names.
func (c *Cluster) Loads() []Load {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.SortedFunc(maps.Values(c.loads), func(a, b Load) int { return strings.Compare(a.Group, b.Group) })
}
