package cli_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// workbench runs one version of an app after the other under dev, in the same directory.
type workbench struct {
	*testing.T
	dir  string
	node *cli.Node
	out  *transcript
	stop func() int
}

func newWorkbench(t *testing.T) *workbench {
	await.Medium(t)
	return &workbench{T: t, dir: t.TempDir(), stop: func() int { return 0 }}
}

func (b *workbench) deploy(kinds ...ringactor.Kind) {
	b.Helper()
	b.deployUntil("the cluster is ready", kinds...)
}

// deployUntil returns once dev has printed a text.
func (b *workbench) deployUntil(text string, kinds ...ringactor.Kind) {
	b.Helper()
	b.stop()
	nodes := make(chan *cli.Node, 1)
	app := cli.App{Kinds: kinds, Serve: func(ctx context.Context, n *cli.Node) error {
		nodes <- n
		<-ctx.Done()
		return nil
	}}
	b.out, b.stop = startApp(b.T, app, "dev", "--nodes", "1", "--admin-port", "0", "--data-dir", b.dir)
	b.out.await(b.T, text)
	b.node = <-nodes
}

// command runs a command of a program, and compares its exit code and its output.
func (b *workbench) command(kinds []ringactor.Kind, line string, exit int, pattern string) error {
	var out bytes.Buffer
	got := cli.App{Kinds: kinds}.Run(b.Context(), append(strings.Fields(line), "--server", b.node.AdminAddress()), &out, &out)
	if got != exit || !regexp.MustCompile("(?s)"+pattern).Match(out.Bytes()) {
		return fmt.Errorf("%s: exit %d, want %d and %q in:\n%s", line, got, exit, pattern, &out)
	}
	return nil
}

func (b *workbench) until(try func() error) {
	b.Helper()
	limit, again := time.After(appPatience), time.Tick(100*time.Millisecond)
	for err := try(); err != nil; err = try() {
		select {
		case <-again:
		case <-limit:
			b.Fatal(err)
		}
	}
}

func TestAnImportUndoesABadMigration(t *testing.T) {
	type user struct {
		Email  string
		Writes int
	}
	var set *ringactor.Method[user, string, string]
	var byEmail *ringactor.UniqueIndex
	program := func(isBad bool) ringactor.Kind {
		users := ringactor.Define[user]("user", ringactor.Partitions(2), ringactor.Replicas(1))
		if isBad {
			ringactor.Migrate(users, 1, func(u user) user { return user{"bad-" + u.Email, u.Writes} })
		}
		set = ringactor.Handle(users, "Set", func(_ *ringactor.Turn, u *user, more string) (string, error) {
			*u = user{u.Email + more, u.Writes + 1}
			return u.Email, nil
		})
		byEmail = ringactor.Unique(users, "email", func(u *user) string { return u.Email })
		return users.Kind
	}
	b := newWorkbench(t)
	write := func(key, more string) {
		b.until(func() error { _, err := set.Request(t.Context(), b.node, key, more); return err })
	}
	// Deleted keys can only return once the index is ready, but they come first in both requests of the import.
	keys, extract := strings.Fields("gone1 gone2 gone3 u1 u2 u3 gone4 gone5 u4 u5 u6"), ""
	b.deploy(program(false))
	for _, key := range keys {
		if key == "gone4" {
			extract += strings.Repeat("\n", 1000)
		}
		extract += fmt.Sprintf(`{"key":%q,"state":{"value":{"Email":"%[1]s@x"}}}`+"\n", key)
		if key[0] == 'u' {
			write(key, key+"@x")
		}
	}
	file := filepath.Join(b.dir, "users.jsonl")
	if err := os.WriteFile(file, []byte(extract), 0o600); err != nil {
		t.Fatal(err)
	}
	b.deploy(program(true))
	write("late", "late@x")
	for i := range 6 {
		write(fmt.Sprint("u", i+1), "")
	}

	b.deploy(program(false))
	b.out.await(t, "stores states in version 2")
	overwrite := "kinds import user " + file + " --existing overwrite"
	b.until(func() error {
		return b.command(nil, overwrite, cli.ExitUnknownOutcome, "line 1: .* 3 other lines .*went on up to line 1011")
	})
	if _, err := set.Request(t.Context(), b.node, "thief", "late@x"); !errors.Is(err, ringactor.ErrUnavailable) {
		t.Fatalf("taking the value of an unreadable key: %v", err)
	}
	b.until(func() error {
		kind, err := ringactor.Inspect(t.Context(), b.node, "user")
		if err != nil {
			return err
		}
		return kind.Delete(t.Context(), "late")
	})
	b.until(func() error { return b.command(nil, overwrite, 0, "11 lines imported") })
	write("new", "bad-u1@x")
	for _, key := range keys {
		if owner, err := byEmail.Lookup(t.Context(), b.node, key+"@x"); owner != key {
			t.Errorf("the address of %s belongs to %q: %v", key, owner, err)
		}
	}
}

