// Package errcode turns errors into Kafka's codes and messages.
package errcode

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// maxMessageBytes limits the text of an error in an answer.
const maxMessageBytes = 400

// A refusal is one of Kafka's codes with a text of ours.
type refusal struct {
	code *kerr.Error
	text string
}

func (r *refusal) Error() string { return r.text }
func (r *refusal) Unwrap() error { return r.code }

// Refuse returns an error that has Kafka's code for [Of] and errors.Is, and our own text for [Message].
func Refuse(code *kerr.Error, format string, args ...any) error {
	return &refusal{code, fmt.Sprintf(format, args...)}
}

// codes maps our errors to Kafka's. The first match counts, so an unknown outcome never looks like a refusal.
var codes = []struct {
	ours   error
	theirs *kerr.Error
}{
	{partition.ErrUnknownOutcome, kerr.RequestTimedOut},
	// After OUT_OF_ORDER_SEQUENCE_NUMBER, librdkafka repeats even a batch with an unknown outcome under a new epoch.
	// UNKNOWN_PRODUCER_ID can end it, and stalls Java's client. produce/stranded.go decides when the retries end.
	{topiclog.ErrOutOfSequence, kerr.NotEnoughReplicas},
	{topiclog.ErrUnknownWriter, kerr.NotEnoughReplicas},
	{partition.ErrAlreadyExists, kerr.TopicAlreadyExists},
	{partition.ErrNotFound, kerr.UnknownTopicOrPartition},
	{partition.ErrNotEnoughNodes, kerr.InvalidReplicationFactor},
	{partition.ErrTooLarge, kerr.MessageTooLarge},
	{partition.ErrInvalid, kerr.InvalidRequest},
}

// Of returns Kafka's code for an error, or 0 for nil. An error that may go away by itself, such as overload or a missing leader,
// gets the code retriable, because each request has its own codes after which clients try again. retriable may be nil only
// if the error is known to have a code.
func Of(err error, retriable *kerr.Error) int16 {
	if err == nil {
		return 0
	}
	if theirs, ok := errors.AsType[*kerr.Error](err); ok {
		return theirs.Code
	}
	for _, c := range codes {
		if errors.Is(err, c.ours) {
			return c.theirs.Code
		}
	}
	return retriable.Code
}

// Message returns the text of an error for an answer, or nil.
func Message(err error) *string {
	if err == nil {
		return nil
	}
	return new(fmt.Sprintf("%.*s", maxMessageBytes, err.Error()))
}

// ErrRedirected sends a client away from a node that drains. It has no effect.
var ErrRedirected = Refuse(kerr.NotLeaderForPartition, "this node is about to stop")
