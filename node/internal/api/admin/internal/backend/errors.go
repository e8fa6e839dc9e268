package backend

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// APIError converts an error to one of the API. If it joins several errors, an unknown outcome counts before all others.
func APIError(err error) *client.Error {
	out := firstAPIError(err)
	isUnknown := func(err error) bool {
		return errors.Is(err, partition.ErrUnknownOutcome) || errors.Is(err, client.CodeUnknownOutcome)
	}
	if isUnknown(err) && !isUnknown(out) { // a read that has timed out has the unknown outcome as its Cause
		return &client.Error{Code: client.CodeUnknownOutcome, Message: err.Error()}
	}
	return out
}

func firstAPIError(err error) *client.Error {
	var own *client.Error
	var group *consensus.Error
	var ring *partition.Error
	var refusal *consensus.Refusal
	switch {
	case errors.As(err, &own):
		return own
	case errors.Is(err, partition.ErrOverBudget):
		return &client.Error{Code: client.CodeLimitExceeded, Message: err.Error()}
	case errors.As(err, &group):
		return groupAPIError(group)
	case errors.As(err, &ring):
		return &client.Error{Code: ringCodes[ring.Code], Message: ring.Message, Leader: ring.Leader}
	case errors.As(err, &refusal):
		return &client.Error{Code: reasonCode(refusal.Reason), Message: refusal.Message}
	case errors.Is(err, partition.ErrUnknownOutcome):
		return &client.Error{Code: client.CodeUnknownOutcome, Message: err.Error() + ": read before writing again"}
	case errors.Is(err, consensus.ErrDropped), errors.Is(err, partition.ErrUnavailable):
		return &client.Error{Code: client.CodeUnavailable, Message: err.Error()}
	}
	return &client.Error{Code: client.CodeInternal, Message: err.Error()}
}

var groupCodes = map[consensus.Code]client.Code{
	consensus.CodeNotLeader:      client.CodeNotLeader,
	consensus.CodeDropped:        client.CodeUnavailable,
	consensus.CodeTooLarge:       client.CodeTooLarge,
	consensus.CodeUnknownOutcome: client.CodeUnknownOutcome,
	consensus.CodeShuttingDown:   client.CodeShuttingDown,
	consensus.CodeBusy:           client.CodeBusy,
	consensus.CodeHalted:         client.CodeHalted,
	consensus.CodeInvalid:        client.CodeInvalid,
	consensus.CodeTimeout:        client.CodeTimeout,
	consensus.CodeSessionExpired: client.CodeUnknownOutcome,
}

func groupAPIError(e *consensus.Error) *client.Error {
	out := &client.Error{Code: groupCodes[e.Code], Message: e.Message, Leader: e.Leader.GetNodeId()}
	if e.Code == consensus.CodeRefused {
		out.Code = reasonCode(e.Reason)
	}
	if out.Code == "" {
		out.Code = client.CodeInternal
	}
	return out
}

func reasonCode(reason string) client.Code {
	switch reason {
	case metadata.ReasonInvalid:
		return client.CodeInvalid
	case metadata.ReasonNotFound:
		return client.CodeNotFound
	case metadata.ReasonAlreadyExists:
		return client.CodeAlreadyExists
	case metadata.ReasonRevisionMismatch:
		return client.CodeRevisionMismatch
	case metadata.ReasonLimit:
		return client.CodeLimitExceeded
	}
	return client.CodeRefused
}

var ringCodes = map[partition.Code]client.Code{
	partition.CodeUnspecified:    client.CodeInternal,
	partition.CodeNoLeader:       client.CodeNotLeader,
	partition.CodeInvalid:        client.CodeInvalid,
	partition.CodeAlreadyExists:  client.CodeAlreadyExists,
	partition.CodeNotFound:       client.CodeNotFound,
	partition.CodeNotEnoughNodes: client.CodeNotEnoughNodes,
	partition.CodeUnknownOutcome: client.CodeUnknownOutcome,
	partition.CodeBusy:           client.CodeBusy,
	partition.CodeUnavailable:    client.CodeUnavailable,
	partition.CodeRefused:        client.CodeRefused,
	partition.CodeTooLarge:       client.CodeTooLarge,
	partition.CodeRejected:       client.CodeRejected,
	partition.CodePanicked:       client.CodePanicked,

	partition.CodeRequestIDReused: client.CodeRequestIDReused,
}

// GroupError adds the group's name to an error. A group that did not answer is reported as unavailable, because nothing was changed.
func GroupError(group string, err error) error {
	if err == nil {
		return nil
	}
	out := APIError(err)
	switch {
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		out.Code = client.CodeTimeout
	case out.Code == client.CodeInternal || out.Code == client.CodeUnknownOutcome:
		out.Code = client.CodeUnavailable
	}
	out.Message = fmt.Sprintf("group %s: %s", group, out.Message)
	return out
}

// GroupChangeError is [GroupError] for a request that changes something. Without a clear answer, its outcome is unknown.
func GroupChangeError(group string, err error) error {
	if err == nil {
		return nil
	}
	code := APIError(err).Code
	wasNotSent := errors.Is(err, actors.ErrDeadLetter) && !errors.Is(err, actors.ErrLost)
	out := APIError(GroupError(group, err))
	if out.Code == client.CodeUnavailable && (code == client.CodeUnknownOutcome || code == client.CodeInternal && !wasNotSent) {
		out.Code = client.CodeUnknownOutcome
	}
	return out
}
