package turn

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// This is golden data of feature level 6.
func TestWritersInputsAndPrincipalsKeepTheirFormats(t *testing.T) {
	pay, _ := protocol.Pack(plain.NewType("go.till.Pay", plain.For[struct{ Cents, Tax int }]()).Of([]byte(`{"Cents":5}`), nil))
	if _, err := consensus.Unpack(pay); err != nil || pay.GetTypeUrl() != "~1F6HjoG6/go.till.Pay" {
		t.Errorf("a program that knows no writers gets %s: %v", pay.GetTypeUrl(), err)
	}
	b := NewBatch(&Partition{}, Start{})
	both := consensus.Pack(&transactions.Transaction{Steps: []*transactions.Step{{Kind: "till", Key: "a", Message: pay}}})
	for golden, record := range map[string]proto.Message{
		"39e47a0fffff6f7005": &replies.RequestID{Input: b.ids.inputHash(&Request{ID: []byte("1"), Message: pay})},
		"41ebaf6ab0472d487b": &replies.OpenRequest{Input: b.ids.inputHash(&Request{ID: []byte("1"), Message: both})},
		"5a03616e6e6001":     &transactions.Hop{Principal: "ann", FromKey: true},
	} {
		if got := fmt.Sprintf("%x", consensus.Pack(record).GetValue()); got != golden {
			t.Errorf("%T is now %s", record, got)
		}
	}
}
