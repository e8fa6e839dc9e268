//go:build long

package scenarios_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// shelf is a world with a kind of numbers, whose program a test can replace.
type shelf struct {
	*testkit.World
	kind  ringactor.Kind
	index *ringactor.DeclaredIndex[wrapperspb.Int64Value]
}

func playShelf(t *testing.T, script func(*shelf)) {
	t.Helper()
	playShelfWith(t, false, script)
}

func playShelfWith(t *testing.T, allowPanics bool, script func(*shelf)) {
	t.Helper()
	t.Parallel()
	testkit.Run(t, testkit.Scenario{AllowPanics: allowPanics, Vary: func(_ *rand.Rand, scenario *testkit.Scenario) {
		s := &shelf{}
		s.build(nil)
		scenario.For, scenario.KindsOf = time.Millisecond, func(int) []ringactor.Kind { return []ringactor.Kind{s.kind} }
		scenario.Setup = func(w *testkit.World) {
			s.World = w
			formed(w)
			w.Await("the kind is placed", 30*time.Second, placed(s.kind, w.Nodes()...))
			script(s)
		}
	}})
}

// build makes the program that nodes start with from now on. It has an index unless value is nil.
func (s *shelf) build(value func(int64) int64, options ...ringactor.KindOption) {
	s.kind = ringactor.Durable("shelf", func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, m proto.Message) (proto.Message, error) {
		sum.Value += m.(*wrapperspb.Int64Value).GetValue()
		return sum, nil
	}, ringactor.Partitions(1)).With(options...)
	if value != nil {
		s.index = ringactor.Index(s.kind, "value", func(sum *wrapperspb.Int64Value) ringactor.Tuple { return ringactor.Values(value(sum.GetValue())) })
	}
}

func (s *shelf) deploy(value func(int64) int64, options ...ringactor.KindOption) {
	s.build(value, options...)
	for _, n := range s.Nodes() {
		n.Restart()
	}
}

// fill gives the keys from 1 on their numbers.
func (s *shelf) fill(keys int64) {
	for i := range keys {
		addTo(s.World, s.Node(1), s.kind, fmt.Sprint(i+1), i+1, i+1)
	}
}

// await repeats what a client does on node 1 until that succeeds.
func (s *shelf) await(what string, do func(context.Context, *node.Node) error) {
	until(s.World, what, time.Minute, func() error {
		if s.Node(1).Running() == nil {
			return errors.New("the node is down")
		}
		return do(context.Background(), s.Node(1).Running())
	})
}

// failsWith waits until a query is not ready for a reason, and returns its text.
func (s *shelf) failsWith(part string) (text string) {
	s.await("a query says why it is not ready", func(ctx context.Context, n *node.Node) error {
		count, err := s.index.Count(ctx, n)
		s.Require("no query has a part of the result", err != nil, "it counts %d", count)
		if text = fmt.Sprint(err); errors.Is(err, ringactor.ErrIndexNotReady) && errors.Is(err, ringactor.ErrUnavailable) && strings.Contains(text, part) {
			return nil
		}
		return errors.New(text)
	})
	return text
}

// holds waits until the index answers. It must then have so many keys, with ascending numbers.
func (s *shelf) holds(count int) {
	s.await("the index answers", func(ctx context.Context, n *node.Node) error {
		page, err := s.index.Page(ctx, n, 1000)
		sorted := slices.IsSortedFunc(page.Found, func(a, b ringactor.Found[wrapperspb.Int64Value]) int {
			return cmp.Compare(a.State.GetValue(), b.State.GetValue())
		})
		s.Require("the index has all keys in order", err != nil || len(page.Found) == count && sorted, "it has %d keys, want %d: %v", len(page.Found), count, page.Found)
		return err
	})
}

func (s *shelf) isListedAs(want string) {
	s.await("operators see the state of the index", func(ctx context.Context, n *node.Node) error {
		kind, err := ringactor.Inspect(ctx, n, "shelf")
		if err != nil {
			return err
		}
		all, err := kind.Indexes(ctx)
		if err == nil && (len(all.Indexes) != 1 || string(all.Indexes[0].State) != want) {
			err = fmt.Errorf("it is %+v, want %s", all.Indexes, want)
		}
		return err
	})
}

