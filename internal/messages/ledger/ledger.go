// Package ledger is the vocabulary of the transactions of logs.
//
// A transaction's records are appended as usual, and carry its number. One durable key, the ledger, hands out the numbers and
// knows their fates, and readers ask it. So a commit is one write, and logs have no markers.
// ringactor/topiclog/DESIGN.md explains the rules.
package ledger

import (
	"context"
	"fmt"
	"time"
)

// KindName names the ledger's durable kind. It is a stored format.
const KindName = "rivven-transactions"

// ReservedPrefix begins the ids of the runtime's own producers, such as consumers.
const ReservedPrefix = "rivven-consumer-"

// The limits.
const (
	// MaxIDBytes is the size of a producer's id, which must be UTF-8.
	MaxIDBytes = 512
	// MaxIDs is the number of ids that the ledger remembers, and MaxOpen the number of open transactions.
	// Smaller users have a reserve beyond MaxOpen.
	MaxIDs, MaxOpen = 1_000_000, 10_000
	// MaxTopics and MaxReceivers limit one transaction.
	MaxTopics, MaxReceivers = 1000, 32
	// MaxMessageBytes limits all entries of one transaction, and MaxReceiverBytes all parcels for one receiver.
	MaxMessageBytes, MaxReceiverBytes = 512 << 10, 768 << 10
	// MinEntryBytes is the least that an entry counts, so a receiver has at most 3,600. A delivery must never fail, but its
	// turn reads each offset that it replaces, with up to 4 KiB of metadata, and may read only 16 MiB.
	MinEntryBytes = MaxReceiverBytes / 3600
	// StatusItems is how many transactions and topics with losses the status looks at.
	StatusItems = 100
	// MaxPositionBytes is the size of a position.
	MaxPositionBytes = 256
	// MaxTimeout is the longest that a transaction may hold readers back.
	MaxTimeout = time.Hour
	// IdleLimit is how long the ledger remembers an id that isn't used, unless it has a position.
	IdleLimit = 7 * 24 * time.Hour
)

// The fates. An open transaction ends in one of the others. An operator decides on a lost one, and a restore or a repair of
// the ledger can lose any that was decided after the state to which it returns.
const (
	Open      = Fate_FATE_OPEN
	Committed = Fate_FATE_COMMITTED
	Aborted   = Fate_FATE_ABORTED
	Lost      = Fate_FATE_LOST
)

// Run is a stretch of a log, from one offset up to another, whose records all belong to one transaction.
type Run struct {
	From, To, Number uint64
	Fate             Fate
}

// IsUndecided reports whether readers must wait before the run.
func (r Run) IsUndecided() bool { return r.Fate == Open || r.Fate == Lost }

// Compare returns -1, 0 or +1 as the run lies before an offset, contains it, or lies after it.
func (r Run) Compare(offset uint64) int {
	switch {
	case r.To <= offset:
		return -1
	case r.From > offset:
		return +1
	}
	return 0
}

// The refusals. As an error, each is the ledger's definite answer, and means that the request has had no effect.
const (
	// Fenced means that another producer has taken the id, or that the ledger has gone back in time since the Init.
	Fenced = Refusal_REFUSAL_FENCED
	// Expired means that a timeout or an operator has aborted the transaction. The producer can go on after an Init with its
	// identity, or after an End that aborts and bumps.
	Expired = Refusal_REFUSAL_EXPIRED
	// UnknownProducer means that the id doesn't exist, or has another producer id.
	UnknownProducer = Refusal_REFUSAL_UNKNOWN_PRODUCER
	// WrongState means that there is no such open transaction, that it lacks a topic or a receiver, or that it has ended the other way.
	WrongState = Refusal_REFUSAL_WRONG_STATE
	// Doomed refuses a commit after a Join with Doom. The transaction stays open until it is aborted.
	Doomed = Refusal_REFUSAL_DOOMED

	TooManyIDs   = Refusal_REFUSAL_TOO_MANY_IDS
	TooManyOpen  = Refusal_REFUSAL_TOO_MANY_OPEN
	TooLarge     = Refusal_REFUSAL_TOO_LARGE
	ReceiverFull = Refusal_REFUSAL_RECEIVER_FULL
	Invalid      = Refusal_REFUSAL_INVALID
	NothingLost  = Refusal_REFUSAL_NOTHING_LOST
)

