package transactions

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// ReasonResultsLost says that a transaction has taken effect, but a repair has lost the answers of its steps.
const ReasonResultsLost = "results_lost"

// Part is one step of a transaction on the caller's side. Apps know it as ringactor.Step.
type Part interface{ part() *Caller }

// Caller holds the receiver and the message of one step, and the callback for its answer. Types embed it to implement [Part].
type Caller struct {
	kind, key string
	message   proto.Message
	take      func(answer proto.Message) bool
	answer    any // see Expect
}

func (c *Caller) part() *Caller { return c }

// NewCaller returns a transaction's step that sends a message to a key. take is called with the step's answer after the
// commit, and reports whether the answer has the expected type.
func NewCaller(kind, key string, message proto.Message, take func(answer proto.Message) bool) Caller {
	return Caller{kind: kind, key: key, message: message, take: take}
}

// Expect gives a part a description of its answer's type. Expect and [Expected] are functions, because methods would be
// visible to apps.
func Expect(p Part, answer any) { p.part().answer = answer }

// Expected returns what was given to [Expect], or nil.
func Expected(p Part) any { return p.part().answer }

// Build assembles a transaction from parts, with its steps in locking order. Send it to the key of its first step.
func Build(parts []Part) (*Transaction, error) {
	x := &Transaction{}
	for i, p := range parts {
		if p == nil {
			return nil, protocol.Invalid("step %d of the transaction is nil", i+1)
		}
		c := p.part()
		message, err := protocol.Pack(c.message)
		if err != nil || message == nil {
			return nil, protocol.Invalid("the message for key %.100q of kind %q is nil or can't be encoded: %v", c.key, c.kind, err)
		}
		x.Steps = append(x.Steps, &Step{Kind: c.kind, Key: c.key, Message: message, Place: uint32(i)})
	}
	slices.SortStableFunc(x.Steps, compare)
	return x, x.Check()
}

// Bare returns a copy of the transaction whose messages lack the note of which version of the app wrote them, so that
// it is the same in all versions.
func (x *Transaction) Bare() *Transaction {
	bare := &Transaction{Steps: make([]*Step, len(x.GetSteps()))}
	for i, s := range x.GetSteps() {
		bare.Steps[i] = &Step{Kind: s.GetKind(), Key: s.GetKey(), Message: protocol.Bare(s.GetMessage()), Place: s.GetPlace()}
	}
	return bare
}

// Distribute passes each answer in results to the [Part] that it belongs to. parts must be the list that [Build] was given.
func (x *Transaction) Distribute(results *Results, parts []Part) error {
	if results.GetShape() != shapeOf(x.GetSteps()) || len(results.GetAnswers()) != len(parts) {
		return protocol.Invalid("the request id was used for a transaction with other keys: give each transaction an id of its own")
	}
	var fault error
	for i, packed := range results.GetAnswers() {
		c := parts[i].part()
		if packed.GetTypeUrl() == "" {
			fault = &partition.Error{Code: partition.CodeRejected, Reason: ReasonResultsLost, Message: "the transaction has taken effect, but a repair has lost the answers of its steps"}
		} else if answer, err := protocol.Unpack(packed); err != nil || !c.take(answer) {
			fault = fmt.Errorf("%w: the transaction has taken effect, but the answer of %s/%s, a %s, is not of the type that the step expects",
				partition.ErrUnknownOutcome, c.kind, c.key, packed.MessageName())
		}
	}
	return fault
}
