package router

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// Call is a message with the options of [Request], for actors and simulations, which must not
// block. Send a *Call to the [PID] of a key; the handler receives Message. Local message.
type Call struct {
	Message proto.Message
	// ID is that of [WithRequestID], or empty.
	ID string
	// Timeout is the time within which the answer comes. Default [DefaultTimeout].
	Timeout time.Duration
}

// newCall is newMessage for content that may be a [Call].
func newCall(kind, key string, content any) (*request, *partition.Failed) {
	call, _ := content.(*Call)
	if call == nil {
		return newMessage(kind, key, content)
	}
	if len(call.ID) > maxIDBytes || call.Timeout < 0 {
		return nil, failed(partition.CodeInvalid, "a call to kind %q has an id of %d bytes and a timeout of %v: want at most %d bytes and no negative time",
			kind, len(call.ID), call.Timeout, maxIDBytes)
	}
	q, failure := newMessage(kind, key, call.Message)
	if failure == nil {
		q.id, q.timeout = []byte(call.ID), call.Timeout
	}
	return q, failure
}