func (s *shelf) split() {
	s.await("the split begins", func(context.Context, *node.Node) error {
		table := s.View().Table()
		kind := table.Kind("shelf")
		begin := &metadata.BeginSplit{Kind: "shelf", Id: kind.GetId(), Child: kind.Child(table.KindPartition("shelf", 0)), Reason: "a test"}
		_, err := consensus.Reply[*consensus.Proposed](s.AwaitLeader(10*time.Second).Ask(metaActor, consensus.NewPropose(begin), time.Second))
		return err
	})
	s.await("the split ends", func(context.Context, *node.Node) error {
		if s.View().Table().KindPartition("shelf", 0).GetModulus() != 2 {
			return errors.New("it has not")
		}
		return nil
	})
}

func itself(n int64) int64 { return n }

func TestScenarioIndexIsFilledThroughASplitAndACrash(t *testing.T) {
	playShelf(t, func(s *shelf) {
		const keys = 120
		s.fill(keys)
		calls := 0
		s.deploy(func(n int64) int64 {
			calls++
			s.Spend(100 * time.Millisecond)
			return n
		})
		s.failsWith("% done")
		s.isListedAs("filling")
		addTo(s.World, s.Node(1), s.kind, "1", 1000, 1001) // one that the fill has passed, and one that it has not
		addTo(s.World, s.Node(1), s.kind, "99", 2000, 2099)
		s.split()
		text := s.failsWith("% done")
		s.Require("the progress is told", !strings.Contains(text, " 0%"), "%s", text)
		leaderOf(s.World, "shelf", 1).Restart()
		s.holds(keys)
		s.isListedAs("ready")
		s.Require("neither makes the fill begin again", calls < keys+20, "the function was called %d times", calls)
	})
}

func TestScenarioIndexCatchesUpAfterARollback(t *testing.T) {
	playShelf(t, func(s *shelf) {
		s.deploy(itself)
		s.holds(0)
		s.fill(20)
		s.deploy(nil)
		s.holds(20) // it is still right, so any leader answers
		addTo(s.World, s.Node(1), s.kind, "1", 100, 101)
		addTo(s.World, s.Node(1), s.kind, "2", -2, 0)
		addTo(s.World, s.Node(1), s.kind, "new", 7, 7)
		s.failsWith("is not in the program")
		s.isListedAs("unused")
		calls := 0
		s.deploy(func(n int64) int64 {
			calls++
			return n
		})
		s.holds(20)
		s.Require("only the changed keys are indexed again", calls >= 2 && calls <= 4, "the function was called %d times", calls)
	})
}

func TestScenarioIndexWaitsForAFunctionThatTakesAllStates(t *testing.T) {
	const allowPanics = true
	playShelfWith(t, allowPanics, func(s *shelf) {
		s.fill(20)
		s.deploy(func(n int64) int64 { return n + 0/(n%10) })
		s.failsWith(`lacks key "10": its function panicked`)
		s.isListedAs("failing")
		addTo(s.World, s.Node(1), s.kind, "10", 1, 11)
		s.failsWith(`lacks key "20"`)
		reported := func(want bool) {
			s.await("the status follows the index", func(context.Context, *node.Node) error {
				if found := (turns{World: s.World, from: s.Node(1)}).finding("index_failing"); (found != "") != want {
					return fmt.Errorf("it has %q", found)
				}
				return nil
			})
		}
		reported(true)
		s.deploy(itself)
		s.holds(20)
		reported(false)
	})
}

func TestScenarioKeysExpireThroughASplitAndAnOutage(t *testing.T) {
	playShelf(t, func(s *shelf) {
		const lifetime = time.Minute
		s.fill(10)
		s.RunFor(20 * time.Second)
		began := s.Now()
		s.deploy(itself, ringactor.ExpireAfter(lifetime))
		s.holds(10)
		s.split()
		setPause := func(paused bool) {
			s.await("the pause is set", func(ctx context.Context, n *node.Node) error {
				kind, err := ringactor.Inspect(ctx, n, "shelf")
				if err == nil {
					_, err = kind.SetPause(ctx, "1", paused)
				}
				return err
			})
		}
		setPause(true)
		s.RunFor(began + 20*time.Second - s.Now())
		addTo(s.World, s.Node(1), s.kind, "2", 1, 3)
		for _, n := range s.Nodes() {
			n.Crash(testkit.KeepPageCache)
		}
		s.RunFor(25 * time.Second)
		s.deploy(itself, ringactor.ExpireAfter(lifetime))
		for _, step := range []struct {
			at   time.Duration
			keys int
		}{{lifetime - time.Second, 10}, {lifetime + 12*time.Second, 2}, {lifetime + 19*time.Second, 2}, {lifetime + 22*time.Second, 1}} {
			s.RunFor(began + step.at - s.Now())
			s.holds(step.keys)
		}
		setPause(false)
		s.RunFor(1200 * time.Millisecond)
		s.holds(0)
	})
}
