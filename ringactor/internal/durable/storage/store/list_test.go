package store_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

var (
	texts  = store.Declare(store.Spec[*fixture.Note]{ID: 248, Key: (*fixture.Note).GetKey, Owner: (*fixture.Note).GetKey, Lists: []*store.List[*fixture.Note]{byWord}})
	byWord = &store.List[*fixture.Note]{ID: 249, Keys: func(n *fixture.Note) (all []string) {
		for word := range strings.FieldsSeq(string(n.GetState())) {
			all = append(all, word+":"+n.GetKey())
		}
		slices.Sort(all)
		return slices.Compact(all)
	}}
)

func TestAListHasThePositionsOfThePresentRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var changed, fresh store.Tx
		for range rapid.IntRange(1, 12).Draw(t, "changes") {
			key := rapid.SampledFrom([]string{"a", "b"}).Draw(t, "key")
			if text := rapid.StringMatching(`([w-z] ){0,4}|delete`).Draw(t, "text"); text == "delete" {
				texts.Delete(&changed, key)
			} else {
				texts.Put(&changed, note(key, text))
			}
		}
		var got, want []string
		for n := range texts.Range(&changed, "", "") {
			texts.Put(&fresh, n)
			want = append(want, byWord.Keys(n)...)
		}
		for at := range byWord.Rows(&changed).Range("", "") {
			got = append(got, at)
		}
		if slices.Sort(want); !slices.Equal(got, want) || changed.Bytes() != fresh.Bytes() {
			t.Errorf("the list has %q and %d bytes, want %q and %d", got, changed.Bytes(), want, fresh.Bytes())
		}
	})
}
