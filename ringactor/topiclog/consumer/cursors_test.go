package consumer

import (
	"context"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/consumer/internal/cursorpb"
)

func TestOnlyTheLatestClaimMovesTheCursor(t *testing.T) {
	k := cursorsOf("billing")
	h := ringactor.NewHarness(t, k)
	commit := func(token string, sequence uint64, cursor string) proto.Message {
		return &cursorpb.Commit{Token: token, Sequence: sequence, Progress: &cursorpb.Progress{Cursor: cursor}}
	}
	for i, step := range []struct {
		message         proto.Message
		err             error
		cursor, revoked string
	}{
		{&cursorpb.Claim{Token: "a"}, nil, "", ""},
		{commit("a", 2, "20"), nil, "20", ""},
		{commit("a", 1, "10"), nil, "20", ""},
		{&cursorpb.Claim{Token: "b"}, nil, "20", "a"},
		{commit("a", 3, "30"), errRevoked, "20", "a"},
		{commit("b", 1, "25"), nil, "25", "a"},
		{&cursorpb.Move{Cursor: "5"}, nil, "5", "b"},
		{commit("b", 2, "40"), errRevoked, "5", "b"},
		{&cursorpb.Claim{Token: "c", Replaces: new("")}, nil, "5", "b"},
		{&cursorpb.Claim{Token: "d", Replaces: new("")}, errRevoked, "5", "b"},
		{commit("c", 1, "6"), nil, "6", "b"},
		{&cursorpb.Claim{Token: "d", Replaces: new("c")}, nil, "6", "c"},
	} {
		_, err := request(t.Context(), h, k, "orders/0", step.message)
		all, _ := readAll(t.Context(), h, k)
		if !errors.Is(err, step.err) || all["orders/0"].GetProgress().GetCursor() != step.cursor || all[subscriptionKey].GetLastRevoked() != step.revoked {
			t.Fatalf("step %d: got %v and the error %v, want %+v", i, all, err, step)
		}
	}
}

// These bytes are never rewritten.
func TestStoredRecordOpens(t *testing.T) {
	const golden = "\x0a\x08\x0a\x01o\x12\x01i\x18\x04\x12\x01a\x1a\x01b\x20\x02\x2a\x0e\x0a\x017\x12\x01e\x18\x09\x20\x01\x28\x01\x30\x03"
	got, want := &cursorpb.Record{}, &cursorpb.Record{
		Subscription: &cursorpb.Subscription{Topic: "o", TopicId: "i", Partitions: 4}, LastRevoked: "a", Token: "b", Sequence: 2,
		Progress: &cursorpb.Progress{Cursor: "7", Error: "e", ErrorMs: 9, Failing: true, Lost: true, Skipped: 3},
	}
	if err := proto.Unmarshal([]byte(golden), got); err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v and the error %v, want %v", got, err, want)
	}
}

func TestNodesRefuseInvalidConsumers(t *testing.T) {
	handle := func(context.Context, ringactor.Node, topiclog.Page) error { return nil }
	for want, k := range map[string]ringactor.Kind{
		"no name": New("", "orders", handle), "1 to 48": New(strings.Repeat("x", 49), "orders", handle), "topic": New("a", "or/ders", handle),
		"no function": New("a", "orders", nil), "0 bytes": New("a", "orders", handle, PageBytes(0)), "timeout": New("a", "orders", handle, Timeout(0)),
		"commits every": New("a", "orders", handle, CommitEvery(-1)), "handover": New("a", "orders", handle, Handover(0)),
	} {
		cfg := ringactor.Config{NodeID: 1, Kinds: []ringactor.Kind{k}}
		cfg.EnsureDefaults()
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestNodesRefuseInvalidQueues(t *testing.T) {
	work := func(context.Context, ringactor.Node, Job) error { return nil }
	with := func(option Option) ringactor.Kind { return Queue("a", "jobs", work, option) }
	for want, k := range map[string]ringactor.Kind{
		"no name": Queue("", "jobs", work), "topic": Queue("a", "jo/bs", work), "no function": Queue("a", "jobs", nil),
		"0 workers": with(Workers(0)), "0 attempts": with(Attempts(0)), "backoff": with(Backoff(-1)), "lock": with(Lock(1)),
		"timeout": with(Timeout(0)), "its own topic": with(DeadLetters("jobs")), "ExactlyOnce": with(ExactlyOnce()),
		"Workers": New("a", "jobs", func(context.Context, ringactor.Node, topiclog.Page) error { return nil }, Workers(2)),
	} {
		cfg := ringactor.Config{NodeID: 1, Kinds: []ringactor.Kind{k}}
		cfg.EnsureDefaults()
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

func TestActivityReachesItsHarness(t *testing.T) {
	var got ringactor.Node
	k, look := ringactor.Define[int]("looker"), ringactor.DefineActivity[int, int]("Look")
	start := ringactor.Handle(k, "Start", func(t *ringactor.Turn, _ *int, in int) (int, error) { look.Run(t, in); return 0, nil })
	h := ringactor.NewHarness(t, k.With(look.Implement(func(ctx context.Context, _ string, _ int) (int, error) { got = ringactor.NodeOf(ctx); return 0, nil })))
	if _, err := start.Request(t.Context(), h, "a", 1); err != nil || got != h || ringactor.NodeOf(t.Context()) != nil {
		t.Errorf("the activity has got the node %v; error %v", got, err)
	}
}
