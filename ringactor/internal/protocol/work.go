package protocol

import (
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// ReasonSuperseded says that a [Report] from an attempt of an activity has failed for good: the activity has ended, or
// a later attempt has replaced that one.
const ReasonSuperseded = "superseded"

// Superseded is the answer to a Report from an attempt that is no longer current.
var Superseded = &partition.Failed{Code: partition.CodeUnavailable, Reason: ReasonSuperseded, Message: "the activity has ended, or another attempt has replaced this one"}

// The runtime addresses these messages to keys instead of partitions, so that they still reach the right partition
// after a split.
const (
	awaitReplyURL = "type.googleapis.com/rivven.effects.v1.AwaitReply"
	reportURL     = "type.googleapis.com/rivven.effects.v1.Report"
	deferredURL   = "type.googleapis.com/rivven.effects.v1.Deferred"
)

// IsAwaitReply reports whether a message is an [AwaitReply], which asks a key for a deferred reply.
func IsAwaitReply(m *anypb.Any) bool { return m.GetTypeUrl() == awaitReplyURL }

// IsReport reports whether a message is a [Report], which an attempt of an activity sends to the activity's key.
func IsReport(m *anypb.Any) bool { return m.GetTypeUrl() == reportURL }

// TokenIn returns the token that identifies a deferred reply if answer is a [Deferred], and otherwise "".
func TokenIn(answer *anypb.Any) string {
	if answer.GetTypeUrl() != deferredURL {
		return ""
	}
	var d Deferred
	_ = d.UnmarshalVT(answer.GetValue()) // can't fail, because a leader has encoded the answer
	return d.GetToken()
}

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Report) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps a late answer out of protoactor's log.
func (*Deferred) IgnoreDeadLetterLogging() {}
