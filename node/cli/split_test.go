package cli_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// splittingWriter lets a kind split after each of the first pages of its export.
type splittingWriter struct {
	strings.Builder
	split   func()
	splitAt int // bytes
}

func (w *splittingWriter) Write(p []byte) (int, error) {
	if w.Len() >= w.splitAt {
		w.splitAt = w.Len() + 3<<20
		w.split()
	}
	return w.Builder.Write(p)
}

// commandsFor returns a function that runs a command line against a shop, and checks its output.
func commandsFor(t *testing.T, shop *shoptest.Shop) func(line string, wantExit int, parts ...string) {
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	return func(line string, wantExit int, parts ...string) {
		t.Helper()
		stdout, stderr, exit := run(t, strings.Fields(line)...)
		if out := stdout + stderr; exit != wantExit || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(out, part) }) {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s", line, exit, wantExit, parts, out)
		}
	}
}

func TestCommandsExplainAndCancelASplitWithoutRoom(t *testing.T) {
	await.Medium(t)
	shop := shoptest.StartWithBudget(t, config.Budget{StateMiB: 1})
	expect := commandsFor(t, shop)
	shop.Do("a", "note "+strings.Repeat("x", 600<<10))
	shop.Do("b", "note "+strings.Repeat("x", 600<<10))
	expect("wait", 0)
	expect("kinds split order --partition 0", 0, "1 split to go")
	shop.Until("the split is stuck", func() bool {
		kind, err := shop.Admin.Kind(t.Context(), "order")
		return err == nil && kind.SplitProblem != ""
	})
	const why = "the split of partition 0 waits for room: node 1 is at its budget"
	expect("kinds list", 0, why)
	expect("status", client.CauseStateBudget.ExitCode(), why, "kinds split order --stop")
	expect("wait --timeout 3s", 5, why)

	expect("kinds split order --stop", 0)
	expect("wait", 0)
	if kind, err := shop.Admin.Kind(t.Context(), "order"); err != nil || kind.Partitions != 3 || kind.Splitting != 0 {
		t.Errorf("after the stop the kind is %+v: %v", kind, err)
	}
	if keys, err := shop.Admin.Durable("order").Keys(t.Context(), client.ListOptions{}); err != nil || len(keys.Keys) != 2 {
		t.Errorf("after the stop the keys are %v: %v", keys, err)
	}
}

func TestCommandsSplitAKind(t *testing.T) {
	await.Medium(t)
	shop := shoptest.Start(t)
	expect := commandsFor(t, shop)
	for i := range 60 {
		shop.Do(fmt.Sprint("o", i), "note "+strings.Repeat("x", 80<<10), "later y", "line z")
	}
	order := shop.Admin.Durable("order")
	export := func(to interface {
		io.Writer
		fmt.Stringer
	},
	) []string {
		if lines, err := order.Export(t.Context(), to, ""); err != nil || lines != 60 {
			t.Fatalf("the export has %d lines: %v", lines, err)
		}
		return slices.Sorted(strings.Lines(to.String()))
	}
	want := export(&strings.Builder{})

	expect("wait", 0)
	expect("kinds split order --to 2", 2, "can't be joined")
	expect("kinds split order --to 2000", 1, "at most 768")
	expect("kinds split order --to 4 --partition 0", 2, "none of the others")
	expect("kinds split order --to 0", 2, "at least 1")
	expect("kinds split order --partition 7", 3, "does not exist")
	expect("kinds split order --partition 1", 0, "1 split to go")
	expect("wait", 0)
	expect("kinds describe order", 0, "SPLIT OFF", "1/6", "an operator has asked for it")
	got := export(&splittingWriter{split: func() {
		expect("kinds split order", 0, "splits to go")
		expect("wait", 0)
	}})
	if !slices.Equal(got, want) {
		t.Error("an export during splits has other lines than the one before")
	}
	keys, err := order.Keys(t.Context(), client.ListOptions{})
	pending, errPending := order.Pending(t.Context(), client.PendingOptions{})
	if err != nil || errPending != nil || len(keys.Keys) != 60 || len(pending.Pending) != 60 {
		t.Fatalf("keys %v, %v; pending %v, %v", keys, err, pending, errPending)
	}
	expect("kinds list", 0, "16")
	expect("kinds get order o7", 0, "lines")
	expect("kinds update order --auto-split", 0, "large or busy")
	expect("kinds describe order --key o7", 0, "healthy", "large or busy")
	expect("kinds update order --auto-split=false", 0, "only when an operator asks")

	expect("kinds split order --to 700", 0, "splits to go")
	expect("kinds split order", 4, "still splitting")
	expect("kinds split order --stop", 0)
	expect("wait", 0)
	if !slices.Equal(export(&strings.Builder{}), want) {
		t.Error("an export after the stop has other lines than the one before")
	}
	if kind, err := shop.Admin.Kind(t.Context(), "order"); err != nil || kind.Partitions >= 700 {
		t.Errorf("after the stop the kind is %+v: %v", kind, err)
	}
}