// editedShop is a program with some edits.
type editedShop struct {
	kinds []ringactor.Kind
	poke  *ringactor.Method[int, string, int]
	order *workflow.Workflow[int, int]
}

func newEditedShop(edits string) editedShop {
	has := func(edit string) bool { return strings.Contains(edits, edit) }
	lifetime, retention, collection := 30*24*time.Hour, workflow.DefaultRetention, "lines"
	if has("expiry") {
		lifetime = 3 * time.Second
	}
	if has("retention") {
		retention = time.Hour
	}
	if has("collection") {
		collection = "rows"
	}
	carts, mail := ringactor.Define[int]("basket", ringactor.ExpireAfter(lifetime), ringactor.Replicas(1)), ringactor.DefineActivity[int, int]("Mail")
	ringactor.DefineItems[string, int](carts, collection)
	poke := ringactor.Handle(carts, "Poke", func(t *ringactor.Turn, _ *int, how string) (int, error) {
		if how == "panic" {
			panic("the basket is torn")
		}
		mail.Run(t, 0)
		return 0, nil
	})
	total := workflow.DefineQuery[int, int]("Total")
	order := workflow.Define("purchase", func(w *workflow.Run, cents int) (int, error) {
		total.Answer(w, func(int) (int, error) { return cents, nil })
		err := w.Sleep(time.Millisecond)
		if has("step") || has("patch") && w.PatchedIf("last", !has("off")) {
			err = w.Sleep(time.Millisecond)
		}
		return cents, err
	}, workflow.Queries(total), workflow.Retention(retention))
	failing := mail.Implement(func(context.Context, string, int) (int, error) { return 0, errors.New("the mail server is down") })
	return editedShop{[]ringactor.Kind{carts.With(failing), order.With(ringactor.Replicas(1))}, poke, order}
}

func TestDeployCheckAndDevSeeWhatTakesDataAway(t *testing.T) {
	b, first := newWorkbench(t), newEditedShop("")
	b.deploy(first.kinds...)
	b.until(func() error {
		run, err := first.order.Start(t.Context(), b.node, "o-1", 5)
		if err == nil {
			_, err = run.Result(t.Context())
		}
		return err
	})
	const expiry, collection, step = "ExpireAfter falls from 720h0m0s to 3s", "the collection lines is gone, and rows is new", "1 ended run would refuse queries"
	for _, c := range []struct {
		edits, flags string
		exit         int
		want         string
	}{
		{"", "", 0, "0 open runs: 0 errors, 0 warnings"},
		{"patch", "", 0, "0 errors, 0 warnings"},
		{"retention", "", 0, "ended runs will be kept for 1h0m0s"},
		{"expiry", "", cli.ExitConflict, expiry + ".*--accept expiry"},
		{"collection", "", cli.ExitConflict, collection},
		{"step", "--accept expiry", cli.ExitConflict, step + `, for example "o-1".*0 open runs`},
		{"step expiry", "--accept expiry,ended-runs -o json", 0, `"ok": true`},
		{"", "--accept all", cli.ExitUsage, "want expiry or ended-runs"},
	} {
		b.until(func() error { return b.command(newEditedShop(c.edits).kinds, "deploy check "+c.flags, c.exit, c.want) })
	}
	next := newEditedShop("expiry collection step")
	b.deployUntil("doesn't serve the kind basket", next.kinds...)
	b.until(func() error { return b.command(nil, "kinds update basket --accept-types", 0, "accepts the types") })
	b.until(func() error { _, err := next.poke.Request(t.Context(), b.node, "ann", "mail"); return err })
	_, _ = next.poke.Request(t.Context(), b.node, "ann", "panic")
	for _, want := range []string{expiry, collection, step, "the mail server is down", "the basket is torn", "deploy_test.go:"} {
		b.out.await(t, want)
	}
}

