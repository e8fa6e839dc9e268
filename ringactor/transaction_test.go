package ringactor_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

type member struct {
	Cents int
	Email string
}

type memberChange struct {
	Cents int
	Email *string
	Do    string
}

// club has two kinds of members, so that a transaction over both takes the way of messages.
type club struct {
	*ringactor.Harness
	t       *testing.T
	kinds   [2]*ringactor.Typed[member]
	change  [2]*ringactor.Method[member, memberChange, member]
	byEmail *ringactor.UniqueIndex
	effects []string // of activities and reminders
	failure *ringactor.Failure
}

func newClub(t *testing.T, options ...ringactor.KindOption) *club {
	t.Helper()
	c := &club{t: t}
	note := ringactor.DefineActivity[string, struct{}]("NoteOfClub")
	var kinds []ringactor.Kind
	for i, name := range []string{"member", "patron"} {
		kind := ringactor.Define[member](name, options...)
		notes, noted := ringactor.DefineItems[string, int](kind, "notes"), ringactor.DefineEvent[string](kind, "Noted")
		c.change[i] = ringactor.Handle(kind, "Change", func(t *ringactor.Turn, m *member, in memberChange) (member, error) {
			switch in.Do {
			case "everything":
				notes.Put(t, "x", 1)
				noted.Publish(t, "x")
				note.Run(t, "activity "+t.Key())
				t.After(time.Second, c.change[i].Message(memberChange{Cents: 100}))
				c.change[1-i].Send(t, "witness", memberChange{Cents: 1})
			case "count":
				return member{Cents: notes.Len(t)}, nil
			case "defer":
				t.Defer()
			case "panic":
				panic("no")
			case "delete":
				t.Delete()
			case "call", "remind":
				return *m, c.later(t, i, in)
			case "large":
				notes.Put(t, "x", 1)
				m.Email = strings.Repeat("x", 900<<10)
				return member{}, nil
			}
			m.Cents += in.Cents
			if m.Email = *cmp.Or(in.Email, &m.Email); m.Cents < 0 {
				return *m, ringactor.Refuse("overdraft", "not enough")
			}
			return *m, nil
		})
		ringactor.OnResult(kind, note, func(*ringactor.Turn, *member, struct{}, *ringactor.Failure) error { return nil })
		kind.Otherwise(func(_ *ringactor.Turn, _ *member, m proto.Message) (proto.Message, error) {
			c.failure, _ = m.(*ringactor.Failure)
			return nil, nil
		})
		c.kinds[i] = kind
		kinds = append(kinds, kind.With(note.Implement(func(_ context.Context, _, text string) (struct{}, error) {
			c.effects = append(c.effects, text)
			return struct{}{}, nil
		})))
	}
	c.byEmail = ringactor.Unique(c.kinds[0], "email", func(m *member) string { return m.Email })
	c.Harness = ringactor.NewHarness(t, kinds...)
	return c
}

func (c *club) later(t *ringactor.Turn, kind int, in memberChange) error {
	if in.Do == "call" {
		c.change[0].Call(t, "called", memberChange{Email: in.Email})
	} else {
		t.After(time.Minute, c.change[kind].Message(memberChange{Email: in.Email}))
	}
	return nil
}

func (c *club) on(kind int, key string, cents int, do string) *ringactor.StepOf[member] {
	return c.change[kind].On(key, memberChange{Cents: cents, Do: do})
}

func (c *club) transact(steps ...ringactor.Step) error {
	return ringactor.Transact(c.t.Context(), c.Harness, steps...)
}

func (c *club) ask(kind int, key string, in memberChange) member {
	c.t.Helper()
	m, err := c.change[kind].Request(c.t.Context(), c.Harness, key, in)
	if err != nil {
		c.t.Fatal(err)
	}
	return m
}

func (c *club) rename(key, email string, options ...ringactor.RequestOption) error {
	_, err := c.change[0].Request(c.t.Context(), c.Harness, key, memberChange{Cents: 1, Email: &email}, options...)
	return err
}

