package fetch

import (
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

func TestManyWaitingReadsNameTheirLargestUser(t *testing.T) {
	ts := NewTails(t.Context(), nil, nil)
	for partition := range uint32(maxTails * 4 / 5) {
		ts.byKey[topic.Key{Topic: "orders", Partition: partition}] = []*tail{{user: "greedy"}}
	}
	if p := ts.Problem(); !strings.Contains(p.Message, "at whose ends they wait") || !strings.Contains(p.Private, "greedy") {
		t.Errorf("the node reports %+v", p)
	}
}
