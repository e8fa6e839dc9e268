package turn

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
)

// Answer is documented as durable.TurnReply.
type Answer struct {
	Token   string
	Message proto.Message
	Err     error
}

// Defer implements durable.Turn.Defer.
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
		t.deferred = t.invoker.deferrals.newOpenRequest(r)
	}
	return t.deferred.Token()
}

// Reply implements durable.Turn.Reply.
func (t *Turn) Reply(token string, answer proto.Message) {
	t.replied = append(t.replied, Answer{Token: token, Message: t.given.now(answer)})
}

// Reject implements durable.Turn.Reject.
func (t *Turn) Reject(token string, err error) {
	if err == nil {
		t.fail("Reject needs an error: use Reply to answer")
		return
	}
	t.replied = append(t.replied, Answer{Token: token, Err: err})
}

// Replied implements durable.Turn.Replied.
func (t *Turn) Replied() []Answer { return t.replied }
