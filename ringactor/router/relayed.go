package router

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// Encode is for ringactor.Via, and apps don't need it. It checks a request as [Request] does, and returns its
// message and its id.
func Encode(kind, key string, msg proto.Message, opts ...Option) (message *anypb.Any, id []byte, _ error) {
	q, failure := newRequest(kind, key, msg, opts)
	if failure != nil {
		return nil, nil, failure.AsError()
	}
	return q.content, q.id, nil
}

// WithFirstAttemptID is for the requests of ringactor.Via, and apps don't need it. It is [WithRequestID], except that a
// turn which changes nothing needs no write. That is safe only while no other attempt with the id is on its way,
// because such an attempt could still take effect after this one was answered.
func WithFirstAttemptID(id string) Option {
	return func(q *request) { q.id, q.idOnlyForChanges = []byte(id), true }
}
