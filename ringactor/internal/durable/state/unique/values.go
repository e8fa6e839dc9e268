package unique

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// Kind is the name of the hidden kind, which has one key for each unique value. It is a stored format.
const Kind = "rivven-unique"

// Address identifies a unique value in the cluster. It includes the id of the owner's kind, so a kind that is created
// again finds no value taken.
type Address struct {
	Kind   string
	KindID uint64
	Index  string
	Value  string
}

// String returns the value's key in the hidden kind. It is a stored format. If Value is empty, the result is the prefix
// of all keys of the index.
func (a Address) String() string { return a.OfKind() + a.Index + "/" + a.Value }

// OfKind returns the prefix that [Address.String] gives all unique values of the kind a.Kind.
func (a Address) OfKind() string { return a.Kind + "/" + strconv.FormatUint(a.KindID, 10) + "/" }

// ParseAddress is the inverse of [Address.String].
func ParseAddress(key string) (Address, bool) {
	parts := strings.SplitN(key, "/", 4)
	if len(parts) < 4 {
		return Address{}, false
	}
	id, err := strconv.ParseUint(parts[1], 10, 64)
	a := Address{parts[0], id, parts[2], parts[3]}
	return a, err == nil && a.String() == key
}

// Reason returns the reason of the refusal when a value of an index is taken. Programs compare it.
func Reason(index string) string { return "duplicate_" + index }

// violation returns the refusal for a value that is already taken. It names neither the owner nor the value, because
// the caller may have no right to know them.
func violation(address string) error {
	a, _ := ParseAddress(address)
	return &consensus.Refusal{Reason: Reason(a.Index), Message: fmt.Sprintf("another key of kind %q has the same value in the unique index %q", a.Kind, a.Index)}
}

// Merge adds the changes in more to all, a transaction's changes of unique values, and combines changes of the same
// value into one. That lets two keys swap their values.
func Merge(all, more []*Change) ([]*Change, error) {
	for _, c := range more {
		i := slices.IndexFunc(all, func(other *Change) bool { return other.GetAddress() == c.GetAddress() })
		switch {
		case i < 0:
			all = append(all, c)
		case c.GetTo() == "":
			all[i].From = append(all[i].From, c.GetFrom()...)
		case all[i].GetTo() == "":
			all[i].To = c.GetTo()
		default:
			return nil, violation(c.GetAddress())
		}
	}
	if len(all) > MaxChanges {
		return nil, protocol.TooLarge("the transaction claims or releases more than %d unique values", MaxChanges)
	}
	return all, nil
}

// OwnerIn returns the key that owns a unique value, given the value's state in the hidden kind.
func OwnerIn(state []byte) string { return records.Decode(state, &Owner{}).GetKey() }

// Handle is the handler of the hidden kind. It looks up, releases or assigns the owner of one unique value.
func Handle(state []byte, message proto.Message) (next []byte, answer proto.Message, _ error) {
	before := &Owner{}
	if err := before.UnmarshalVT(state); err != nil {
		return nil, nil, fmt.Errorf("the owner of a unique value can't be decoded: %w", err)
	}
	c, isChange := message.(*Change)
	if _, isLookup := message.(*Lookup); isLookup || c.GetDryRun() {
		return state, before, nil
	}
	if !isChange {
		return nil, nil, protocol.Invalid("kind %q belongs to the runtime", Kind)
	}
	owner := before.GetKey()
	if slices.Contains(c.GetFrom(), owner) {
		owner = ""
	}
	switch to := c.GetTo(); {
	case owner == "":
		owner = to
	case to != "" && to != owner:
		return nil, nil, violation(c.GetAddress())
	}
	return records.Encode(&Owner{Key: owner}), before, nil
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Owner) IgnoreDeadLetterLogging() {}
