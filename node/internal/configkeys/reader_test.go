package configkeys

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestAllReadsEveryPageOrFails(t *testing.T) {
	const keys = metadata.MaxPage + 1
	machine := metadata.New()
	for i := range uint64(2 * keys) {
		set := &metadata.SetConfig{Key: fmt.Sprintf("%d/%05d", i%2, i/2)}
		if _, err := machine.Apply(consensus.Entry{Index: i + 1, Command: set}); err != nil {
			t.Fatal(err)
		}
	}
	answers := 3
	read := Reader(func(_ context.Context, q *consensus.Query) (*consensus.Answer, error) {
		if answers == 0 {
			return nil, consensus.ErrBusy
		}
		answers--
		request, err := consensus.Unpack(q.GetRequest())
		if err != nil {
			return nil, err
		}
		result, err := machine.Query(request)
		return &consensus.Answer{Result: consensus.Pack(result)}, err
	})
	all, err := read.All(t.Context(), "0/")
	if err != nil || len(all) != keys || all[keys-1].Key != fmt.Sprintf("0/%05d", keys-1) {
		t.Errorf("got %d of %d keys, and the error %v", len(all), keys, err)
	}
	if _, err := read.All(t.Context(), "1/"); !errors.Is(err, consensus.ErrBusy) {
		t.Errorf("the second page has failed, and the error is %v", err)
	}
}

func TestSecretsAreHidden(t *testing.T) {
	machine, keys := metadata.New(), []string{"a", HiddenPrefix + "x", archive.KeyPrefix + "keys/1", archive.KeyPrefix + "state", "z"}
	for i, key := range keys {
		if _, err := machine.Apply(consensus.Entry{Index: uint64(i + 1), Command: &metadata.SetConfig{Key: key}}); err != nil {
			t.Fatal(err)
		}
	}
	read := Reader(func(_ context.Context, q *consensus.Query) (*consensus.Answer, error) {
		request, _ := consensus.Unpack(q.GetRequest())
		result, err := machine.Query(request)
		if err != nil {
			return nil, err
		}
		return &consensus.Answer{Result: consensus.Pack(result)}, nil
	})
	page, err := read.List(t.Context(), &metadata.ListConfig{After: "a", Limit: 1}, false)
	if err != nil || len(page.Entries) != 1 || page.Entries[0].Key != "z" {
		t.Errorf("the list goes on with %+v, error %v", page, err)
	}
	if e, err := read.Get(t.Context(), keys[2], false); err == nil {
		t.Errorf("a reader gets %+v", e)
	}
}
