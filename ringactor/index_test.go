package ringactor_test

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

func keysFound[S any](t *testing.T, found iter.Seq2[ringactor.Found[S], error]) string {
	t.Helper()
	var keys []string
	for f, err := range found {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, f.Key)
	}
	return strings.Join(keys, " ")
}

func TestQueriesSelectEqualValuesAndRanges(t *testing.T) {
	h := someTickets()
	day := func(d int) time.Time { return time.Date(2026, time.March, d, 0, 0, 0, 0, time.UTC) }
	ann := ringactor.Equal("ann")
	for i, c := range []struct {
		want    string
		options []ringactor.QueryOption
	}{
		{"t-1 t-4 t-5 t-2", nil},
		{"t-4", []ringactor.QueryOption{ann, ringactor.Equal(day(4))}},
		{"t-4 t-5", []ringactor.QueryOption{ringactor.AtLeast(day(4)), ann}},
		{"t-5", []ringactor.QueryOption{ann, ringactor.Above(day(4))}},
		{"t-4", []ringactor.QueryOption{ann, ringactor.Above(day(1)), ringactor.AtMost(day(4))}},
		{"t-1", []ringactor.QueryOption{ann, ringactor.Below(day(4))}},
		{"t-5 t-2", []ringactor.QueryOption{ringactor.Above("ann", day(4))}},
		{"t-2", []ringactor.QueryOption{ringactor.StartsWith("b")}},
		{"", []ringactor.QueryOption{ringactor.Equal("an")}},
		{"", []ringactor.QueryOption{ann, ringactor.Above(day(5)), ringactor.Below(day(1))}},
	} {
		keys := strings.Fields(c.want)
		count, err := openByCustomer.Count(t.Context(), h, c.options...)
		if got := keysFound(t, openByCustomer.Find(t.Context(), h, c.options...)); got != c.want || count != len(keys) || err != nil {
			t.Errorf("query %d finds %q and counts %d (%v), want %q", i, got, count, err, c.want)
		}
		slices.Reverse(keys)
		if got := keysFound(t, openByCustomer.Find(t.Context(), h, append(c.options, ringactor.Descending())...)); got != strings.Join(keys, " ") {
			t.Errorf("query %d finds %q downwards, want %q", i, got, keys)
		}
	}
}

