package durable

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
)

// TurnReply is what a handler has given to [Turn.Reply] or [Turn.Reject].
type TurnReply struct {
	Token   string
	Message proto.Message
	// Err is nil after Reply.
	Err error
}

// Defer puts off the answer to this turn's request or call, and returns a token. Keep that in the state,
// and give it to [Turn.Reply] or [Turn.Reject] in a later turn of the same key. The turn takes effect as
// usual, but the answer that the handler returns is discarded, and the caller goes on waiting.
//
// The token is empty if the turn has no caller, because it handles a reminder or a message from
// [Turn.Send]. A key can have 1,024 deferred requests. A further one fails with ErrBusy. A step of a
// transaction can't defer its answer.
func (t *Turn) Defer() string { return t.inner().Defer() }

// Reply answers a request that the key has deferred, once this turn is committed. The answer has the
// value that it has now, and nil arrives as *emptypb.Empty. Reply does nothing if the token is empty or
// the request has been answered, so the first answer counts.
func (t *Turn) Reply(token string, answer proto.Message) { t.inner().Reply(token, answer) }

// Reject is like [Turn.Reply], with an error. A caller outside gets ErrRejected, which unlike ErrRefused
// says that the first turn has taken effect. A key that has called gets a *[Failure]. Both have the
// reason of an error of ringactor.Refuse.
func (t *Turn) Reject(token string, err error) { t.inner().Reject(token, err) }

// Replied returns what the handler has given to [Turn.Reply] and [Turn.Reject] in this turn.
func (t *Turn) Replied() []TurnReply {
	return convertAll(t.inner().Replied(), func(v turn.Answer) TurnReply { return TurnReply(v) })
}
