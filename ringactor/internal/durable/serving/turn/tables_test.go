package turn_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/items"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// newPlainBatch returns a batch of turns that are functions, in a cluster with a feature level.
func newPlainBatch(s replica.State, level uint32) *itemBatch {
	b := newItemBatch(s)
	b.SetLevel(level)
	return b
}

// noting returns a turn that stores a note for its key.
func noting(in *store.Table[*fixture.Note], text string) func(*turn.Turn) {
	return func(t *turn.Turn) { in.Put(turn.TxOf(t), &fixture.Note{Key: t.Key(), State: []byte(text)}) }
}

// applied returns the state after the batch, as a replica has it.
func (b *itemBatch) applied(t *testing.T) *replica.State {
	t.Helper()
	fixture.Must(t, replica.Check(b.Entry))
	s, err := b.Base().Apply(0, b.Entry)
	fixture.Must(t, err)
	return &s
}

func TestTurnsOfABatchSeeThePlainRecordsOfEachOther(t *testing.T) {
	b, seen := newPlainBatch(replica.State{}, featurelevel.Floor), ""
	b.turn("a", noting(fixture.Notes, "x"))
	b.turn("b", noting(fixture.Notes, "y"))
	b.turn("a", func(t *turn.Turn) {
		fixture.Notes.Delete(turn.TxOf(t), "a")
		appending(1, 1)(t) // items share the transaction
	})
	b.turn("c", func(t *turn.Turn) { seen = fixture.NotesIn(turn.TxOf(t), fixture.Notes) })
	if s := b.applied(t); seen != "b=y" || fixture.Indexed(s.Tx()) != "y:b" || items.Table.Len(s.Tx()) != 1 {
		t.Errorf("the last turn sees %q, and the entry is %v", seen, b.Entry)
	}
}

func TestAFailedTurnLeavesNoPlainRecord(t *testing.T) {
	for name, c := range map[string]struct {
		then  func(*turn.Turn)
		state []byte
		err   error
		want  partition.Code
	}{
		"an error":           {then: func(*turn.Turn) {}, err: errors.New("no"), want: partition.CodeRefused},
		"a panic":            {then: func(*turn.Turn) { panic("oh") }, want: partition.CodePanicked},
		"a large state":      {then: func(*turn.Turn) {}, state: make([]byte, protocol.MaxState+1), want: partition.CodeTooLarge},
		"an invalid message": {then: func(t *turn.Turn) { t.Send("", "", one) }, want: partition.CodeInvalid},
	} {
		b := newPlainBatch(replica.State{}, featurelevel.Floor)
		b.turn("a", noting(fixture.Notes, "x"))
		b.Partition().Handler = func(t *turn.Turn, _ []byte, _ proto.Message) ([]byte, proto.Message, error) {
			fixture.Notes.Delete(turn.TxOf(t), "a")
			noting(fixture.Notes, "y")(t)
			c.then(t)
			return c.state, nil, c.err
		}
		failed := b.turn("b", nil)
		for _, tx := range []*store.Tx{b.Tx(), b.applied(t).Tx()} {
			if failed.GetCode() != c.want || fixture.NotesIn(tx, fixture.Notes) != "a=x" || fixture.Indexed(tx) != "x:a" {
				t.Errorf("%s: got %v, and the notes are %q", name, failed, fixture.NotesIn(tx, fixture.Notes))
			}
		}
	}
}

func TestAPlainTableNeedsItsFeatureLevel(t *testing.T) {
	for level, want := range map[uint32][2]partition.Code{
		featurelevel.Floor:  {0, partition.CodeUnavailable},
		featurelevel.Latest: {0, 0},
	} {
		b := newPlainBatch(replica.State{}, level)
		for i, in := range []*store.Table[*fixture.Note]{fixture.Notes, fixture.Staying} {
			failed := b.turn("a", noting(in, "x"))
			if stored := in.Len(b.applied(t).Tx()) > 0; failed.GetCode() != want[i] || stored != (failed == nil) {
				t.Errorf("table %d at level %d: got %v and the entry %v", in.Kind(), level, failed, b.Entry)
			}
		}
		failed := b.turn("b", func(t *turn.Turn) {
			fixture.Staying.Get(turn.TxOf(t), "a")
			fixture.Staying.Delete(turn.TxOf(t), "absent")
			appending(1, 1)(t)
		})
		if failed != nil || items.Table.Len(b.applied(t).Tx()) != 1 {
			t.Errorf("at level %d a turn that changes no plain record gets %v", level, failed)
		}
	}
}

