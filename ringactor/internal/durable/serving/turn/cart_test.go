package turn_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// carts is a partition whose keys expire after an hour. A message is a command, and the state is a text.
type carts struct {
	sums
	seen     map[string][]string // the states that the turns of each command have found
	failures []string            // the reasons of Failures
	declines bool                // the activity fails
	token    string
}

func text(s string) *wrapperspb.StringValue { return wrapperspb.String(s) }

// newCarts returns carts in which the key "k" has the state "full".
func newCarts(t *testing.T) *carts {
	c := &carts{seen: map[string][]string{}}
	charge := settings.Activity{Message: one.ProtoReflect().Type(), Run: func(context.Context, string, proto.Message) (proto.Message, error) {
		if c.declines {
			return nil, errors.New("the bank is down")
		}
		return text("paid"), nil
	}}
	c.sums = newSums(t, turn.Partition{Handler: c.handle, Settings: settings.Settings{
		State: text("").ProtoReflect().Type(), ExpireAfter: time.Hour, Activities: []settings.Activity{charge},
	}})
	c.ask("k", "set full")
	return c
}

func (c *carts) handle(t *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
	if f, ok := m.(*turn.Failure); ok {
		c.failures = append(c.failures, f.Reason)
		return state, nil, nil
	}
	command := m.(*wrapperspb.StringValue).GetValue()
	c.seen[command] = append(c.seen[command], textOf(state))
	verb, rest, _ := strings.Cut(command, " ")
	first, message, _ := strings.Cut(rest, " ")
	huge := text(strings.Repeat("x", 1_100_000*strings.Count(verb, "huge")))
	switch verb {
	case "set":
		next, err := proto.Marshal(text(rest))
		return next, text("done"), err
	case "in":
		wait, _ := time.ParseDuration(first)
		t.After(wait, text(message))
	case "send":
		t.Send(testGroup.Kind, first, text(message))
	case "call":
		t.Call(testGroup.Kind, first, text(message))
	case "transact":
		look := consensus.Pack(text("look"))
		t.Call(testGroup.Kind, "k", &transactions.Transaction{Steps: []*transactions.Step{{Kind: testGroup.Kind, Key: "k", Message: look}, {Kind: first, Key: "k", Message: look, Place: 1}}})
	case "charge":
		t.Run(one)
	case "defer":
		c.token = t.Defer()
	case "reply":
		t.Reply(c.token, text("paid"))
	case "reply-huge":
		t.Reply(c.token, huge)
	case "huge":
		return state, huge, nil
	case "try":
		if c.declines {
			return nil, nil, errors.New("this program has a bug")
		}
	}
	return state, text("done"), nil
}

// ask evaluates a request, and all that follows from it at once.
func (c *carts) ask(key, command string) {
	c.t.Helper()
	if failed := c.Request(testGroup.Kind, key, consensus.Pack(text(command)), nil).GetFailed(); failed != nil {
		c.t.Fatalf("%s: %v", command, failed)
	}
	c.pass(0)
}

func (c *carts) pass(d time.Duration) {
	c.t.Helper()
	fixture.Must(c.t, c.Advance(c.t.Context(), d))
}

func (c *carts) pause(key string, paused bool) {
	serve[*protocol.PauseSet](c.sums, &protocol.SetPause{Key: key, Paused: paused})
}

func (c *carts) stored() string { return textOf(keystates.Get(c.State.Tx(), "k")) }

func (c *carts) expectSeen(command string, states ...string) {
	c.t.Helper()
	if got := c.seen[command]; !slices.Equal(got, states) {
		c.t.Errorf("the turns for %q have found %q, want %q", command, got, states)
	}
}

func importOf(state string, existing protocol.ImportKeys_Existing) *protocol.ImportKeys {
	return &protocol.ImportKeys{Existing: existing, Records: []*protocol.KeyRecord{{Key: "k", State: &protocol.Payload{Json: fmt.Appendf(nil, "%q", state)}}}}
}