func TestBadQueriesAreInvalid(t *testing.T) {
	ctx, h, ann := t.Context(), someTickets(), ringactor.Equal("ann")
	page, err := openByCustomer.Page(ctx, h, 1, ann)
	if err != nil || page.Next != page.Found[0].Cursor() {
		t.Fatal(page, err)
	}
	cursor := ringactor.AfterCursor(page.Next)
	if got := keysFound(t, openByCustomer.Find(ctx, h, ann, cursor)); got != "t-4 t-5" {
		t.Errorf("after the cursor come %q", got)
	}
	for want, options := range map[string][]ringactor.QueryOption{
		"of another query":        {ringactor.Equal("bob"), cursor},
		"cursor is of another":    {ann, ringactor.Descending(), cursor},
		"same index":              {cursor},
		"no cursor":               {ann, ringactor.AfterCursor("t-1")},
		"is no cursor":            {ann, ringactor.AfterCursor(page.Next + strings.Repeat("A", 1<<20))},
		"[]string can't be":       {ringactor.Equal([]string{"ann"})},
		"has no value":            {ringactor.Equal()},
		"different types":         {ringactor.Above(1), ringactor.Below("z")},
		"bytes, allowed are 2048": {ringactor.Equal(strings.Repeat("x", 3000))},
	} {
		if _, err := openByCustomer.Page(ctx, h, 1, options...); !errors.Is(err, ringactor.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	_, otherIndex := byTag.Page(ctx, h, 1, ann, cursor)
	_, tooLarge := byTag.Page(ctx, h, 1001)
	_, empty := byTag.Page(ctx, h, 0)
	for _, err := range []error{otherIndex, tooLarge, empty} {
		if !errors.Is(err, ringactor.ErrInvalid) {
			t.Errorf("got %v, want ErrInvalid", err)
		}
	}
}

// words is a protobuf kind whose states are the words of their last message.
func words() ringactor.Kind {
	return ringactor.Durable("words", func(t *ringactor.Turn, state *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
		before := wrapperspb.String(state.GetValue())
		if m, ok := message.(*wrapperspb.StringValue); ok {
			state.Value = m.GetValue()
			t.Publish(m)
		}
		return before, nil
	})
}

func eachWord(state *wrapperspb.StringValue) (all []ringactor.Tuple) {
	for word := range strings.FieldsSeq(state.GetValue()) {
		switch word {
		case "panic":
			panic("oh")
		case "list":
			all = append(all, ringactor.Values([]int{1}))
		}
		all = append(all, ringactor.Values(word))
	}
	return all
}

func TestATurnFailsWithTheFunctionOfItsIndex(t *testing.T) {
	kind := words()
	byWord := ringactor.IndexEach(kind, "word", eachWord)
	h := ringactor.NewHarness(t, kind)
	put := func(text string) error {
		_, err := ringactor.Request[proto.Message](t.Context(), h, kind, "k", wrapperspb.String(text))
		return err
	}
	numbered := func(n int, word string) (text string) {
		for i := range n {
			text += fmt.Sprint(word, i, " ")
		}
		return text
	}
	if err := errors.Join(put(numbered(256, "w")), put("b a b")); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]error{
		"panic": ringactor.ErrPanicked, "list": ringactor.ErrInvalid, numbered(257, "w"): ringactor.ErrTooLarge,
		strings.Repeat("x", 2046): ringactor.ErrTooLarge, numbered(9, strings.Repeat("x", 2000)): ringactor.ErrTooLarge,
	} {
		if err := put(text); !errors.Is(err, want) || !strings.Contains(err.Error(), `index "word"`) {
			t.Errorf("%.20q: got %v, want %v with the name of the index", text, err, want)
		}
	}
	page, err := byWord.Page(t.Context(), h, 10)
	if err != nil || len(page.Found) != 2 || page.Found[1].State.GetValue() != "b a b" || page.Next != "" {
		t.Errorf("the index has %v: %v", page, err)
	}
	if err := put(""); err != nil || keysFound(t, byWord.Find(t.Context(), h)) != "" {
		t.Errorf("a key without a state is still found: %v", err)
	}
}

func TestFindReadsManyAndLargeStates(t *testing.T) {
	kind := words()
	byLength := ringactor.Index(kind, "length", func(s *wrapperspb.StringValue) ringactor.Tuple { return ringactor.Values(len(s.GetValue())) })
	h := ringactor.NewHarness(t, kind.With(ringactor.EventRetention(time.Second, 1)))
	var want []string
	for i := range 420 {
		size := 1 + i
		if i >= 400 {
			size += 1_000_000
		}
		want = append(want, fmt.Sprint(i))
		if _, err := ringactor.Request[proto.Message](t.Context(), h, kind, want[i], wrapperspb.String(strings.Repeat("x", size))); err != nil {
			t.Fatal(err)
		}
	}
	if got := keysFound(t, byLength.Find(t.Context(), h)); got != strings.Join(want, " ") {
		t.Errorf("found %s", got)
	}
	if page, err := byLength.Page(t.Context(), h, 1000); err != nil || page.Next == "" || len(page.Found) < 416 || len(page.Found) == 420 {
		t.Errorf("the page has %d entries, want it to end after 16 MiB: %v", len(page.Found), err)
	}
}

func TestAKindWithAWrongIndexIsRefused(t *testing.T) {
	none := func(*wrapperspb.StringValue) ringactor.Tuple { return nil }
	for want, declare := range map[string]func(ringactor.Kind){
		"no name for an index":      func(k ringactor.Kind) { ringactor.Index(k, "by word", none) },
		"not the state of the kind": func(k ringactor.Kind) { ringactor.Index(k, "x", func(*Ticket) ringactor.Tuple { return nil }) },
		"needs a function":          func(k ringactor.Kind) { ringactor.Index[wrapperspb.StringValue](k, "x", nil) },
		"version of at least 1":     func(k ringactor.Kind) { ringactor.Index(k, "x", none, ringactor.IndexVersion(0)) },
		"two indexes": func(k ringactor.Kind) {
			ringactor.Index(k, "x", none)
			ringactor.Index(k, "x", none, ringactor.IndexVersion(2))
		},
		"17 indexes": func(k ringactor.Kind) {
			for i := range 17 {
				ringactor.Index(k, fmt.Sprint(i), none)
			}
		},
	} {
		kind := words()
		declare(kind)
		cfg := ringactor.Config{NodeID: 1, Kinds: []ringactor.Kind{kind}}
		cfg.EnsureDefaults()
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestOnlyAChangeKeepsAKeyFromExpiring(t *testing.T) {
	type session struct{ Name string }
	kind := ringactor.Define[session]("session", ringactor.ExpireAfter(time.Hour))
	notes, ticks := ringactor.DefineItems[string, int](kind, "notes"), 0
	tick := ringactor.Handle(kind, "Tick", func(*ringactor.Turn, *session, struct{}) (struct{}, error) {
		ticks++
		return struct{}{}, nil
	})
	do := ringactor.Handle(kind, "Do", func(t *ringactor.Turn, s *session, what string) (string, error) {
		switch what {
		case "name":
			s.Name += "x"
		case "note":
			notes.Put(t, fmt.Sprint(notes.Len(t)), 1)
		case "tick":
			t.Every("tick", 25*time.Minute, tick.Message(struct{}{}))
		}
		return fmt.Sprint(s.Name, notes.Len(t)), nil
	})
	h := ringactor.NewHarness(t, kind.Kind)
	for i, step := range []struct {
		after      time.Duration
		what, want string
	}{
		{0, "note", "1"}, {time.Hour, "read", "0"}, // a key with items alone
		{0, "name", "x0"}, {59 * time.Minute, "note", "x1"}, {59 * time.Minute, "name", "xx1"},
		{0, "tick", "xx1"}, {time.Hour - time.Millisecond, "read", "xx1"}, {time.Millisecond, "read", "0"}, {time.Hour, "read", "0"},
	} {
		h.Advance(step.after)
		if got, err := do.Request(t.Context(), h, "k", step.what); err != nil || got != step.want {
			t.Fatalf("step %d: got %q and %v, want %q", i, got, err, step.want)
		}
	}
	if ticks != 2 {
		t.Errorf("the reminder came %d times, want it to end with its key after 2", ticks)
	}
}