func (x Refusal) Error() string {
	switch x {
	case Fenced:
		return "the producer is fenced: another one has taken its transactional id, or the ledger was restored or repaired"
	case Expired:
		return "the transaction was aborted by its timeout or by an operator"
	case UnknownProducer:
		return "the ledger doesn't know the transactional id or its producer"
	case WrongState:
		return "the transactional id has no such open transaction"
	case Doomed:
		return "the transaction can only be aborted, because its offsets were refused"
	case TooManyIDs:
		return fmt.Sprintf("the cluster has %d transactional ids, which is the limit, and all are in use", MaxIDs)
	case TooManyOpen:
		return fmt.Sprintf("the cluster has its limit of %d open transactions, and the reserve is "+
			"for users with fewer: try again later", MaxOpen)
	case TooLarge:
		return fmt.Sprintf("a transaction may have %d topics, %d groups and %d KiB of offsets", MaxTopics, MaxReceivers, MaxMessageBytes>>10)
	case ReceiverFull:
		return fmt.Sprintf("transactions already hold %d KiB of offsets for the group, which is the limit: try again later", MaxReceiverBytes>>10)
	case Invalid:
		return fmt.Sprintf("a transactional id has 1 to %d bytes of UTF-8, and a timeout is at most %v", MaxIDBytes, MaxTimeout)
	case NothingLost:
		return "the topic has no lost records that wait for a decision"
	}
	return fmt.Sprintf("the ledger has refused with the code %d", int32(x))
}

// Client is a node's way to the ledger. Its methods block, and repeat a request through a failover until ctx ends, but for at
// most 30 seconds. Errors are a [Refusal], or match those of package partition. Every request can be repeated.
//
// Init, Join and End never act on a later transaction than the one that the producer had when it sent them (see [WithWait]). If
// they can't be sure of that, they fail with an error after which the producer may ask again.
//
// Init, Join, End and Parcels create the ledger. The other methods are for operators, and answer as an empty ledger would
// while Exists reports false.
type Client interface {
	// Exists reports whether this node's copy of the metadata has the ledger. That copy may lag.
	Exists() bool
	Init(context.Context, *Init) (*Initialized, error)
	// Join writes only if it changes something. Its result holds for one request of a producer, and must not be kept for
	// the next, because only the ledger knows whether the producer has been fenced since.
	Join(context.Context, *Join) (number uint64, _ error)
	// End fails with partition.ErrUnknownOutcome if a lost attempt may have ended the transaction before a later one was refused.
	End(context.Context, *End) (*Identity, error)
	// Parcels is only for a receiver that is known to take part in transactions, so that others never depend on the ledger.
	Parcels(context.Context, *Receiver) ([]*Parcel, error)

	List(context.Context, *List) (*Listing, error)
	Abort(context.Context, *Abort) (*Producer, error)
	Status(context.Context) (*Status, error)
	ListLosses(context.Context, *ListLosses) (*Losses, error)
	Decide(context.Context, *Decide) (*Losses, error)
}

type waitKey struct{}

// WithWait is for a request that had to wait before it came to the [Client]. waited returns the time since it has reached the node.
func WithWait(ctx context.Context, waited func() time.Duration) context.Context {
	return context.WithValue(ctx, waitKey{}, waited)
}

// Waited returns that time, or 0.
func Waited(ctx context.Context) time.Duration {
	if waited, ok := ctx.Value(waitKey{}).(func() time.Duration); ok {
		return waited()
	}
	return 0
}