func (c *club) wantOwner(email, want string) {
	c.t.Helper()
	if got, err := c.byEmail.Lookup(c.t.Context(), c.Harness, email); got != want || err != nil {
		c.t.Errorf("%s belongs to %q, %v; want %q", email, got, err, want)
	}
}

func TestOneRefusalUndoesAllOfATransaction(t *testing.T) {
	for other := range 2 { // within a partition, and across kinds
		c := newClub(t)
		err := c.transact(c.on(0, "ann", 5, "everything"), c.on(other, "bob", 5, "everything"), c.on(other, "cy", -1, ""))
		c.Advance(time.Minute)
		if ringactor.RefusalReason(err) != "overdraft" || !strings.Contains(err.Error(), "/cy: not enough") {
			t.Fatalf("got %v", err)
		}
		for _, kind := range c.kinds {
			for state := range kind.Scan(t.Context(), c.Harness) {
				t.Errorf("a refused transaction has left %+v", state)
			}
			for event := range ringactor.WatchKind(t.Context(), c.Harness, kind.Kind) {
				t.Errorf("a refused transaction has published %+v", event)
			}
		}
		if items := c.ask(0, "ann", memberChange{Do: "count"}).Cents; items+len(c.effects) > 0 {
			t.Errorf("a refused transaction has left %d items and the effects %v", items, c.effects)
		}

		ann, bob := c.on(0, "ann", 5, "everything"), c.on(other, "bob", 7, "everything")
		if err := c.transact(bob, ann); err != nil || ann.Result().Cents != 5 || bob.Result().Cents != 7 {
			t.Fatalf("got %+v and %+v, %v", ann.Result(), bob.Result(), err)
		}
		c.Advance(time.Minute)
		got := []int{c.ask(0, "ann", memberChange{}).Cents, c.ask(other, "bob", memberChange{}).Cents, c.ask(other, "bob", memberChange{Do: "count"}).Cents,
			c.ask(0, "witness", memberChange{}).Cents + c.ask(1, "witness", memberChange{}).Cents, len(c.effects)}
		if want := []int{105, 107, 1, 2, 2}; !slices.Equal(got, want) {
			t.Errorf("the balances, the items, the messages and the activities are %v, want %v", got, want)
		}
	}
}

func TestATransactionWithAnIDTakesEffectOnce(t *testing.T) {
	for other := range 2 {
		c := newClub(t)
		transfer := func(to string) (int, error) {
			deposit := c.on(other, to, 3, "")
			err := ringactor.TransactWithID(t.Context(), c.Harness, "t-1", deposit, c.on(0, "ann", -3, ""), c.on(1, "zoe", -3, ""))
			return deposit.Result().Cents, err
		}
		c.ask(0, "ann", memberChange{Cents: 9})
		if _, err := transfer("bob"); !errors.Is(err, ringactor.ErrRefused) {
			t.Fatalf("got %v", err)
		}
		c.ask(1, "zoe", memberChange{Cents: 9})
		for range 2 { // the refusal has not used the id up
			if cents, err := transfer("bob"); cents != 3 || err != nil {
				t.Errorf("got %d, %v", cents, err)
			}
		}
		if _, err := transfer("cy"); other == 1 && !errors.Is(err, ringactor.ErrInvalid) {
			t.Errorf("the same id with other keys: %v", err)
		}
	}
}

