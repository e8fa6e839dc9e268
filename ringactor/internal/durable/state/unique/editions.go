package unique

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// These are the stages in which a unique index changes to another [Edition]. That no key has claimed a value proves it
// unused only if all keys have computed their values with the same function. So a partition whose leader brings another
// edition closes the index: no key there may get another value. The partition then takes three steps, and after each it
// waits until all partitions of the kind have the same edition and have got as far.
//
//	Closing    The transactions that were prepared under the old edition end.
//	Closed     All old claims are kept, because other partitions may still rely on them.
//	Releasing  Keys give up the values that they no longer have.
//	Released   A key's new value may be the old one of a key elsewhere, which must not look like a duplicate.
//	Claiming   Keys claim their new values.
//	Claimed    A newcomer could still take the value of a key elsewhere.
//
// A rollback of the app is one more change of the edition, and begins at Closing again. A partition asks the others
// only after its own stage is committed. Of two partitions with different editions, the one that closed later therefore
// can't get past Closed.
const (
	Open      = Stage_STAGE_NONE
	Closing   = Stage_STAGE_CLOSING
	Closed    = Stage_STAGE_CLOSED
	Releasing = Stage_STAGE_RELEASING
	Released  = Stage_STAGE_RELEASED
	Claiming  = Stage_STAGE_CLAIMING
	Claimed   = Stage_STAGE_CLAIMED
	Checking  = Stage_STAGE_CHECKING
)

// Edition identifies everything that the claims of a unique index depend on: the version of its function,
// the version of the state, and the hidden kind that stores the values. When the edition changes, all
// claims must be computed again.
type Edition struct {
	Version, StateVersion uint32
	// ValuesID is the id of the hidden kind, or 0 if the node knows of none.
	ValuesID uint64
}

// Fits reports whether the unique values that keys have claimed under this declaration are valid for edition e. Fields
// that the declaration hasn't recorded match any edition.
func (x *Declaration) Fits(e Edition) bool {
	return x.GetVersion() == e.Version && (x.GetStateVersion() == 0 || x.GetStateVersion() == e.StateVersion) && !x.hasLostValues(e)
}

// hasLostValues reports whether the hidden kind that stores the owners of unique values was deleted and created again
// since the values were claimed. A lower id doesn't count, because it comes from a node whose metadata are behind.
func (x *Declaration) hasLostValues(e Edition) bool {
	return x.GetValuesId() != 0 && x.GetValuesId() < e.ValuesID
}

// IsClosed reports whether the partition is changing the unique index to another [Edition], during which no key may get
// another value.
func (x *Declaration) IsClosed() bool { return x.GetStage() != Open && x.GetStage() != Checking }

// isRefilling reports whether a change of the [Edition] is in the stages in which this partition's keys release their
// old unique values and claim their new ones.
func (x *Declaration) isRefilling() bool {
	return Releasing <= x.GetStage() && x.GetStage() <= Claiming
}

// Waits reports whether the change to another [Edition] can't go on until the kind's other partitions have reached this
// stage.
func (x *Declaration) Waits() bool {
	return x.GetStage() == Closed || x.GetStage() == Released || x.GetStage() == Claimed
}

// Waiting returns the unique indexes whose change to another [Edition] waits for the kind's other partitions.
func Waiting(tx *store.Tx) []*Declaration {
	if Declarations.Len(tx) == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Collect(Declared(tx)), func(d *Declaration) bool { return !d.Waits() })
}

// For returns the declaration that must replace x when the leader's program has edition e, or nil if x
// can stay. x may be nil.
func (x *Declaration) For(index string, e Edition) *Declaration {
	next := &Declaration{Index: index, Version: e.Version, StateVersion: e.StateVersion, ValuesId: max(e.ValuesID, x.GetValuesId())}
	switch {
	case x == nil:
	case x.GetRetired() || !x.Fits(e):
		next.Stage, next.Lost = Closing, x.GetLost() || x.hasLostValues(e)
	case x.GetStateVersion() == 0 && e.StateVersion > 1 && x.GetFilled():
		next.Stage, next.Filled = Checking, true
	case x.GetStateVersion() == 0 || x.GetValuesId() != next.GetValuesId():
		next.Stage, next.Filled = x.GetStage(), x.GetFilled()
	default:
		return nil
	}
	return next
}

// Advanced returns a copy of the declaration in the next stage of a change of the [Edition]. After the last stage, or
// if no such change is under way, the copy is open and filled: the index covers all keys.
func (x *Declaration) Advanced() *Declaration {
	next := proto.CloneOf(x)
	if x.IsClosed() && x.GetStage() != Claimed {
		next.Stage++
		next.Lost = x.GetLost() && next.GetStage() < Released
	} else {
		next.Stage, next.Filled = Open, true
	}
	return next
}

// IsReachedBy reports whether another partition has the same [Edition] of the unique index, and has reached at least
// the stage of x.
func (x *Declaration) IsReachedBy(other *protocol.UniqueList) bool {
	return slices.ContainsFunc(other.GetUniques(), func(u *protocol.UniqueView) bool {
		stage := Stage(u.GetStage())
		if stage == Open { // unless it is filled, the index is new there, and has nothing to release
			stage = Claiming
		}
		return u.GetIndex() == x.GetIndex() && u.GetVersion() == x.GetVersion() && u.GetStateVersion() == x.GetStateVersion() &&
			u.GetValuesId() == x.GetValuesId() && (u.GetFilled() || stage >= x.GetStage())
	})
}
