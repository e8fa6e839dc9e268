package split

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestAChildLearnsWhatAnErasureRemoves(t *testing.T) {
	e := &entry.Entry{
		Effects:  []*entry.Change{entry.RemoveEvent(7)},
		Answered: []*replies.Answered{{NodeId: 1, Replies: []*protocol.Reply{{Number: 1}, {Number: 2}}, KeyHashes: []uint32{0, 9}}},
	}
	if got := changesOf(e, &store.Tx{}, &keymap.Share{Modulus: 2, Partition: 1}, false); len(got) != 1 || !proto.Equal(got[0], e) {
		t.Errorf("the child gets %v, want %v", got, e)
	}
}
