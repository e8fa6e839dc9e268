package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

const (
	// absentGrace is for how long messages wait for a kind that doesn't exist, and that no running node has.
	absentGrace      = 30 * time.Second
	unknownKindCheck = 250 * time.Millisecond
	// giveUpRetry is the pause before the next try to turn undeliverable messages into failures or dead letters, if
	// the inbox or the dead letters were full.
	giveUpRetry = 2 * time.Second
)

// noteUnknown notes that a message waits for a kind whose id isn't known yet. The wait counts from the turn that sent
// the message, so it doesn't start over under another leader or after a split.
func (c *courier) noteUnknown(it *messages.Pending) {
	if _, noted := c.unknown[it.GetOtherKind()]; !noted {
		waitedMs := min(max(c.clock.now().wallMs-it.GetSinceMs(), 0), absentGrace.Milliseconds())
		c.unknown[it.GetOtherKind()] = c.env.Boot() - time.Duration(waitedMs)*time.Millisecond
	}
}

// dueKinds returns the unknown destination kinds that now exist, or have been absent for so long that their messages fail.
func (c *courier) dueKinds() (due []string) {
	directory, now := c.p.Directory(), c.env.Boot()
	for _, name := range slices.Sorted(maps.Keys(c.unknown)) {
		since := max(c.unknown[name], directory.AbsentSince(name))
		if directory.Kind(name).ID != 0 || directory.Absent(name, 0) && now-since >= absentGrace {
			due = append(due, name)
		}
	}
	return due
}

// waitsForKinds reports whether the outbox contains messages to unknown or deleted kinds.
func (c *courier) waitsForKinds() bool { return len(c.unknown)+len(c.deleted) > 0 }

// dueDeleted returns the kinds that were deleted and created again, and whose old outbox messages are to be failed now.
func (c *courier) dueDeleted() []string {
	deleted, now := c.deleted, c.env.Boot()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(deleted)), func(name string) bool { return now < deleted[name] })
}

// settleKinds resolves the outbox messages to unknown or deleted kinds. Messages to a kind that has appeared get its
// id, so that they can be sent. Messages to a kind that is gone become failures or dead letters.
func (c *courier) settleKinds(b *turn.Batch) {
	directory := c.p.Directory()
	for _, name := range c.dueDeleted() {
		switch {
		case b.UnknownKinds.GiveUpDeleted(name, c.kinds[name].kind.ID):
			delete(c.deleted, name)
		case !b.Full():
			c.deleted[name] = c.env.Boot() + giveUpRetry // the inbox or the dead letters are full
		}
	}
	for _, name := range c.dueKinds() {
		switch id := directory.Kind(name).ID; {
		case id != 0:
			allBound := b.UnknownKinds.Bind(name, id)
			if allBound {
				delete(c.unknown, name)
			}
		case b.UnknownKinds.GiveUp(name, directory):
			delete(c.unknown, name)
			delete(c.deleted, name)
			delete(c.kinds, name)
		case !b.Full():
			c.unknown[name] = c.env.Boot() - absentGrace + giveUpRetry // there is no room, or the metadata are behind
		}
	}
}
