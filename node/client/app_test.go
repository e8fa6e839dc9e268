package client_test

import (
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

type account struct {
	Cents        int
	Owner, Notes string
}

// The app, as its nodes and its services have it.
var (
	errOverdraft = ringactor.Refuse("overdraft", "there is too little money")

	accounts = ringactor.Define[account]("account", ringactor.Replicas(1), ringactor.Partitions(3))
	added    = ringactor.DefineEvent[int](accounts, "Added").Expose()
	checked  = ringactor.DefineEvent[int](accounts, "Checked")
	byCents  = ringactor.Index(accounts, "cents", func(a *account) ringactor.Tuple { return ringactor.Values(a.Cents) })
	byOwner  = ringactor.Unique(accounts, "owner", func(a *account) string { return a.Owner })

	add = ringactor.Handle(accounts, "Add", func(t *ringactor.Turn, a *account, cents int) (int, error) {
		if a.Cents+cents < 0 {
			return 0, errOverdraft
		}
		a.Cents += cents
		checked.Publish(t, cents)
		added.Publish(t, cents)
		return a.Cents, nil
	}).Expose()
	set   = ringactor.Handle(accounts, "Set", func(_ *ringactor.Turn, a *account, to account) (bool, error) { *a = to; return true, nil }).Expose()
	share = ringactor.Handle(accounts, "Share", func(_ *ringactor.Turn, a *account, parts int) (int, error) { return a.Cents / parts, nil }).Expose()
	seize = ringactor.Handle(accounts, "Seize", func(t *ringactor.Turn, _ *account, _ int) (int, error) { t.Delete(); return 0, nil })

	sign, shred  = workflow.DefineSignal[string]("Sign"), workflow.DefineSignal[string]("Shred")
	draft, amend = workflow.DefineQuery[struct{}, string]("Draft"), workflow.DefineUpdate[string, string]("Amend")
	letters      = workflow.Define("letter", func(w *workflow.Run, text string) (string, error) {
		if text == "" {
			return "", errOverdraft
		}
		draft.Answer(w, func(struct{}) (string, error) { return text, nil })
		amend.Handle(w, nil, func(_ *workflow.Run, more string) (string, error) {
			if more == "" {
				return "", errOverdraft
			}
			text += more
			return text, nil
		})
		name, err := sign.Receive(w, 0)
		return text + name, err
	}, workflow.Signals(sign, shred), workflow.Queries(draft), workflow.Updates(amend), workflow.ExposeOnly("Start", "_Start", "Result", "Sign", "Draft", "Amend"))
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func same[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func is(t *testing.T, err error, all ...error) {
	t.Helper()
	for _, want := range all {
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func failsByName(t *testing.T, err, want error, name string) {
	t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), name) {
		t.Errorf("got %v, want %v with %s", err, want, name)
	}
}

// shown returns a result or its error as text.
func shown[T any](value T, err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(value)
}

func errorOf[T any](_ T, err error) error { return err }

func firstOf[T any](all iter.Seq2[T, error]) (none T, _ error) {
	for value, err := range all {
		return value, err
	}
	return none, errors.New("there is none")
}
