package views

import (
	"fmt"
	"math"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestPagesOfAScanKeepTheirLimits(t *testing.T) {
	for _, c := range []struct{ keys, stateBytes, asked, want int }{
		{5000, 1, math.MaxInt32, maxScanKeys},
		{30, 100_000, math.MaxInt32, 20},
		{30, 100_000, 250_000, 3},
		{3, protocol.MaxState, math.MaxInt32, 1},
		{3, protocol.MaxState, 0, 1},
	} {
		v := &Partition{State: &replica.State{}}
		for i := range c.keys {
			keystates.Set(v.tx(), &keystates.Key{Key: fmt.Sprint(i), State: make([]byte, c.stateBytes)})
		}
		page := v.readKeys(&protocol.ReadKeys{Bytes: uint32(c.asked)})
		if len(page.GetKeys()) != c.want || !page.GetMore() || page.SizeVT() > protocol.MaxRuntimeMessage {
			t.Errorf("%+v: the page has %d keys and %d bytes, and more is %v", c, len(page.GetKeys()), page.SizeVT(), page.GetMore())
		}
	}
}
