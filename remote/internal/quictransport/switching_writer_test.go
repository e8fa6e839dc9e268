package quictransport

import (
	"bytes"
	"testing"

	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// backlog is an outbox that hands out its bytes in full fills.
type backlog struct {
	transport.Outbox
	bytes.Buffer
}

func (b *backlog) Fill(dst []byte) []byte { return append(dst, b.Next(fullFillBytes)...) }

func TestGatherLeavesALongQueueInTheOutbox(t *testing.T) {
	for waiting, want := range map[int]int{0: 0, 100: 100, 70 << 10: 70 << 10, 1 << 20: gatherBytes} {
		all := make([]byte, waiting)
		for i := range all {
			all[i] = byte(i % 251)
		}
		out := &backlog{}
		out.Write(all)
		if got := gather(out.Fill(nil), out); !bytes.Equal(got, all[:want]) || out.Len() != waiting-want {
			t.Errorf("of %d bytes, %d were gathered and %d are left, want the first %d", waiting, len(got), out.Len(), want)
		}
	}
}
