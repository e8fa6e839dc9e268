package kafkagroups

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// CheckedKinds is Kinds with a handler that fails the test if the cache or an index has made a difference. Its client
// then gets UNKNOWN_SERVER_ERROR, so that a world stops at that point.
func CheckedKinds(test testing.TB) []ringactor.Kind {
	cache := new(stateCache)
	fail := func(format string, args ...any) ([]byte, proto.Message, error) {
		test.Errorf(format, args...)
		return nil, answerWith(-1), nil
	}
	handler := func(t *ringactor.Turn, stored []byte, message proto.Message) ([]byte, proto.Message, error) {
		original := proto.Clone(message)
		next, answer, err := cache.handle(t, stored, message)
		if err != nil {
			return nil, nil, err
		}
		cached, _ := cache.take(t.Key(), next) // a turn has just encoded it
		if !proto.Equal(cached.decoded, decode(next)) {
			return fail("after a turn for %v, the cache has the state %v", message, cached.decoded)
		}
		cache.put(cached)
		switch message.(type) {
		case *groupspb.Heartbeat, *groupspb.ConsumerHeartbeat: // they are safe to repeat if they have changed nothing
			if cached.index == nil {
				break
			}
			plain := group{Group: decode(stored), turn: t}
			want, _ := plain.dispatch(original)
			if !proto.Equal(answer, want) || !proto.Equal(plain.Group, cached.decoded) {
				return fail("a calm turn answers %v with %v, want %v and %v", message, answer, want, plain.Group)
			}
		}
		return next, answer, nil
	}
	return append([]ringactor.Kind{groupsKindWith(handler)}, Kinds()[1:]...)
}

func decode(stored []byte) *groupspb.Group {
	g := &groupspb.Group{}
	if err := proto.Unmarshal(stored, g); err != nil {
		panic(err)
	}
	return g
}

var HasUserData = hasUserData

// WithLedger makes the client ask a test's ledger.
func (c *Client) WithLedger(l ledger.Client) *Client {
	c.ledger = func(*actor.ActorSystem) ledger.Client { return l }
	return c
}
