package protocol

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// maxFailureText and maxFailureReason bound the texts of a handler's error, in bytes.
const (
	maxFailureText   = 16 << 10
	maxFailureReason = 1 << 10
)

// TooLarge returns the error of a turn that exceeds a limit.
func TooLarge(format string, args ...any) error {
	return &partition.Error{Code: partition.CodeTooLarge, Message: fmt.Sprintf(format, args...)}
}

// Invalid returns the error of a turn that asks for something that can't be done.
func Invalid(format string, args ...any) error {
	return &partition.Error{Code: partition.CodeInvalid, Message: fmt.Sprintf(format, args...)}
}

// Prefixed returns err with the message what + ": " + its own, and keeps the error's code.
func Prefixed(what string, err error) error {
	if err == nil {
		return nil
	}
	failed := FailedFrom("", err)
	failed.Message = what + ": " + failed.GetMessage()
	return failed.AsError()
}

// FailedFrom converts the error of a key's handler to the failure that the caller gets. The default code is a refusal.
func FailedFrom(key string, err error) *partition.Failed {
	var known *partition.Error
	var refusal *consensus.Refusal
	switch {
	case errors.As(err, &known):
		return NewFailed(cmp.Or(known.Code, partition.CodeRefused), known.Reason, known.Message)
	case errors.As(err, &refusal):
		return NewFailed(partition.CodeRefused, refusal.Reason, refusal.Message)
	}
	return Failedf(partition.CodeRefused, "key %q: %v", key, err)
}

// RefusalReason returns the reason with which the app refused a request, or "" for any other error. It implements
// ringactor.RefusalReason.
func RefusalReason(err error) string {
	if failure, ok := errors.AsType[*partition.Error](err); ok {
		// Other failures have reasons too, but not the app's. An Error without a code reaches the
		// caller as a refusal.
		if failure.Code == partition.CodeRefused || failure.Code == partition.CodeRejected || failure.Code == partition.CodeUnspecified {
			return failure.Reason
		}
		return ""
	}
	if refusal, ok := errors.AsType[*consensus.Refusal](err); ok {
		return refusal.Reason
	}
	return ""
}

// FirstReply returns the reply that an error of a reused request id carries. It returns nil for any other error, and
// if this program can't decode the reply. It implements ringactor.FirstReply.
func FirstReply(err error) proto.Message {
	failure, ok := errors.AsType[*partition.Error](err)
	if !ok || failure.FirstReply == nil {
		return nil
	}
	reply, err := Unpack(failure.FirstReply)
	if err != nil {
		return nil
	}
	return reply
}

// Failedf returns a failure with a formatted message and an empty Reason. See [NewFailed].
func Failedf(code partition.Code, format string, args ...any) *partition.Failed {
	return NewFailed(code, "", fmt.Sprintf(format, args...))
}

// NewFailed returns a failure whose texts are truncated and made valid UTF-8, so that it can always be sent and stored.
func NewFailed(code partition.Code, reason, message string) *partition.Failed {
	return &partition.Failed{Code: code, Reason: Encodable(reason, maxFailureReason), Message: Encodable(message, maxFailureText)}
}

// Encodable truncates text after limit bytes, and replaces invalid UTF-8, for which protobuf would refuse to encode the
// whole message.
func Encodable(text string, limit int) string {
	if len(text) > limit {
		text = text[:limit] + "…"
	}
	return strings.ToValidUTF8(text, "\uFFFD")
}

// StillDeferred returns the start of the error text for a caller who stops waiting for a deferred reply. The key has
// stored the request, so the outcome is unknown.
func StillDeferred(kind, key string) string {
	return kind + "/" + key + " has accepted the request and not answered it yet"
}
