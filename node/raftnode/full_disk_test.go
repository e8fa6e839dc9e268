package raftnode

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

func (h *host) setQuota(bytes int64) {
	model := h.disk.Model()
	model.Quota = bytes
	h.disk.SetModel(model)
}

func TestFullDiskIsAFaultUntilThereIsRoom(t *testing.T) {
	for name, leader := range map[string]uint64{"follower": 1, "leader": 3} {
		t.Run(name, func(t *testing.T) {
			faults := make(chan error, 100)
			simulate(t, Config{OnFault: func(err error) { faults <- err }}, func(w *world) {
				h := w.members[2]
				w.must(h.change((*Node).TransferLeadership, leader))
				h.setQuota(1)
				w.members[0].works()
				_ = h.reportsFault(faults, ErrDiskFull, 5*time.Second)
				h.setQuota(0)
				w.RunFor(5 * time.Second)
				w.must(h.Fault())
			})
		})
	}
}

func TestBrieflyFullDiskIsNoFault(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		h := w.members[2]
		w.must(h.change((*Node).TransferLeadership, 1))
		h.setQuota(1)
		w.members[0].works()
		w.RunFor(100 * time.Millisecond)
		h.setQuota(0)
		w.require("a write was refused", h.report().GetDiskFull(), "the status names no full disk")
		w.RunUntil(func() bool { return h.Fault() != nil }, 10*time.Second)
		w.must(h.Fault())
	})
}

func TestErrorsNameTheFullDisk(t *testing.T) {
	simulate(t, Config{}, func(w *world) {
		w.must(w.members[0].change((*Node).TransferLeadership, 1))
		for _, h := range w.members {
			h.setQuota(1)
		}
		w.possible++
		err := w.members[1].tell(w.members[0], consensus.NewPropose(wrapperspb.Int64(1)))
		w.want(err, consensus.ErrUnknownOutcome)
		w.require("an error names the disk", strings.Contains(err.Error(), "the disk of node 1 is full"), "got %v", err)
		w.RunFor(20 * time.Second)
		for _, h := range w.members {
			w.want(h.call(h.count), ErrDiskFull)
		}
		for _, h := range w.members {
			h.setQuota(0)
		}
	})
}
