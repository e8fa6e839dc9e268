package keystates

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// The keys are unsorted, some occur twice, and some are deleted.
func TestSetAllEqualsSetForEachKey(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	var got, want store.Tx
	for round := range 50 {
		keys := make([]*Key, r.IntN(3*manyKeys))
		for i := range keys {
			keys[i] = &Key{Key: fmt.Sprint(r.IntN(1000)), State: bytes.Repeat([]byte{byte(i)}, r.IntN(4))}
			Set(&want, keys[i])
		}
		SetAll(&got, keys)
		if got.Summary() != want.Summary() || !maps.EqualFunc(maps.Collect(From(&got, "")), maps.Collect(From(&want, "")), bytes.Equal) {
			t.Fatalf("the states differ after round %d with %d keys", round, len(keys))
		}
	}
}
