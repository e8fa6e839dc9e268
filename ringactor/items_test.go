package ringactor_test

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

var (
	numbered = ringactor.Items[uint64, *wrapperspb.StringValue]("numbered")
	named    = ringactor.Items[string, *wrapperspb.StringValue]("named")
)

func ExampleItems() {
	lines := ringactor.Items[uint64, *wrapperspb.StringValue]("lines")
	t := ringactor.NewTurn("lobby", time.Now())
	for i, text := range []string{"hello", "anybody here?", "yes"} {
		lines.Put(t, uint64(i+1), wrapperspb.String(text))
	}
	for number, line := range lines.Before(t, 3) {
		fmt.Println(number, line.Value)
	}
	// Output:
	// 2 anybody here?
	// 1 hello
}

// turnsOf returns a function that runs a turn of a key in a harness.
func turnsOf(t *testing.T, options ...ringactor.KindOption) func(key string, do func(*ringactor.Turn)) error {
	var next func(*ringactor.Turn)
	kind := ringactor.Durable("k", func(turn *ringactor.Turn, _ *emptypb.Empty, _ proto.Message) (proto.Message, error) {
		next(turn)
		return nil, nil
	}, options...)
	h := ringactor.NewHarness(t, kind)
	return func(key string, do func(*ringactor.Turn)) error {
		next = do
		_, err := ringactor.Request[proto.Message](t.Context(), h, kind, key, &emptypb.Empty{})
		return err
	}
}

func TestItemsAreSortedMaps(t *testing.T) {
	t.Run("numbers", func(t *testing.T) { testSortedMap(t, numbered, []uint64{0, 1, 255, 256, math.MaxUint64}) })
	t.Run("strings", func(t *testing.T) { testSortedMap(t, named, []string{"\x00", "a", "a\x00", "b", "\U0010ffff"}) })
}

func testSortedMap[N ringactor.ItemName](outer *testing.T, c ringactor.Collection[N, *wrapperspb.StringValue], names []N) {
	rapid.Check(outer, func(t *rapid.T) {
		run, committed := turnsOf(outer), map[string]map[N]string{"a": {}, "a\x00": {}}
		for range rapid.IntRange(1, 12).Draw(t, "turns") {
			key, fails := rapid.SampledFrom([]string{"a", "a\x00"}).Draw(t, "key"), rapid.IntRange(0, 4).Draw(t, "fails") == 4
			steps := rapid.SliceOfN(rapid.IntRange(0, 100*len(names)), 0, 8).Draw(t, "steps")
			model, wrong := maps.Clone(committed[key]), ""
			err := run(key, func(turn *ringactor.Turn) {
				for _, step := range steps {
					name := names[step%len(names)]
					wrong += changeBoth(c, turn, model, name, step/len(names)) + compareItems(c, turn, model, name)
				}
				if fails {
					panic("oh")
				}
			})
			if wrong != "" || (err != nil) != fails {
				t.Fatal(wrong, err)
			}
			if !fails {
				committed[key] = model
			}
		}
	})
}

func changeBoth[N ringactor.ItemName](c ringactor.Collection[N, *wrapperspb.StringValue], turn *ringactor.Turn, model map[N]string, name N, step int) string {
	switch _, had := model[name]; step % 12 {
	case 0, 1:
		if delete(model, name); c.Delete(turn, name) != had {
			return fmt.Sprintf("Delete(%v) is not %v; ", name, had)
		}
	case 2:
		clear(model)
		c.Clear(turn)
	case 3:
		clear(model)
		turn.Delete()
	case 4: // only reads
	default:
		model[name] = strings.Repeat("x", step%5)
		c.Put(turn, name, wrapperspb.String(model[name]))
	}
	return ""
}