func TestAPlainRecordThatIsTooLargeRefusesOnlyItsTurn(t *testing.T) {
	long := strings.Repeat("x", store.MaxPosition+1)
	for name, do := range map[string]func(*turn.Turn){
		"the record":          noting(fixture.Copied, strings.Repeat("x", store.MaxRecord)),
		"its key":             func(t *turn.Turn) { fixture.Copied.Put(turn.TxOf(t), &fixture.Note{Key: long}) },
		"its key in an index": noting(fixture.Notes, long),
		"all of the turn": func(t *turn.Turn) {
			for i := range 4 {
				fixture.Copied.Put(turn.TxOf(t), &fixture.Note{Key: fmt.Sprint(i), State: make([]byte, turn.MaxTurnBytes/4)})
			}
		},
	} {
		b := newPlainBatch(replica.State{}, featurelevel.Floor)
		before, failed, after := b.turn("a", noting(fixture.Notes, "x")), b.turn("b", do), b.turn("c", noting(fixture.Notes, "z"))
		if tx := b.applied(t).Tx(); before != nil || failed.GetCode() != partition.CodeTooLarge || after != nil || fixture.Indexed(tx) != "x:a z:c" || fixture.Copied.Len(tx) > 0 {
			t.Errorf("%s: the turns get %v, %v and %v, and leave %.100q", name, before, failed, after, fixture.Indexed(tx))
		}
	}
}

func TestOnlyMorePlainRecordsAreRefusedAtTheBudget(t *testing.T) {
	var s replica.State
	fixture.Notes.Put(s.Tx(), &fixture.Note{Key: "a", State: []byte("x")})
	deleting := func(t *turn.Turn) { fixture.Notes.Delete(turn.TxOf(t), "a") }
	for name, c := range map[string]struct {
		budget  consensus.Budget
		do      func(*turn.Turn)
		refused bool
	}{
		"a new record":               {room(0), noting(fixture.Copied, "x"), true},
		"a larger record":            {room(0), noting(fixture.Notes, strings.Repeat("x", 100)), true},
		"the same size":              {room(0), noting(fixture.Notes, "y"), false},
		"a deletion":                 {room(0), deleting, false},
		"the same size, and no room": {fullDisk{}, noting(fixture.Notes, "y"), true},
		"a deletion, and no room":    {fullDisk{}, deleting, false},
	} {
		b := newPlainBatch(s, featurelevel.Floor)
		b.SetBudget(c.budget)
		b.do = c.do
		failed := b.Call(&turn.Request{Key: "a", Message: consensus.Pack(one)})
		if overBudget(&protocol.Reply{Failed: failed}) != c.refused || b.Changes() == c.refused {
			t.Errorf("%s: got %v and the entry %v", name, failed, b.Entry)
		}
	}
}

// A turn that changes only plain records has an effect, so its session has to keep the answer.
func TestRepeatedRequestChangesPlainRecordsOnce(t *testing.T) {
	b := newPlainBatch(replica.State{}, featurelevel.Floor)
	b.do = noting(fixture.Notes, "first")
	request := func() *turn.Request {
		return &turn.Request{Caller: &turn.Caller{Node: 1, Incarnation: 1}, Number: 1, Key: "a", Message: consensus.Pack(one)}
	}
	fixture.WantCode(t, b.Run(request()), 0)
	b = newPlainBatch(*b.applied(t), featurelevel.Floor) // of another leader
	b.do = noting(fixture.Notes, "again")
	if fixture.WantCode(t, b.Run(request()), 0); b.Changes() {
		t.Errorf("the request runs again: %v", b.Entry)
	}
}
