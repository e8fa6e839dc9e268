package cli_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// texts is a kind whose states are what was last sent to them.
type texts struct {
	*ringactor.Typed[string]
	set *ringactor.Method[string, string, struct{}]
}

func defineTexts(name string) texts {
	kind := ringactor.Define[string](name, ringactor.Partitions(2), ringactor.Replicas(1), ringactor.History(5, time.Hour))
	return texts{kind, ringactor.Handle(kind, "Set", func(_ *ringactor.Turn, state *string, in string) (struct{}, error) {
		*state = in
		return struct{}{}, nil
	})}
}

func (k texts) store(t *testing.T, shop *shoptest.Shop, key, text string) {
	t.Helper()
	shop.Until("the text is stored", func() bool {
		_, err := k.set.Request(t.Context(), shop.Node, key, text)
		return err == nil
	})
}

// silent returns a kind whose partitions don't answer, as if they had no majority.
func silent(kind ringactor.Kind) ringactor.Kind {
	open := kind.Open
	kind.Open = func(g partition.Group) ringactor.Replica { return ringactor.Replica{Machine: open(g).Machine} }
	return kind
}

func deleteKind(t *testing.T, shop *shoptest.Shop, name string) {
	t.Helper()
	shop.Until("the kind is deleted", func() bool {
		err := shop.Admin.DeleteKind(t.Context(), name)
		return err == nil || errors.Is(err, client.CodeNotFound)
	})
}

// TestCommandsDecideTransactionsInDoubt deletes the middle kind of a chain, which might have passed the transactions on.
func TestCommandsDecideTransactionsInDoubt(t *testing.T) {
	await.Medium(t)
	accounts, books, carts := defineTexts("account"), defineTexts("book"), defineTexts("cart")
	points, shop := t.TempDir(), shoptest.StartWithKind(t, books.Kind)
	books.store(t, shop, "b", "old")
	shop.Deploy(accounts.Kind, silent(books.Kind), carts.Kind)
	expect := commandsFor(t, shop)
	carts.store(t, shop, "c", "old")
	accounts.store(t, shop, "ann", "old")
	expect("kinds locks account", 0, "no key is locked")
	locks := func(inDoubt bool) (all []client.KeyLock) {
		if page, err := shop.Admin.Durable("account").Locks(t.Context(), client.KeyLockOptions{InDoubt: inDoubt}); err == nil {
			all = page.Locks
		}
		return all
	}
	for i, key := range []string{"ann", "bob"} {
		shop.Until("the key is locked", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			_ = ringactor.TransactWithID(ctx, shop.Node, "once", accounts.set.On(key, "new"), books.set.On("b", "new"), carts.set.On("c\x1b[2J", "new"))
			return len(locks(false)) > i
		})
	}
	ann, bob := locks(false)[0].Transaction, locks(false)[1].Transaction
	expect("kinds locks account --limit 1", 0, ann, `locks     account "ann"`, `waits for book "b"`, `then      cart "c\x1b[2J"`, `"new"`, "more keys are locked")
	expect("kinds locks account --in-doubt", 0, "no transaction is in doubt")
	expect("kinds get account bob", 0, "has no state", bob)
	expect("kinds commit account ann "+ann, 2, "not in doubt at this key, which waits for book/b")
	t.Setenv("RIVVEN_TOKEN", shoptest.ClerkToken)
	expect("kinds locks account", 0, `locks     account "ann"`, "waits for a key of book", "then      a key of cart")
	if out, _, _ := run(t, "kinds", "get", "account", "ann", "-o", "json"); !strings.Contains(out, ann) || strings.Contains(out, "[2J") {
		t.Errorf("a token for one kind gets:\n%s", out)
	}
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)

	shop.Deploy(silent(accounts.Kind), carts.Kind)
	deleteKind(t, shop, "book")
	shop.DeployWithBackups(points, accounts.Kind, books.Kind, carts.Kind) // without a new kind of that name, the keys would wait for one
	expect = commandsFor(t, shop)
	shop.Until("both are in doubt", func() bool { return len(locks(true)) == 2 })
	expect("kinds locks account --in-doubt", 0, ann+", in doubt", "kinds commit account KEY TRANSACTION")
	out, warnings, exit := run(t, "backup", "extract", points, "--point", nextPoint(t, shop), "--kind", "account", "--key", "ann")
	if exit != 0 || !strings.Contains(out, `"ann"`) || !strings.Contains(warnings, `key "ann" lacks a transaction that was in doubt`) || strings.Contains(warnings, "bob") {
		t.Errorf("backup extract exits with %d:\n%s%s", exit, out, warnings)
	}
	expect("kinds commit account ann "+bob, 3, "is not locked by transaction")
	expect("kinds commit account ann "+ann, 0, "is committed")
	expect("kinds abort account bob "+bob, 0, "is aborted")
	expect("kinds locks account", 0, "no key is locked")
	expect("kinds get account ann", 0, "\n\"new\"\n", "transaction go.account.Set")
	shop.Until("the key's last hop is confirmed", func() bool { // until then it has pending work
		_, _, exit := run(t, "kinds", "get", "account", "bob")
		return exit != 0
	})
	expect("kinds get account bob", 3, "has no state")
}

