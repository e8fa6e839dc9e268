package kindclient

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/wire/protocol"
)

func TestAnUnknownRequestIsKnownByItsReason(t *testing.T) {
	const released = "the leader runs an older version: invalid request"
	for _, c := range []struct {
		reason, text string
		want         bool
	}{
		{protocol.ReasonUnknownRequest, "any text", true},
		{"", released, true},
		{"", "any text", false},
		{"another", released, false},
	} {
		if got := IsUnknownRequest(protocol.NewFailed(partition.CodeInvalid, c.reason, c.text).AsError()); got != c.want {
			t.Errorf("reason %q and text %q: got %t, want %t", c.reason, c.text, got, c.want)
		}
	}
}
