package cli_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// extracted is a line without what differs between the keys of one transaction.
type extracted struct {
	State, Collections json.RawMessage
	Reminders          []struct{ Message json.RawMessage }
}

// Each transaction writes one number to the states, items and reminders of three keys. Most points have some
// that have committed at their last key while the others are still locked.
func TestExtractHasWholeTransactions(t *testing.T) {
	await.Medium(t)
	const callers, points = 24, 3
	numbers := ringactor.Items[string, *wrapperspb.Int64Value]("numbers")
	define := func(name string) ringactor.Kind {
		return ringactor.Durable(name, func(t *ringactor.Turn, state *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
			state.Value++
			numbers.Put(t, "last", state)
			t.Every("last", time.Hour, wrapperspb.Int64(state.GetValue()))
			return state, nil
		}, ringactor.Partitions(3), ringactor.Replicas(1))
	}
	accounts, books := define("account"), define("book")
	dir, shop := t.TempDir(), shoptest.Start(t)
	shop.DeployWithBackups(dir, accounts, books)
	transact := func(ctx context.Context, i int) error {
		step := func(kind ringactor.Kind, key string) ringactor.Step {
			return ringactor.On[*wrapperspb.Int64Value](kind, fmt.Sprint(key, i), wrapperspb.Bool(true))
		}
		return ringactor.Transact(ctx, shop.Node, step(accounts, "left"), step(accounts, "right"), step(books, "page"))
	}
	for i := range callers {
		shop.Until("the kinds serve", func() bool { return transact(t.Context(), i) == nil })
	}

	var load sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer load.Wait()
	defer stop()
	for i := range callers {
		load.Go(func() {
			for ctx.Err() == nil {
				_ = transact(ctx, i) // whole or not at all, either is fine
			}
		})
	}
	var taken []string
	for range points {
		taken = append(taken, nextPoint(t, shop))
	}
	stop()

	if _, messages, exit := run(t, "backup", "extract", dir, "--kind", "account", "--key", "left"); exit != 3 || !strings.Contains(messages, `had no key "left"`) {
		t.Errorf("for a key that doesn't exist, the exit code is %d: %s", exit, messages)
	}
	for _, point := range taken {
		all, pages := extract(t, dir, "--point", point, "--kind", "account"), extract(t, dir, "--point", point, "--kind", "book")
		all["left0"] = extract(t, dir, "--point", point, "--kind", "account", "--key", "left0")["left0"]
		for i := range callers {
			left, right, page := all[fmt.Sprint("left", i)], all[fmt.Sprint("right", i)], pages[fmt.Sprint("page", i)]
			if page == "" || left != page || right != page {
				t.Errorf("point %s has a part of a transaction of caller %d:\n%s\n%s\n%s", point, i, left, right, page)
			}
		}
	}
}

func nextPoint(t *testing.T, shop *shoptest.Shop) (number string) {
	t.Helper()
	now := time.Now()
	shop.Until("there is a new point", func() bool {
		if s, err := shop.Admin.Status(t.Context()); err == nil && s.Backup != nil && s.Backup.Time.After(now) {
			number = fmt.Sprint(s.Backup.Point)
		}
		return number != ""
	})
	return number
}

// extract returns the lines by key.
func extract(t *testing.T, args ...string) map[string]string {
	t.Helper()
	out, messages, exit := run(t, append([]string{"backup", "extract"}, args...)...)
	if exit != 0 {
		t.Fatalf("backup extract %v: %s", args, messages)
	}
	lines := map[string]string{}
	for text := range strings.Lines(out) {
		var line struct {
			Key string
			extracted
		}
		if err := json.Unmarshal([]byte(text), &line); err != nil || lines[line.Key] != "" {
			t.Fatalf("this line is wrong, or repeats a key: %s%v", text, err)
		}
		lines[line.Key] = fmt.Sprintf("%s", line.extracted)
	}
	return lines
}
