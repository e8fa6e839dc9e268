package applier

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

func TestDecodedCommandIsUsedForItsOwnEntryOnly(t *testing.T) {
	a := &applier{instance: 7, decoded: []Decoded{{1, wrapperspb.String("1")}, {2, wrapperspb.String("2")}, {4, wrapperspb.String("4")}}}
	packed := consensus.Pack(wrapperspb.String("from the log"))
	for _, c := range []struct {
		origin, number uint64
		want           string
	}{{8, 1, "from the log"}, {7, 2, "2"}, {7, 3, "from the log"}, {7, 4, "4"}, {7, 5, "from the log"}} {
		got, err := a.unpack(&Result{Origin: c.origin, Number: c.number}, wire.Command{URL: []byte(packed.GetTypeUrl()), Value: packed.GetValue()})
		if err != nil || got.(*wrapperspb.StringValue).GetValue() != c.want {
			t.Errorf("proposal %d of instance %d: got %v, %v; want %q", c.number, c.origin, got, err, c.want)
		}
	}
}
