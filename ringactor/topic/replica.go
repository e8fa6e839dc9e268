package topic

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
)

// Key names the data of one partition. Store the data under all three fields, because a topic that is
// deleted and created again has the same name and a new id.
type Key struct {
	Topic     string
	TopicID   string // 32 hexadecimal digits
	Partition uint32
}

// String returns the topic and the partition, such as "orders/3".
func (k Key) String() string { return fmt.Sprintf("%s/%d", k.Topic, k.Partition) }

// PID returns the partition's replica actor on the node with the given address.
func (k Key) PID(address string) *actor.PID {
	return actor.NewPID(address, fmt.Sprintf("replica/%s/%s/%d", k.Topic, k.TopicID, k.Partition))
}

// Host is the node on which replicas run. One process can contain several nodes, as in tests and with "dev".
type Host struct {
	Node uint64
	// DataDir is the node's data directory. Your data can be in a folder of its own there, or on another disk.
	DataDir string
}

// ID identifies one copy of a partition's data, and is never 0. Store it so that it is lost whenever the data
// is. Data that has lost synced records, or was restored from a copy, needs a new ID.
type ID uint64

// Peer identifies a replica. Followers put theirs into their messages to the leader, so that a node with
// a new disk isn't credited with what its old one stored.
type Peer struct {
	Node uint64
	ID   ID
}

// Position is the end of a log. The zero value stands for an empty log.
type Position struct {
	// Epoch is the leader epoch in which the last record was written.
	Epoch uint64
	// Offset follows the last record. You choose the unit, such as events or bytes.
	Offset uint64
}

// ErrStale means that a report is out of date and has changed nothing: this replica doesn't lead, or the
// follower isn't an open replica of the partition as far as this node knows.
var ErrStale = errors.New("the report is stale")

// Replica connects an actor to the cluster. Call its methods only while the actor handles a message. They
// don't block, and what the cluster decides takes effect only between two messages.
//
// The runtime implements Replica, and may add methods. A fake should embed the interface.
type Replica interface {
	// Key names the partition.
	Key() Key
	// Host describes this node.
	Host() Host
	// Self identifies this replica. Its ID is 0 until Opened is called.
	Self() Peer
	// Peers lists the other replicas whose ids are known, whether they are in sync or not.
	Peers() []Peer
	// PID returns the partition's actor on a node, or nil if the node is unknown. Messages to it are
	// protobuf messages, and arrive at most once.
	PID(node uint64) *actor.PID
	// Settings returns the topic's [Settings], or nil if it has none. The call is cheap. Don't change the map; the
	// runtime doesn't either, so you may keep it. It is current from the first [Lead] or [Follow] on. Read it again with
	// each of those, and with [Changed].
	Settings() map[string]string

	// Opened answers [Open]. The id and the log up to end must be synced.
	Opened(id ID, end Position)
	// Resigned answers [Resign]. From then on this replica doesn't lead.
	Resigned()
	// Dropped answers [Drop], and stops the actor.
	Dropped()
	// Fail stops the actor, just as a panic does. Another replica takes over if this one leads, and a new
	// actor opens the data after a pause.
	Fail(err error)

	// Required lists the replicas, including this one, that must have synced a write before the leader
	// acknowledges it or lets anybody read it. Don't change the list. If ok is false nothing may be
	// acknowledged, because this replica doesn't lead or fewer than the topic's minimum are in sync.
	//
	// A follower that opens its data again leaves the list, because its log may have become shorter. Forget
	// what a follower has said when it leaves, or when CaughtUp returns an error.
	Required() (replicas []Peer, ok bool)
	// CaughtUp proposes a follower for the in-sync set, and requires it from now on. The follower's truncated
	// and synced log must reach both the high watermark and the start of this leader's epoch. Errors: [ErrStale].
	CaughtUp(follower Peer) error
	// Lagging proposes to go on without a follower. It stays required until the cluster agrees, which it
	// doesn't while that would leave fewer than the minimum. CaughtUp takes it back. Errors: [ErrStale].
	Lagging(follower Peer) error
	// CatchingUp tells operators which offset a follower outside the in-sync set has reached, and which
	// it must reach. A move whose replicas report no progress is shown as stuck.
	CatchingUp(follower Peer, offset, goal uint64)
}

// Open tells a new actor to open or create its data, and then to call [Replica.Opened]. Until the
// next message of this package, the replica neither leads nor follows.
type Open struct {
	// NewID is the id to store if the data has none.
	NewID ID
}

// Lead makes the replica the leader. It begins by appending a record of the new epoch to its log, which may
// be empty and needn't take up an offset. Followers copy that record like any other.
//
// Each Lead has a higher epoch than any earlier Lead of the partition. Store all 64 bits of it, because a restore
// takes the next epoch from the clock.
//
// Lead, [Follow], [Wait] and [Drop] each end the previous role at once. The outcome of writes that are still
// waiting for their acknowledgement is then unknown.
type Lead struct{ Epoch uint64 }

// Follow tells the replica to copy the log of a leader, and to ignore all earlier ones. The leader may learn
// of its role a moment later, so keep asking it.
type Follow struct {
	Leader Peer
	Epoch  uint64
}

// Wait tells the replica that the partition has no leader. Its log must stay as it is.
type Wait struct{}

// Changed tells a leader or a follower that its role is the same, but that [Replica.Required], [Replica.Peers] or
// [Replica.Settings] may be different. A leader may now be able to acknowledge more writes.
type Changed struct {
	// Isolated tells a leader that its node hears nothing from the metadata, and can't reach a required replica
	// either. Another replica has probably taken over, so send clients elsewhere instead of letting them wait. A later
	// message takes this back, or ends the role.
	Isolated bool
}

// Resign tells the leader that another one is about to take over. It should refuse new writes, finish the open
// ones, and call [Replica.Resigned]. After two seconds it is replaced anyway.
type Resign struct{}

// Drop tells the actor to delete its data, beginning with the id, and then to call [Replica.Dropped]. It can
// come in place of [Open], and comes again after a crash.
type Drop struct{}
