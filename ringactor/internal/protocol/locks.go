package protocol

import "google.golang.org/protobuf/types/known/anypb"

// The reasons of failures that had no effect, and after which the runtime itself tries again.
const (
	// ReasonLocked says that a transaction has locked the key.
	ReasonLocked = "locked"
	// ReasonClaims says that an operator's change affects a unique value. It must be sent to the key as a [ForKey],
	// which can become a transaction.
	ReasonClaims = "unique_value"
)

const (
	forKeyURL  = "type.googleapis.com/rivven.effects.v1.ForKey"
	abortedURL = "type.googleapis.com/rivven.effects.v1.Aborted"
)

// IsForKey reports whether a message is a [ForKey]: an operator's change that is sent to a key like a request.
func IsForKey(m *anypb.Any) bool { return m.GetTypeUrl() == forKeyURL }

// IsAborted reports whether an answer is an [Aborted], which says that the request's transaction had no effect.
func IsAborted(m *anypb.Any) bool { return m.GetTypeUrl() == abortedURL }

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Aborted) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*LockList) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*ConflictList) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*UniqueList) IgnoreDeadLetterLogging() {}
