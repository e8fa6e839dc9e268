package split

import (
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

const (
	// fillBytes is the size at which a Fill, the message that carries records to the child, is full.
	fillBytes = 512 << 10
	// These limit the changes that are queued for the new partition. Above backlogBytes, the parent pauses its pass
	// over the existing records, and requests wait for a moment. Above maxBacklogBytes, it gives up this attempt to
	// copy.
	backlogBytes    = 1 << 20
	maxBacklogBytes = 32 << 20
)

// Step is how far a [Copy] has got.
type Step uint8

// The steps of a copy, in their order. The only way back is from Closing to CatchingUp.
const (
	// Emptying waits until the new partition has deleted the records that earlier attempts have copied to it.
	Emptying Step = iota
	// Walking sends the records that the parent has, and the changes that it makes meanwhile.
	Walking
	// CatchingUp sends only new changes, until the child is almost up to date.
	CatchingUp
	// Closing sends the last changes, while the parent's requests wait.
	Closing
)

// Copy is one attempt of a splitting partition, the parent, to copy half of its records to the new partition, the
// child, while the parent goes on serving.
//
// The child receives parts in the order in which the parent's state has changed: batches from a walk over all records,
// interleaved with the changes of each new entry. Every record in a part sets or removes something, so it doesn't
// matter whether the walk has passed that record yet. The entries need not be committed yet, because the entry that
// seals the parent (stops all its turns) commits only if they all do. So the leader must give up the attempt whenever
// it is unsure whether its entries will commit.
type Copy struct {
	Child keymap.Share // the keys that move
	Group uint64       // the id of the child's group

	source, attempt uint64
	step            Step
	walk            walk

	backlog [][]byte // encoded parts that are in no Fill yet
	bytes   int

	position uint64 // the number of the last Fill that the child has confirmed
	fill     *Fill  // the next Fill, nil until it is made
}

// NewCopy begins an attempt to copy records to the parent's next child, whose group has the id childGroup. The
// attempt's number must be committed before anything is sent. That commit invalidates all earlier attempts.
func NewCopy(parent partition.Group, kind keymap.Kind, childGroup, attempt uint64, low *lowered.Limits) *Copy {
	child := kind.NextChild(parent.Partition)
	return &Copy{
		Child: keymap.Share{Modulus: 2 * (child - parent.Partition), Partition: child}, Group: childGroup,
		source: parent.KindID, attempt: attempt, walk: walk{low: low},
	}
}

// Step returns how far the copy has got.
func (c *Copy) Step() Step { return c.step }

// Position returns the sequence number of the last Fill that the child has confirmed.
func (c *Copy) Position() uint64 { return c.position }

// KeepsUp reports whether the backlog for the child is small enough to queue more.
func (c *Copy) KeepsUp() bool { return c.bytes <= c.walk.low.Int(lowered.BacklogBytes, backlogBytes) }

// HasBacklog reports whether records are queued for the child that haven't been packed into a [Fill] message yet.
func (c *Copy) HasBacklog() bool { return c.bytes > 0 }

// MayRest reports whether the parent may pause before it sends the next [Fill]: it is still copying existing records,
// and less than a full message is queued.
func (c *Copy) MayRest() bool {
	return c.step == Walking && c.bytes < c.walk.low.Int(lowered.FillBytes, fillBytes)
}

// IsComplete reports whether the child has confirmed all its records, so that the parent can be sealed: it then runs no
// turns until the metadata have decided the split.
func (c *Copy) IsComplete() bool { return c.step == Closing && c.fill == nil && c.bytes == 0 }

func (c *Copy) push(parts []*entry.Entry) {
	for _, part := range parts {
		encoded := records.Encode(part)
		c.backlog = append(c.backlog, encoded)
		c.bytes += len(encoded)
	}
}

// PassOn queues the child's part of an entry that the parent has just proposed. after is the state after the entry. It
// reports false if the child has fallen too far behind.
func (c *Copy) PassOn(e *entry.Entry, after *store.Tx) bool {
	if c.walk.size > 0 { // a walk that hasn't begun will find these changes itself
		c.push(changesOf(e, after, &c.Child, c.walk.ended()))
	}
	return c.bytes <= c.walk.low.Int(lowered.MaxBacklogBytes, maxBacklogBytes)
}

// Walk queues the next batch of existing records for the child. head is the parent's newest state. Call it only in the
// step Walking.
func (c *Copy) Walk(head *store.Tx) {
	c.push(c.walk.copyStep(head, &c.Child))
	if c.walk.ended() {
		c.step = CatchingUp
	}
}

// Close queues the last part of the copy: the parent's epochs, streams and counters. The parent's state must not change
// until it is sealed, or Reopen is called.
func (c *Copy) Close(head *store.Tx) {
	c.push(historyOf(head))
	c.step = Closing
}

// Reopen undoes Close, so that the parent can serve requests again.
func (c *Copy) Reopen() { c.step = CatchingUp }

// Fill returns the message that the child has yet to confirm, or nil. The first message of an attempt carries no
// records, and needs no call of MakeFill.
func (c *Copy) Fill() *Fill {
	if c.step == Emptying && c.fill == nil {
		c.fill = c.newFill()
	}
	return c.fill
}

func (c *Copy) newFill() *Fill {
	return &Fill{Source: c.source, Attempt: c.attempt, Position: c.position + 1}
}

// MakeFill packs queued records into the next [Fill] message, and returns their size. clock carries the parent's time,
// which the child adopts.
func (c *Copy) MakeFill(clock *entry.Entry) (size int) {
	c.fill = c.newFill()
	for ; len(c.backlog) > 0 && size < c.walk.low.Int(lowered.FillBytes, fillBytes); c.backlog = c.backlog[1:] {
		c.fill.Parts = append(c.fill.Parts, c.backlog[0])
		size += len(c.backlog[0])
		c.backlog[0] = nil
	}
	c.fill.Parts = append(c.fill.Parts, records.Encode(clock))
	c.bytes -= size
	return size
}

// Confirm notes that the child has committed the message from [Copy.Fill], so that the next message can be made.
func (c *Copy) Confirm() {
	c.position, c.fill, c.step = c.position+1, nil, max(c.step, Walking)
}
