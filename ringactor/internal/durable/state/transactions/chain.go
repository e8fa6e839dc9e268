package transactions

import (
	"cmp"
	"encoding/hex"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Limits of one transaction. They ensure that its changes in one partition fit into one log entry.
const (
	MaxKeys = 16
	// MaxMessages and MaxAnswers limit the total bytes of the messages and of the answers of a transaction's steps.
	MaxMessages = 512 << 10
	MaxAnswers  = 512 << 10
	// MaxIntent limits the bytes that one step of a transaction changes, and MaxIntents the bytes that
	// all steps change together.
	MaxIntent  = 1 << 20
	MaxIntents = 3 << 19
)

// The phases of a hop, the message that travels between the keys of a transaction.
const (
	Prepare = Hop_PHASE_PREPARE
	Ask     = Hop_PHASE_ASK
	Commit  = Hop_PHASE_COMMIT
	Abort   = Hop_PHASE_ABORT
	Unknown = Hop_PHASE_UNKNOWN
)

const (
	transactionURL = "type.googleapis.com/rivven.transactions.v1.Transaction"
	resultsURL     = "type.googleapis.com/rivven.transactions.v1.Results"
	hopURL         = "type.googleapis.com/rivven.transactions.v1.Hop"
)

// Is reports whether a message is a Transaction.
func Is(m *anypb.Any) bool { return m.GetTypeUrl() == transactionURL }

// IsHop reports whether a message is a Hop.
func IsHop(m *anypb.Any) bool { return m.GetTypeUrl() == hopURL }

// compare defines the order in which a transaction locks its keys. All versions must agree on it. A split goes by the
// low bits of a key's hash. Comparing those first keeps the keys of a partition together, so that they share a log
// entry, however often the kind has split.
func compare(a, b *Step) int {
	reversed := func(s *Step) uint64 { return bits.Reverse64(keymap.Hash(s.GetKey())) }
	return cmp.Or(strings.Compare(a.GetKind(), b.GetKind()), cmp.Compare(reversed(a), reversed(b)), strings.Compare(a.GetKey(), b.GetKey()))
}

// Check returns an error if the transaction is malformed or exceeds a limit.
func (x *Transaction) Check() error {
	steps, size := x.GetSteps(), 0
	if len(steps) == 0 {
		return protocol.Invalid("the transaction has no steps")
	}
	if len(steps) > MaxKeys {
		return protocol.TooLarge("the transaction has %d keys, allowed are %d", len(steps), MaxKeys)
	}
	for i, s := range steps {
		switch key := s.GetKey(); {
		case s.GetKind() == "" || s.GetKind() == unique.Kind || len(s.GetKind()) > maxKindName:
			return protocol.Invalid("a transaction can't have keys of kind %.100q", s.GetKind())
		case key == "" || len(key) > protocol.MaxKey || !utf8.ValidString(key):
			return protocol.Invalid("the transaction has the key %.100q of kind %q: want 1 to %d bytes of UTF-8", key, s.GetKind(), protocol.MaxKey)
		case i > 0 && compare(steps[i-1], s) == 0:
			return protocol.Invalid("the transaction names key %.100q of kind %q twice: give it one message that does both", key, s.GetKind())
		case i > 0 && compare(steps[i-1], s) > 0 || s.GetMessage() == nil || int(s.GetPlace()) >= len(steps):
			return protocol.Invalid("the transaction is malformed")
		}
		size += protocol.BareSize(s.GetMessage())
	}
	if size > MaxMessages {
		return protocol.TooLarge("the messages of the transaction have %d bytes together, allowed are %d", size, MaxMessages)
	}
	return nil
}

const maxKindName = 64

// shapeOf hashes the keys that the caller has named in a transaction, and the order in which it named them.
func shapeOf(steps []*Step) uint64 {
	var all table.Key
	for _, s := range named(steps) {
		all = all.Text(s.GetKind()).Text(s.GetKey()).Uint(uint64(s.GetPlace()))
	}
	return xxhash.Sum64(all)
}

// HashOfInputs hashes the keys of an encoded Transaction with the values of their messages. It is stored, and is 0 if the
// transaction is malformed. The packages of types don't count, because they may be renamed.
func HashOfInputs(encoded []byte) uint64 {
	var t Transaction
	if t.UnmarshalVT(encoded) != nil {
		return 0
	}
	all := table.Key(nil).Uint(shapeOf(t.GetSteps()))
	for _, s := range t.GetSteps() {
		all = all.Text(string(s.GetMessage().MessageName().Name())).Uint(xxhash.Sum64(s.GetMessage().GetValue()))
	}
	return xxhash.Sum64(all)
}

// named returns the steps that the caller has named, without the steps that were added for unique values.
func named(steps []*Step) []*Step {
	if i := slices.IndexFunc(steps, (*Step).IsClaim); i >= 0 {
		return steps[:i]
	}
	return steps
}

// IsClaim reports whether the step claims or releases a unique value.
func (x *Step) IsClaim() bool { return IsOfClaims(x.GetKind()) }

// IsOfClaims reports whether a kind is the hidden one of unique values, whose keys never begin a transaction.
func IsOfClaims(kind string) bool { return kind == unique.Kind }

// NewID returns the id of a transaction that begins at a Unix time.
func NewID(timeMs int64, random uint64) []byte { return table.Key(nil).Int(timeMs).Uint(random) }

// Name returns the transaction's id in hexadecimal, as operators see it.
func (x *Hop) Name() string { return hex.EncodeToString(x.GetId()) }

// Valid reports whether the hop is well-formed, and its current step is for the given kind and key.
func (x *Hop) Valid(kind, key string) bool {
	return x.IsUnderWay() && len(x.GetId()) > 0 && x.Step().GetKind() == kind && x.Step().GetKey() == key && x.GetPhase() >= Prepare && x.GetPhase() <= Unknown
}

// IsUnderWay reports whether the hop points at one of the transaction's steps, and hasn't moved past the first or the last.
func (x *Hop) IsUnderWay() bool { return x.GetAt() >= 0 && int(x.GetAt()) < len(x.GetSteps()) }

// Step returns the step of the transaction whose key handles the hop next. [Hop.IsUnderWay] must be true.
func (x *Hop) Step() *Step { return x.Steps[x.GetAt()] }

// Prepared advances a hop in the phase Prepare to the next step, once the current step's key has run its turn. After
// the last key that the caller has named, the unique values that have been collected so far become further steps. So
// they are locked last.
func (x *Hop) Prepared() {
	x.Step().Message = nil
	x.At++
	if x.IsUnderWay() {
		return
	}
	for _, c := range x.GetClaims() {
		x.Steps = append(x.Steps, &Step{Kind: unique.Kind, Key: c.GetAddress(), Message: consensus.Pack(c)})
	}
	slices.SortFunc(x.Steps[x.GetAt():], compare)
	x.Claims = nil
}

// Abort makes the hop carry the decision to abort the transaction, and drops the steps' messages. final says that a
// retry would fail in the same way.
func (x *Hop) Abort(why *partition.Failed, final bool) {
	x.Phase, x.Failed, x.Final, x.Claims = Abort, why, final, nil
	for _, s := range x.GetSteps() {
		s.Message = nil
	}
}

// ForLock returns the part of a prepare hop that a step's lock stores: the transaction's id and its chain of keys,
// without messages or answers.
func (x *Hop) ForLock(at int32) *Hop {
	kept := &Hop{Id: x.GetId(), At: at}
	for _, s := range x.GetSteps() {
		kept.Steps = append(kept.Steps, &Step{Kind: s.GetKind(), Key: s.GetKey(), Place: s.GetPlace()})
	}
	return kept
}

// Answer returns the reply to the caller of a committed transaction. sort selects the first step's answer, the last
// step's, or the [Results] of all steps that the caller has named.
func (x *Hop) Answer(sort Origin_Answer) *anypb.Any {
	switch sort {
	case Origin_ANSWER_FIRST, Origin_ANSWER_NONE:
		return x.Steps[0].GetAnswer()
	case Origin_ANSWER_LAST:
		return x.Steps[len(x.Steps)-1].GetAnswer()
	case Origin_ANSWER_RESULTS:
	}
	steps := named(x.GetSteps())
	results := &Results{Shape: shapeOf(steps), Answers: make([]*anypb.Any, len(steps))}
	for _, s := range steps {
		results.Answers[s.GetPlace()] = s.GetAnswer()
		results.Keys = append(results.Keys, hashOfKey(s.GetKind(), s.GetKey()))
	}
	for i, answer := range results.Answers {
		results.Answers[i] = cmp.Or(answer, &anypb.Any{})
	}
	return consensus.Pack(results)
}

// hashOfKey is a stored format.
func hashOfKey(kind, key string) uint64 { return xxhash.Sum64(table.Key(nil).Text(kind).Text(key)) }

// HasAnswerOf reports whether a message is the Results of a transaction that names a key. It returns inDoubt for the
// answers of several keys from below feature level 7.
func HasAnswerOf(m *anypb.Any, kind, key string, inDoubt bool) bool {
	var results Results
	if m.GetTypeUrl() != resultsURL || results.UnmarshalVT(m.GetValue()) != nil {
		return false
	}
	return slices.Contains(results.GetKeys(), hashOfKey(kind, key)) || inDoubt && len(results.GetKeys()) == 0 && len(results.GetAnswers()) > 1
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Results) IgnoreDeadLetterLogging() {}
