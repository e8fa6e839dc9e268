package kafkagroups

import (
	"cmp"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafkagroups/groupspb"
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

const (
	// markRenewal is the age at which a further transaction renews the mark. Renewing it each time would cost a write.
	markRenewal = time.Hour
	// markRetention is how long a mark lasts at least after its renewal. That leaves an hour for delivering the last parcel.
	markRetention = markRenewal + ledger.MaxTimeout + time.Hour
)

func (g group) isMarked() bool { return markItems.Len(g.turn) > 0 }

// markAge returns the time since the mark was renewed, which is very long for a group without one.
func (g group) markAge() time.Duration {
	mark, _ := markItems.Get(g.turn, markName)
	return g.turn.Time().Sub(time.UnixMilli(mark.GetRenewedMs()))
}

func (g group) renewMark() { markItems.Put(g.turn, markName, &groupspb.Mark{RenewedMs: g.now()}) }

// checkTransaction decides whether a transaction may commit offsets, and marks the group if so. Unlike a plain commit, it
// passes while the members wait for their assignments, and a producer that names no member may commit at any time.
func (g group) checkTransaction(c *groupspb.CheckCommit) Code {
	if code := g.checkProducersMember(c); code != 0 {
		return code
	}
	switch {
	case !g.exists() && !c.MayCreate:
		return NoSuchGroup
	case !g.hasRoomFor(c.Topics):
		return TooManyOffsets
	case g.exists() && g.isMarked() && g.markAge() < markRenewal:
		return 0
	}
	g.Format = format
	g.Owner = cmp.Or(g.Owner, c.Owner)
	g.renewMark()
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

// deliver stores the offsets of committed transactions. It checks nothing, because their records are visible already.
// The ledger's limit on a group's parcels keeps it within the limits of a turn (see maxDelivered).
func (g group) deliver(d *ledger.Delivery) {
	if !g.isMarked() {
		g.renewMark()
	}
	var topics []*groupspb.TopicOffsets
	var owner string
	for _, offsets := range decodeOffsets(d.Messages) {
		topics, owner = append(topics, offsets.Topics...), cmp.Or(owner, offsets.Owner)
	}
	g.storeOffsets(topics, owner)
}

// decodeOffsets reads the messages of a parcel. Only [Client.CommitInTransaction] writes those, so none is malformed.
func decodeOffsets(messages [][]byte) (all []*groupspb.TransactionalOffsets) {
	for _, message := range messages {
		if offsets := new(groupspb.TransactionalOffsets); proto.Unmarshal(message, offsets) == nil {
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
