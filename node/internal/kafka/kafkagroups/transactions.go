package kafkagroups

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
)

// The offsets of a transaction wait in the ledger, as a parcel. The commit sends that to the group, where it arrives a moment
// after the producer has been answered. Until then, only the ledger knows the group's true offsets.
//
// Most groups never take part in a transaction, and must not depend on the ledger. So a group gets a mark before its first parcel
// is stored, and only a marked group sends its clients to the ledger (transactions_client.go):
//
//   - A read of its offsets lays the committed parcels over those that are stored.
//   - A plain commit or a deletion first waits for the committed parcels, which would otherwise undo it.
//
// The mark lasts as long as the group. It is an item, so that it can also outlast the group's deletion while a transaction may be open.
//
// As in Kafka, the offset that was sent last wins, and not the one that arrives last. So each offset has an order:
//
//	a transaction sends 5   the mark has counted 3 plain commits, and the ledger numbers the entry 80   order (3, 80)
//	a plain commit of 9                                                                                 order (4, 0)
//	the transaction commits, and its 5 is dropped

const (
	// markRenewal is the age at which a further transaction renews the mark. Renewing it each time would cost a write.
	markRenewal = time.Hour
	// markRetention is how long a mark lasts at least after its renewal. That leaves an hour for delivering the last parcel.
	markRetention = markRenewal + ledger.MaxTimeout + time.Hour
)

func (g group) isMarked() bool { return markItems.Len(g.turn) > 0 }

// mark returns an empty mark for a group without one.
func (g group) mark() *groupspb.Mark {
	mark, _ := markItems.Get(g.turn, markName)
	return cmp.Or(mark, &groupspb.Mark{})
}

// markAge returns the time since the mark was renewed, which is very long for a group without one.
func (g group) markAge() time.Duration { return g.turn.Time().Sub(time.UnixMilli(g.mark().RenewedMs)) }

// renewMark also raises its count to at least plainCommits.
func (g group) renewMark(plainCommits uint64) {
	markItems.Put(g.turn, markName, &groupspb.Mark{RenewedMs: g.now(), PlainCommits: max(g.mark().PlainCommits, plainCommits)})
}

// countPlainCommit returns the commit's order, or nil if the group doesn't count.
func (g group) countPlainCommit() *groupspb.Order {
	if !g.isMarked() || g.mark().PlainCommits == 0 {
		return nil
	}
	mark := g.mark()
	mark.PlainCommits++
	markItems.Put(g.turn, markName, mark)
	return &groupspb.Order{PlainCommits: mark.PlainCommits}
}

// replaces reports whether a transaction's offset was sent after another one. One that was stored below feature level 13
// has no order, and always wins.
func replaces(order, other *groupspb.Order) bool {
	return order == nil || cmp.Or(cmp.Compare(order.PlainCommits, other.GetPlainCommits()), cmp.Compare(order.Sent, other.GetSent())) >= 0
}

// checkTransaction decides whether a transaction may commit offsets, and marks the group if so. Unlike a plain commit, it
// passes while the members wait for their assignments, and a producer that names no member may commit at any time.
func (g group) checkTransaction(c *groupspb.CheckCommit) Code {
	if code := g.checkProducersMember(c); code != 0 {
		return code
	}
	var plainCommits uint64
	if c.WantsOrder {
		plainCommits = 1
	}
	switch {
	case !g.exists() && !c.MayCreate:
		return NoSuchGroup
	case !g.hasRoomFor(g.presentOffsets(c.Topics)):
		return TooManyOffsets
	case g.exists() && g.isMarked() && g.markAge() < markRenewal && g.mark().PlainCommits >= plainCommits:
		return 0
	}
	g.Format = format
	g.Owner = cmp.Or(g.Owner, c.Owner)
	g.renewMark(plainCommits)
	if len(g.Members) == 0 {
		g.restartRetention()
	}
	return 0
}

// checkProducersMember checks the consumer on whose behalf a producer commits (KIP-447).
func (g group) checkProducersMember(c *groupspb.CheckCommit) Code {
	who := c.Caller
	switch isAnonymous := who.GetMember() == "" && who.GetInstance() == ""; {
	case who.GetGeneration() < 0 && (isAnonymous || len(g.Members) == 0):
		return 0
	case !g.exists():
		return IllegalGeneration
	}
	switch code := g.checkCommitter(&groupspb.Commit{Caller: who, Topics: c.Topics}); code {
	case Rebalancing:
		return 0
	case StaleEpoch: // producers don't know that code
		return IllegalGeneration
	default:
		return code
	}
}

// deliver stores the offsets of committed transactions. It refuses nothing, because their records are visible already.
// The ledger's limit on a group's parcels keeps it within the limits of a turn (see [ledger.MinEntryBytes]).
func (g group) deliver(d *ledger.Delivery) {
	var owner string
	var plainCommits uint64
	for _, offsets := range decodeOffsets(d.Messages, d.Entries) {
		owner = cmp.Or(owner, offsets.Owner)
		plainCommits = max(plainCommits, offsets.PlainCommits)
		for _, t := range offsets.Topics {
			for _, o := range t.Offsets {
				if stored, _ := offsetItems.Get(g.turn, offsetName(t.Topic, o.Partition)); replaces(o.Order, stored.GetOrder()) {
					g.storeOffset(t, o, o.Order, stored)
				}
			}
		}
	}
	if !g.isMarked() || g.mark().PlainCommits < plainCommits { // a repair has taken the group back in time
		g.renewMark(plainCommits)
	}
	g.onOffsetsStored(owner)
}

// decodeOffsets reads the contents of parcels, and gives the offsets of entries their orders. Only [Client.CommitInTransaction]
// writes those, so none is malformed.
func decodeOffsets(messages [][]byte, entries []*ledger.Entry) (all []*groupspb.TransactionalOffsets) {
	for _, message := range messages {
		if offsets := new(groupspb.TransactionalOffsets); proto.Unmarshal(message, offsets) == nil {
			all = append(all, offsets)
		}
	}
	for _, e := range entries {
		if offsets := new(groupspb.TransactionalOffsets); proto.Unmarshal(e.Value, offsets) == nil {
			offsets.Topics[0].Offsets[0].Order = &groupspb.Order{PlainCommits: offsets.PlainCommits, Sent: e.Sent}
			all = append(all, offsets)
		}
	}
	return all
}

// deleteAllButMark deletes the group. An open transaction would bring it back, so a recent mark stays for a while.
func (g group) deleteAllButMark() {
	mark, isMarked := markItems.Get(g.turn, markName)
	left := markRetention - g.markAge()
	g.turn.Delete()
	proto.Reset(g.Group)
	if isMarked && left > 0 {
		markItems.Put(g.turn, markName, mark)
		g.turn.Remind(retentionReminder, left, &groupspb.RetentionOver{})
	}
}