func compareItems[N ringactor.ItemName](c ringactor.Collection[N, *wrapperspb.StringValue], turn *ringactor.Turn, model map[N]string, name N) string {
	list := func(all iter.Seq2[N, *wrapperspb.StringValue]) (out []string) {
		for name, value := range all {
			out = append(out, fmt.Sprint(name, "=", value.Value))
		}
		return out
	}
	sorted := slices.Sorted(maps.Keys(model))
	var up []string
	for _, name := range sorted {
		up = append(up, fmt.Sprint(name, "=", model[name]))
	}
	down := slices.Clone(up)
	slices.Reverse(down)
	at, had := slices.BinarySearch(sorted, name)
	value, ok := c.Get(turn, name)
	got := fmt.Sprintln(list(c.All(turn)), list(c.From(turn, name)), list(c.Backward(turn)), list(c.Before(turn, name)), c.Len(turn), value.GetValue(), ok)
	if want := fmt.Sprintln(up, up[at:], down, down[len(up)-at:], len(up), model[name], had); got != want {
		return fmt.Sprintf("at %v got %q, want %q; ", name, got, want)
	}
	return ""
}

func TestALoopSeesTheItemsAsTheyWereWhenItBegan(t *testing.T) {
	turn := ringactor.NewTurn("k", time.Time{})
	all := numbered.All(turn)
	for i := range uint64(3) {
		numbered.Put(turn, i, wrapperspb.String("old"))
	}
	var seen []string
	for i, value := range all {
		seen = append(seen, fmt.Sprint(i, value.Value))
		numbered.Clear(turn)
		numbered.Put(turn, i+1, wrapperspb.String("new"))
	}
	if !slices.Equal(seen, []string{"0old", "1old", "2old"}) || numbered.Len(turn) != 1 {
		t.Errorf("saw %q, and left %d", seen, numbered.Len(turn))
	}
}

// ofSize returns a value whose encoding has a size above 16 KiB and below 2 MiB.
func ofSize(size int) *wrapperspb.StringValue { return wrapperspb.String(strings.Repeat("x", size-4)) }

