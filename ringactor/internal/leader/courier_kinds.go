package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

const (
	// absentGrace is for how long messages wait for a kind that no node has announced.
	absentGrace      = 30 * time.Second
	unknownKindCheck = 250 * time.Millisecond
	// giveUpRetry is the pause before more of them are ended, if the inbox or the dead letters were full.
	giveUpRetry = 2 * time.Second
)

// dueKinds returns the unknown kinds whose messages can now be sent, or are to be given up.
func (c *courier) dueKinds() (due []string) {
	directory, now := c.p.Directory(), c.env.Boot()
	for _, name := range slices.Sorted(maps.Keys(c.unknown)) {
		switch since := c.unknown[name]; {
		case directory.Kind(name).ID != 0:
			due = append(due, name)
		case !directory.Absent(name, 0):
			c.unknown[name] = 0
		case since == 0:
			c.unknown[name] = now
		case now-since >= absentGrace:
			due = append(due, name)
		}
	}
	return due
}

// waitsForKinds reports whether there are messages that can't be sent.
func (c *courier) waitsForKinds() bool { return len(c.unknown)+len(c.deleted) > 0 }

// dueDeleted returns the deleted kinds whose messages are to be given up now.
func (c *courier) dueDeleted() []string {
	deleted, now := c.deleted, c.env.Boot()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(deleted)), func(name string) bool { return now < deleted[name] })
}

// settleKinds binds or gives up the messages to kinds that were unknown, or were deleted.
func (c *courier) settleKinds(b *turn.Batch) {
	directory := c.p.Directory()
	for _, name := range c.dueDeleted() {
		switch {
		case b.GiveUpDeleted(name, c.kinds[name].kind.ID):
			delete(c.deleted, name)
		case !b.Full():
			c.deleted[name] = c.env.Boot() + giveUpRetry // there is no room
		}
	}
	for _, name := range c.dueKinds() {
		switch id := directory.Kind(name).ID; {
		case id != 0:
			allBound := b.Bind(name, id)
			if allBound {
				delete(c.unknown, name)
			}
		case b.GiveUp(name, directory):
			delete(c.unknown, name)
			delete(c.deleted, name)
			delete(c.kinds, name)
		case !b.Full():
			c.unknown[name] = c.env.Boot() - absentGrace + giveUpRetry // there is no room, or the metadata are behind
		}
	}
}
