package leader

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestBytesOfOpenRequestsAreLimited(t *testing.T) {
	s := newSolo(t, options{Handler: add, MaxOpenBytes: 4 << 10})
	for range 2 { // their room is free again once they are answered
		requests := make([]*protocol.Request, 5)
		for i := range requests {
			requests[i] = s.request(fmt.Sprint(i), "", wrapperspb.Bytes(make([]byte, 1020)))
		}
		fixture.WantCode(t, s.run(requests...), partition.CodeBusy)
		fixture.WantCode(t, s.replies[s.number-1], 0)
	}
}

func TestOpenRequestsAreLimited(t *testing.T) {
	for keys, limit := range map[int]int{1: 6144, 2: 8192} {
		s := newSolo(t, options{Handler: add})
		requests := make([]*protocol.Request, limit+1)
		for i := range requests {
			requests[i] = s.request(fmt.Sprint(i%keys), "", wrapperspb.Int64(1))
		}
		fixture.WantCode(t, s.run(requests...), partition.CodeBusy)
		fixture.WantCode(t, s.replies[s.number-1], 0)
	}
}
