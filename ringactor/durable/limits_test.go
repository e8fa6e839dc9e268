package durable

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

func TestLastReminderOfAPartition(t *testing.T) {
	p := newPartitionState(t)
	b := newBatch(p.state, add, p.now)
	b.entry.Added = make([]*Reminder, MaxReminders-1) // only their number counts
	for _, c := range []struct {
		command string
		want    partition.Code
	}{{"remind", 0}, {"remind", partition.CodeBusy}, {"cancel", 0}, {"remind", 0}} {
		wantCode(t, b.evaluate(p.request(1, "a", wrapperspb.String(c.command))), c.want)
	}
}

func TestBytesOfOpenRequestsAreLimited(t *testing.T) {
	s := newSolo(t, Config{Handler: add, MaxOpenBytes: 4 << 10})
	for range 2 { // their room is free again once they are answered
		requests := make([]*Request, 5)
		for i := range requests {
			requests[i] = s.request(fmt.Sprint(i), "", wrapperspb.Bytes(make([]byte, 1020)))
		}
		wantCode(t, s.run(requests...), partition.CodeBusy)
		wantCode(t, s.replies[s.number-1], 0)
	}
}

func TestOpenRequestsAreLimited(t *testing.T) {
	for keys, limit := range map[int]int{1: 6144, 2: 8192} {
		s := newSolo(t, Config{Handler: add})
		requests := make([]*Request, limit+1)
		for i := range requests {
			requests[i] = s.request(fmt.Sprint(i%keys), "", wrapperspb.Int64(1))
		}
		wantCode(t, s.run(requests...), partition.CodeBusy)
		wantCode(t, s.replies[s.number-1], 0)
	}
}
