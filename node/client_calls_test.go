package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// askAndAnswer publishes a question, and answers it with the next text that its key gets.
func askAndAnswer(turn *ringactor.Turn, token *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
	switch text := message.(*wrapperspb.StringValue).GetValue(); text {
	case "question":
		token.Value = turn.Defer()
		turn.Publish(message)
	case "no":
		turn.Reject(token.GetValue(), ringactor.Refuse("declined", "not today"))
	default:
		turn.Reply(token.GetValue(), message)
	}
	return message, nil
}

func TestClientCallsAKeyAndFollowsItsEvents(t *testing.T) {
	t.Parallel()
	kind := ringactor.Durable("desk", askAndAnswer, ringactor.Replicas(1),
		ringactor.Expose[*wrapperspb.StringValue, *wrapperspb.StringValue](), ringactor.ExposeEvent[*wrapperspb.StringValue]())
	f := newFleet(t, 1)
	n, err := f.tryStart(f.config(0), node.WithKinds(kind))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	say := func(text, id string) (json.RawMessage, error) {
		return c.Call(ctx, client.Call{Kind: "desk", Key: "a/..", Message: "StringValue", Body: json.RawMessage(`"` + text + `"`), RequestID: id, Wait: time.Hour})
	}

	cursor := ""
	for _, text := range []string{"yes", "no"} {
		outcome := make(chan string, 1)
		go func() {
			reply, err := say("question", "asks for "+text)
			if failure, ok := errors.AsType[*client.Error](err); ok {
				reply = []byte(string(failure.Code) + " " + failure.Reason)
			}
			outcome <- string(reply)
		}()
		for e, err := range c.KindEvents(ctx, "desk", client.KindEventOptions{Key: "a/..", After: cursor}) {
			if err != nil || e.Key != "a/.." || e.Type != "google.protobuf.StringValue" || string(e.Message) != `"question"` || e.Cursor == cursor {
				t.Fatalf("%+v, %v", e, err)
			}
			cursor = e.Cursor
			break
		}
		if _, err := say(text, text); err != nil {
			t.Fatal(err)
		}
		if got, _ := await.Next(t, outcome); got != map[string]string{"yes": `"yes"`, "no": "rejected declined"}[text] {
			t.Errorf("after %s the caller gets %s", text, got)
		}
	}
	if reply, err := say("question", "asks for yes"); err != nil || string(reply) != `"yes"` {
		t.Errorf("a repeated call gets %s, %v", reply, err)
	}
}