func TestLimitsOfItemsAtTheirEdges(t *testing.T) {
	const mib, each = 1 << 20, 8 + 32
	run := turnsOf(t)
	for i := range uint64(16) {
		if err := run("full", func(turn *ringactor.Turn) { numbered.Put(turn, i, ofSize(mib-each)) }); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, key string
		do        func(turn *ringactor.Turn, over int)
		want      error
	}{
		{"long name", "k", func(turn *ringactor.Turn, over int) { named.Put(turn, strings.Repeat("n", 1024+over), nil) }, ringactor.ErrInvalid},
		{"empty name", "k", func(turn *ringactor.Turn, over int) { named.Put(turn, "n"[over:], nil) }, ringactor.ErrInvalid},
		{"UTF-8", "k", func(turn *ringactor.Turn, over int) { named.Put(turn, "é"[over:], nil) }, ringactor.ErrInvalid},
		{"encoding", "k", func(turn *ringactor.Turn, over int) { named.Put(turn, "n", wrapperspb.String("é"[over:])) }, ringactor.ErrInvalid},
		{"value", "k", func(turn *ringactor.Turn, over int) { named.Put(turn, "n", ofSize(mib+over)) }, ringactor.ErrTooLarge},
		{"name of a collection", "k", func(turn *ringactor.Turn, over int) {
			ringactor.Items[string, *emptypb.Empty](strings.Repeat("c", 64+over)).Len(turn)
		}, ringactor.ErrInvalid},
		{"collections", "many", func(turn *ringactor.Turn, over int) {
			for i := range 63 + over {
				ringactor.Items[string, *emptypb.Empty](fmt.Sprint(i)).Put(turn, "n", nil)
			}
			named.Put(turn, "n", nil)
		}, ringactor.ErrTooLarge},
		{"written", "w", func(turn *ringactor.Turn, over int) {
			const heading = len("w") + len("numbered") + len("google.protobuf.StringValue") + 32
			numbered.Put(turn, 0, ofSize(mib-each))
			numbered.Put(turn, 1, ofSize(mib-each))
			numbered.Put(turn, 2, ofSize(mib-each-heading+over))
		}, ringactor.ErrTooLarge},
		{"written with the rest", "r", func(turn *ringactor.Turn, over int) {
			numbered.Put(turn, 0, ofSize(mib))
			numbered.Put(turn, 1, ofSize(mib))
			turn.After(time.Hour, ofSize(mib-1000+1000*over))
		}, ringactor.ErrTooLarge},
		{"read", "full", func(turn *ringactor.Turn, over int) {
			for range numbered.Backward(turn) {
			}
			for range over {
				numbered.Get(turn, 99)
			}
		}, ringactor.ErrTooLarge},
		{"read by deletes", "full", func(turn *ringactor.Turn, over int) {
			for i := range uint64(16 + over) {
				numbered.Delete(turn, i)
			}
		}, ringactor.ErrTooLarge},
	} {
		for _, recovers := range []bool{false, true} {
			err := run(c.key, func(turn *ringactor.Turn) {
				if recovers {
					defer func() { _ = recover() }()
				}
				c.do(turn, 1)
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s, beyond the limit: got %v, want %v", c.name, err, c.want)
			}
		}
		if err := run(c.key, func(turn *ringactor.Turn) { c.do(turn, 0) }); err != nil {
			t.Errorf("%s, at the limit: %v", c.name, err)
		}
	}
}

func TestItemsOfOtherTypesAreNotRead(t *testing.T) {
	asBytes := ringactor.Items[uint64, *wrapperspb.BytesValue]("numbered")
	byString := ringactor.Items[string, *wrapperspb.StringValue]("numbered")
	put := func(turn *ringactor.Turn) { numbered.Put(turn, 1, wrapperspb.String("x")) }
	run := turnsOf(t)
	_ = run("k", put)
	for part, do := range map[string]func(*ringactor.Turn){
		"Renamed": func(turn *ringactor.Turn) { asBytes.Get(turn, 1) },
		"numbers": func(turn *ringactor.Turn) { byString.Put(turn, "a", nil) },
	} {
		if err := run("k", do); !errors.Is(err, ringactor.ErrInvalid) || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want an error about %s", err, part)
		}
	}
	var got *wrapperspb.BytesValue
	err := errors.Join(run("k", func(turn *ringactor.Turn) {
		numbered.Delete(turn, 1)
		asBytes.Put(turn, 2, wrapperspb.Bytes([]byte("y")))
	}), run("k", func(turn *ringactor.Turn) { got, _ = asBytes.Get(turn, 2) }))
	if err != nil || string(got.GetValue()) != "y" {
		t.Errorf("after the last item of the old type: got %v, %v", got, err)
	}
	run = turnsOf(t, ringactor.Renamed("google.protobuf.StringValue", "google.protobuf.BytesValue"))
	err = errors.Join(run("k", put), run("k", func(turn *ringactor.Turn) { got, _ = asBytes.Get(turn, 1) }))
	if err != nil || string(got.GetValue()) != "x" {
		t.Errorf("with Renamed: got %v, %v", got, err)
	}
}

func TestATurnThatIsKeptHasNoItems(t *testing.T) {
	run := turnsOf(t)
	var kept, unused *ringactor.Turn
	var next func() (uint64, *wrapperspb.StringValue, bool)
	_ = run("k", func(turn *ringactor.Turn) { unused = turn })
	_ = run("k", func(turn *ringactor.Turn) {
		kept = turn
		numbered.Put(turn, 1, nil)
		numbered.Put(turn, 2, nil)
		next, _ = iter.Pull2(numbered.All(turn))
		next()
	})
	for i, use := range []func(){
		func() { numbered.Put(kept, 3, nil) },
		func() { numbered.Len(unused) },
		func() { next() },
	} {
		if err := run("k", func(*ringactor.Turn) { use() }); !errors.Is(err, ringactor.ErrPanicked) || !strings.Contains(err.Error(), "had returned") {
			t.Errorf("use %d: got %v", i, err)
		}
	}
	kept.Delete()
	_ = run("k", func(turn *ringactor.Turn) {
		if n := numbered.Len(turn); n != 2 {
			t.Errorf("%d items, want 2", n)
		}
	})
}
