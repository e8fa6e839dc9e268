package turn

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/replies"
)

// Answer is what a handler has given to [Turn.Reply] or [Turn.Reject].
type Answer struct {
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
func (t *Turn) Defer() string {
	switch r := t.request; {
	case t.ended:
		panic(items.ErrEnded)
	case t.deferred != nil:
	case r == nil:
		t.deferred = &replies.OpenRequest{Key: t.key, Id: []byte(t.key + "?"), Nonce: uint64(t.now.UnixNano())} //nolint:gosec // any number will do
	case r.IsStep:
		t.fail("a step of a transaction can't defer its answer")
		return ""
	case r.Caller == nil && !r.Pending.GetCall():
		return ""
	default:
		t.deferred = t.batch.deferrals.newOpenRequest(r)
	}
	return t.deferred.Token()
}

// Reply answers a request that the key has deferred, once this turn is committed. The answer has the
// value that it has now, and nil arrives as *emptypb.Empty. Reply does nothing if the token is empty or
// the request has been answered, so the first answer counts.
func (t *Turn) Reply(token string, answer proto.Message) {
	t.replied = append(t.replied, Answer{Token: token, Message: t.given.now(answer)})
}

// Reject is like [Turn.Reply], with an error. A caller outside gets ErrRejected, which unlike ErrRefused
// says that the first turn has taken effect. A key that has called gets a *[Failure]. Both have the
// reason of an error of ringactor.Refuse.
func (t *Turn) Reject(token string, err error) {
	if err == nil {
		t.fail("Reject needs an error: use Reply to answer")
		return
	}
	t.replied = append(t.replied, Answer{Token: token, Err: err})
}

// Replied returns what the handler has given to [Turn.Reply] and [Turn.Reject] in this turn.
func (t *Turn) Replied() []Answer { return t.replied }
