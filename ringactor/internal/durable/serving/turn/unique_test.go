package turn_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness/oldstates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
)

// newUniqueShelf returns a shelf whose texts are unique. Key a has "Ann".
func newUniqueShelf(t *testing.T) shelf {
	values := turn.Partition{Group: partition.Group{Kind: unique.Kind}, Settings: settings.Settings{}.WithDefaults()}
	values.Handler = func(_ *turn.Turn, state []byte, m proto.Message) ([]byte, proto.Message, error) {
		return unique.Handle(state, m)
	}
	l := harness.NewLocal(time.UnixMilli(1000), []turn.Partition{newShelf(t).Partition, values})
	s := shelf{l, harness.KindOf(l, testGroup.Kind), t}
	s.deployUnique(1, 1, strings.Clone)
	s.advance(0)
	s.offer("a", "Ann")
	return s
}

func (s shelf) deployUnique(version, stateVersion uint32, value func(string) string) {
	u := &unique.Unique{Name: "text", Version: version, Value: func(state []byte) (string, error) { return value(textOf(state)), nil }}
	s.Settings.Indexes, s.Settings.Uniques = &indexes.Declared{Migrated: stateVersion - 1}, &unique.Uniques{All: []*unique.Unique{u}}
}

// offer returns the text of the failure, if the turn fails before its transaction begins.
func (s shelf) offer(key, text string) string {
	defer s.advance(time.Millisecond)
	return s.Request(testGroup.Kind, key, consensus.Pack(wrapperspb.String(text)), nil).GetFailed().GetMessage()
}

// refill ends all stages, and compares the values that have an owner then.
func (s shelf) refill(want ...string) {
	s.advance(time.Second)
	var got []string
	for key := range keystates.From(harness.KindOf(s.Local, unique.Kind).State.Tx(), "") {
		a, _ := unique.ParseAddress(key)
		got = append(got, a.Value)
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the values are %q, want %q", got, want)
	}
}

func TestAnOlderUniqueIndexIsCheckedWhileItIsEnforced(t *testing.T) {
	s := newUniqueShelf(t)
	oldstates.Load(t, s.Local, "unique-index-level-4") // the same shelf, but its index has no edition
	s.deployUnique(1, 2, strings.Clone)
	s.offer("b", "Bob")
	s.refill("Ann", "Bob")

	s = newUniqueShelf(t)
	oldstates.Load(t, s.Local, "unique-index-level-4")
	s.deployUnique(1, 2, strings.ToLower)
	s.refill("ann")
}

func TestAKeyExpiresWhileItsUniqueIndexIsClosed(t *testing.T) {
	s := newUniqueShelf(t)
	s.deployUnique(2, 1, strings.ToLower)
	s.deploy(time.Minute)
	alone := s.Runner
	s.Runner = waitsForOthers{alone}
	s.tendIndexes()
	s.advance(time.Hour)
	if d := unique.Declarations.Get(s.State.Tx(), "text"); !d.IsClosed() || s.keys() != "" {
		t.Errorf("the keys %q are left under %v", s.keys(), d)
	}
	s.Runner = alone
	s.refill()
}

// waitsForOthers leads a partition whose siblings never reach its stage.
type waitsForOthers struct{ turn.Runner }

func (waitsForOthers) AllHaveReached(*unique.Declaration) bool { return false }