func TestDeployCheckAcceptsAPatchThatIsSwitchedOff(t *testing.T) {
	await.Medium(t)
	b, patched := newWorkbench(t), newEditedShop("patch")
	b.deploy(patched.kinds...)
	b.until(func() error {
		_, err := patched.order.Execute(t.Context(), b.node, "o-1", 5)
		return err
	})
	b.until(func() error {
		return b.command(newEditedShop("").kinds, "deploy check purchase", cli.ExitConflict, "1 ended run would refuse queries")
	})
	b.until(func() error {
		return b.command(newEditedShop("patch off").kinds, "deploy check", 0, "0 errors, 0 warnings")
	})
}

func TestACommandPrintsTheFirstReplyToAReusedID(t *testing.T) {
	accounts := ringactor.Define[int]("account", ringactor.Replicas(1))
	ringactor.Handle(accounts, "Deposit", func(_ *ringactor.Turn, balance *int, cents int) (int, error) {
		*balance += cents
		return *balance, nil
	}).Expose()
	b := newWorkbench(t)
	b.deploy(accounts.Kind)
	const deposit = "kinds call account ann Deposit --request-id 1 "
	b.until(func() error { return b.command(nil, deposit+"5", 0, "^5") })
	for flags, want := range map[string]string{
		"":         "has taken effect.*the reply to the first request was: 5",
		" -o json": `"code":"request_id_reused".*"reply":5`,
	} {
		if err := b.command(nil, deposit+"900"+flags, cli.ExitConflict, want); err != nil {
			t.Error(err)
		}
	}
}

func definePurses[S any](cents func(*S) *int) (ringactor.Kind, *ringactor.Method[S, int, int]) {
	purses := ringactor.Define[S]("purse", ringactor.Replicas(1))
	return purses.Kind, ringactor.Handle(purses, "Add", func(_ *ringactor.Turn, s *S, more int) (int, error) {
		*cents(s) += more
		return *cents(s), nil
	})
}

func TestEachWayOutOfAConflictWorks(t *testing.T) {
	type (
		inCents struct{ Cents int }
		renamed struct{ Amount int }
		tagged  struct {
			Amount int `json:"Cents"`
		}
	)
	first, addCents := definePurses(func(s *inCents) *int { return &s.Cents })
	wrong, addAmount := definePurses(func(s *renamed) *int { return &s.Amount })
	corrected, _ := definePurses(func(s *tagged) *int { return &s.Amount })
	b := newWorkbench(t)
	expect := func(program ringactor.Kind, line string, exit int, pattern string) {
		t.Helper()
		b.until(func() error { return b.command([]ringactor.Kind{program}, line, exit, pattern) })
	}
	expectBalance := func(more, want int) {
		t.Helper()
		if got, err := addCents.Request(t.Context(), b.node, "ann", more); got != want || err != nil {
			t.Fatalf("the balance is %d, want %d: %v", got, want, err)
		}
	}
	const accept, conflict = "kinds update purse --accept-types", "Cents is gone, and Amount is new"
	b.deploy(first)
	expectBalance(500, 500)
	expect(first, accept, cli.ExitConflict, "no running node has types that conflict")

	b.deployUntil("or start afresh by deleting", wrong)
	if _, err := addAmount.Request(t.Context(), b.node, "ann", 0); !errors.Is(err, ringactor.ErrUnavailable) {
		t.Fatalf("with the renamed field: %v", err)
	}
	expect(wrong, "status", 28, "purse: in the state, "+conflict+".*"+accept)
	expect(wrong, "wait --timeout 1s", cli.ExitUnavailable, "doesn't serve the kind purse")
	expect(wrong, "deploy check", cli.ExitConflict, conflict)
	expect(corrected, "deploy check", 0, "0 errors")

	b.deploy(corrected)
	expectBalance(0, 500)

	b.deployUntil("or start afresh by deleting", wrong)
	expect(wrong, accept, 0, "accepts the types")
	b.out.await(t, "the cluster is ready")
	if got, err := addAmount.Request(t.Context(), b.node, "bob", 7); got != 7 || err != nil {
		t.Fatalf("with the accepted types: %d, %v", got, err)
	}
	b.deploy(first)
	expectBalance(0, 500)

	narrow, _ := definePurses(func(*struct{ Amount int8 }) *int { return new(int) })
	b.deployUntil("or start afresh by deleting", narrow)
	expect(narrow, "kinds delete purse", 0, "")
	b.out.await(t, "the cluster is ready")
}
