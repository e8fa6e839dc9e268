package cli_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestPurgeLeavesOnlyLockedKeys(t *testing.T) {
	await.Long(t)
	accounts, books := defineTexts("account"), defineTexts("book")
	later := ringactor.Handle(accounts.Typed, "Later", func(turn *ringactor.Turn, _ *string, in string) (struct{}, error) {
		turn.Remind("later", time.Hour, accounts.set.Message(in))
		return struct{}{}, nil
	})
	shop := shoptest.StartWithKind(t, books.Kind)
	books.store(t, shop, "b", "old")
	shop.Deploy(accounts.Kind, silent(books.Kind))
	for _, key := range []string{"ann", "b", "c", "d", "e", "f", "g", "h"} {
		accounts.store(t, shop, key, "old")
		if _, err := later.Request(t.Context(), shop.Node, key, "late"); err != nil {
			t.Fatal(err)
		}
	}
	shop.Until("the key is locked", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_ = ringactor.TransactWithID(ctx, shop.Node, "once", accounts.set.On("ann", "new"), books.set.On("b", "new"))
		page, err := shop.Admin.Durable("account").Locks(t.Context(), client.KeyLockOptions{})
		return err == nil && len(page.Locks) > 0
	})
	expect := commandsFor(t, shop)
	expect("kinds purge account --all", 5, "is partly purged", "(reminders 7)", `key "ann" keeps its work`, "from kind book may still arrive")
	expect("kinds pending account --place reminders", 0, `"ann"`)
	expect("kinds resume account", 0, "was not paused")
}

func TestListsFailWithoutSomePartitions(t *testing.T) {
	await.Long(t)
	accounts := defineTexts("account")
	half := accounts.Kind
	half.Open = func(g partition.Group) ringactor.Replica {
		if g.Partition == 1 {
			return silent(accounts.Kind).Open(g)
		}
		return accounts.Open(g)
	}
	shop := shoptest.StartWithKind(t, accounts.Kind)
	accounts.store(t, shop, "ann", "old")
	shop.Deploy(half)
	shop.Until("the other partition answers", func() bool {
		_, err := shop.Admin.Durable("account").Stats(t.Context())
		return err == nil
	})
	expect := commandsFor(t, shop)
	expect("kinds locks account -o json", 5, `"locks"`, "partitions [1]")
	expect("kinds stats account", 5, "KEYS", "partitions [1]")
}

func TestPartialAnswersAreNoSuccess(t *testing.T) {
	answers := map[string]string{
		"drop":    `{"count": 2}`,
		"retry":   `{"count": 0}`,
		"pending": `{"pending": [{"id": "0-7", "place": "outbox"}]}`,
		"purge":   `{"unreached": ["book"]}`,
		"pauses":  `{}`,
		"stats":   `{"unanswered": [1]}`,
		"limits":  `{"limits": [{"name": "llm"}]}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, answers[path.Base(r.URL.Path)])
	}))
	defer server.Close()
	for _, c := range []struct {
		line, result, lacks string
		exit                int
	}{
		{"kinds drop order --all", "2 dropped", "0-7 in outbox", 4},
		{"kinds drop order --place inbox", "2 dropped", "", 0},
		{"kinds retry order --all", "0 retried", "was not retried", 4},
		{"kinds purge order o-1", "partly purged", "incomplete", 5},
		{"kinds paused order", "KEY", "partitions [1]", 5},
		{"limits list", "llm", `limit "llm"`, 5},
	} {
		stdout, stderr, exit := run(t, append(strings.Fields(c.line), "--server", server.URL)...)
		if exit != c.exit || !strings.Contains(stdout, c.result) || !strings.Contains(stderr, c.lacks) {
			t.Errorf("got exit code %d, want %+v:\n%s%s", exit, c, stdout, stderr)
		}
	}
}