func TestTransactionsThatCannotRunChangeNothing(t *testing.T) {
	c := newClub(t)
	first := c.on(0, "ann", 1, "")
	var many []ringactor.Step
	for i := range 17 {
		many = append(many, c.on(0, fmt.Sprint(i), 1, ""))
	}
	missing := ringactor.On[*emptypb.Empty](ringactor.Kind{Name: "nowhere"}, "x", &emptypb.Empty{})
	for _, test := range []struct {
		steps []ringactor.Step
		want  error
		text  string
	}{
		{nil, ringactor.ErrInvalid, "no steps"},
		{[]ringactor.Step{first, nil}, ringactor.ErrInvalid, "step 2"},
		{[]ringactor.Step{first, c.on(0, "ann", 2, "")}, ringactor.ErrInvalid, `"ann" of kind "member" twice`},
		{[]ringactor.Step{first, c.on(1, "", 2, "")}, ringactor.ErrInvalid, "1 to 1024 bytes"},
		{many, ringactor.ErrTooLarge, "17 keys, allowed are 16"},
		{[]ringactor.Step{first, c.on(1, "bob", 1, strings.Repeat("x", 512<<10))}, ringactor.ErrTooLarge, "messages of the transaction"},
		{[]ringactor.Step{first, c.on(1, "bob", 1, "large"), c.on(1, "cy", 1, "large")}, ringactor.ErrTooLarge, "all its keys together"},
		{[]ringactor.Step{first, c.on(1, "bob", 1, "defer")}, ringactor.ErrInvalid, "can't defer"},
		{[]ringactor.Step{first, c.on(1, "bob", 1, "panic")}, ringactor.ErrPanicked, "patron/bob"},
		{[]ringactor.Step{first, missing}, ringactor.ErrNotFound, `"nowhere"`},
	} {
		if err := c.transact(test.steps...); !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.text) {
			t.Errorf("got %v, want %v with %q", err, test.want, test.text)
		}
	}
	for _, kind := range c.kinds {
		for state := range kind.Scan(t.Context(), c.Harness) {
			t.Errorf("%s has changed", state.Key)
		}
	}
	if err := c.transact(many[:16]...); err != nil {
		t.Errorf("16 keys: %v", err)
	}
}

func TestAUniqueValueHasOneOwner(t *testing.T) {
	c := newClub(t)
	if err := cmp.Or(c.rename("ann", "a"), c.rename("bob", "b"), c.rename("ann", "a")); err != nil {
		t.Fatal(err)
	}
	id := ringactor.WithRequestID("r-1")
	if err := c.rename("bob", "a", id); !c.byEmail.Violated(err) || !errors.Is(err, ringactor.ErrRefused) || !strings.Contains(err.Error(), `"email"`) {
		t.Errorf("a value that is taken: %v", err)
	}
	if bob := c.ask(0, "bob", memberChange{}); bob != (member{1, "b"}) {
		t.Errorf("after a violation the state is %+v", bob)
	}
	set := func(key, email string) ringactor.Step { return c.change[0].On(key, memberChange{Email: &email}) }
	if err := c.transact(set("cy", "c"), set("di", "c")); !c.byEmail.Violated(err) {
		t.Errorf("one value for two keys: %v", err)
	}
	if err := c.transact(set("ann", "b"), set("bob", "a")); err != nil {
		t.Errorf("a swap: %v", err)
	}
	c.wantOwner("a", "bob")
	c.wantOwner("b", "ann")
	c.wantOwner("c", "")
	if err := c.rename("bob", "a", id); err != nil {
		t.Errorf("the id of the violation: %v", err)
	}
	c.ask(0, "ann", memberChange{Do: "delete"})
	c.wantOwner("b", "")
	if err := c.rename("ann", strings.Repeat("x", 257)); !errors.Is(err, ringactor.ErrInvalid) || !strings.Contains(err.Error(), `"email"`) {
		t.Errorf("a long value: %v", err)
	}
}

func TestAViolationRefusesAMessageAndDelaysAReminder(t *testing.T) {
	c := newClub(t, ringactor.ExpireAfter(time.Hour))
	c.ask(0, "ann", memberChange{Email: new("a")})
	c.ask(1, "caller", memberChange{Email: new("a"), Do: "call"})
	if c.failure == nil || c.failure.Reason != "duplicate_email" {
		t.Errorf("the caller has got %+v", c.failure)
	}
	c.Advance(30 * time.Minute)
	c.ask(0, "bob", memberChange{Cents: 1})
	c.ask(0, "bob", memberChange{Email: new("a"), Do: "remind"})
	c.Advance(20 * time.Minute)
	c.wantOwner("a", "ann")
	if stuck := c.Stuck(); len(stuck) != 1 {
		t.Errorf("want the reminder to be stuck: %v", stuck)
	}
	c.Advance(20 * time.Minute) // ann expires
	c.wantOwner("a", "bob")
	c.Advance(2 * time.Hour)
	c.wantOwner("a", "")
}