func TestCommandsLookAfterUniqueIndexes(t *testing.T) {
	await.Medium(t)
	without, with := defineTexts("user"), defineTexts("user")
	ringactor.Unique(with, "name", func(name *string) string { return *name })
	shop := shoptest.StartWithKind(t, without.Kind)
	for key, name := range map[string]string{"u1": "ann", "u2": "twin", "u3": "twin", "u4": "\x1b[2J"} {
		without.store(t, shop, key, name)
	}
	await := func(state client.IndexState) {
		t.Helper()
		shop.Until("the index is "+string(state), func() bool {
			all, err := shop.Admin.Durable("user").Indexes(t.Context())
			return err == nil && (len(all.Uniques) == 0 && state == "" || len(all.Uniques) == 1 && all.Uniques[0].State == state)
		})
	}
	shop.Deploy(with.Kind)
	expect := commandsFor(t, shop)
	await(client.IndexFailed)
	expect("indexes list user", 0, "UNIQUE INDEX", "failed", "100%")
	expect("indexes duplicates user name", 0, "u2", "u3", "twin", "another key has the same value")
	expect("indexes lookup user name ann", 0, "u1")
	expect("indexes rebuild user name", 1, "the index has 1 difference: change or delete")
	expect("indexes query user name ann", 2, "indexes lookup")
	expect("indexes lookup user nick ann", 3, "its unique indexes: name")
	expect("indexes drop user name", 4, "would add it again")
	page, err := shop.Admin.Durable("user").Duplicates(t.Context(), "name", "", 0)
	if err != nil || len(page.Duplicates) != 1 {
		t.Fatal(page, err)
	}
	expect("kinds delete-key user "+page.Duplicates[0].Key, 0)
	await(client.IndexReady)
	expect("indexes duplicates user name", 0, "no duplicates")
	expect("indexes lookup user name nobody", 3, "no key has the value")
	expect("indexes verify user name", 0, "right after 6 checks")

	// A repair of the hidden kind can lose a value like this.
	values, err := shop.Admin.Durable("rivven-unique").Keys(t.Context(), client.ListOptions{})
	if err != nil || len(values.Keys) != 3 {
		t.Fatal(values, err)
	}
	expect("kinds delete-key rivven-unique "+values.Keys[1].Key, 0)
	expect("indexes verify user name", 1, "u1", "nobody owns the value", "indexes rebuild user name")
	expect("indexes rebuild user name", 0, "corrected: nobody owns the value")
	expect("indexes lookup user name ann -o json", 0, `"u1"`)

	shop.Deploy(without.Kind)
	expect = commandsFor(t, shop)
	await(client.IndexMissing)
	expect("indexes list user", 0, "missing")
	shop.Until("the index is dropped", func() bool {
		out, _, _ := run(t, "indexes", "drop", "user", "name")
		return strings.Contains(out, "being removed")
	})
	without.store(t, shop, "u4", "ann")
	await("")
}
