package coordinator

import (
	"errors"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// withoutQuorum starts a coordinator on a leader whose group answers nothing.
func withoutQuorum(t *testing.T) (*world.World, *Service, *actor.PID) {
	w := world.New(world.Config{Seed: 1})
	t.Cleanup(w.Close)
	system := w.NewHost("n1:1").Boot()
	meta := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*consensus.Subscribe); ok {
			self := &consensus.Peer{Replica: 1}
			ctx.Respond(&consensus.Subscribed{Self: self})
			ctx.Respond(&consensus.LeaderChanged{Leader: self})
		}
	}))
	pid := system.Root.Spawn(Props(Config{Meta: meta, ClusterID: "c"}))
	w.RunFor(time.Millisecond)
	return w, &Service{System: system.ActorSystem, ClusterID: func() string { return "c" }}, pid
}

func TestWaitingCallsAreLimited(t *testing.T) {
	_, s, pid := withoutQuorum(t)
	sink := s.System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {}))
	var last *call
	for range maxCalls {
		last = &call{request: coordapi.ChangesRequest{Wait: coordapi.MaxWait}}
		s.System.Root.RequestWithCustomSender(pid, last, sink)
	}
	if _, err := s.Changes(t.Context(), coordapi.ChangesRequest{}); !errors.Is(err, coordapi.ErrUnavailable) {
		t.Errorf("one call too many: %v", err)
	}
	s.System.Root.Send(pid, &abandoned{last})
	if _, err := s.Changes(t.Context(), coordapi.ChangesRequest{}); err != nil {
		t.Errorf("after a caller has left: %v", err)
	}
	if _, err := s.Changes(t.Context(), coordapi.ChangesRequest{Wait: coordapi.MaxWait + 1}); !errors.Is(err, coordapi.ErrInvalid) {
		t.Errorf("a wait that is too long: %v", err)
	}
}

func TestWaitingKeepAlivesAreLimited(t *testing.T) {
	_, s, pid := withoutQuorum(t)
	refused := 0
	sink := s.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*consensus.Failed); ok {
			refused++
		}
	}))
	for range maxKeepAlives / coordapi.MaxKeepAlives {
		s.System.Root.RequestWithCustomSender(pid, &KeepAlive{Leases: make([]uint64, coordapi.MaxKeepAlives)}, sink)
	}
	_, err := consensus.Reply[*KeptAlive](live.Ask(t.Context(), s.System, pid, &KeepAlive{Leases: []uint64{1}}))
	if !errors.Is(err, consensus.ErrBusy) || refused > 0 {
		t.Errorf("one lease too many: %v; %d earlier ones were refused", err, refused)
	}
	if _, err := s.KeepAliveAll(t.Context(), make([]uint64, coordapi.MaxKeepAlives+1)); !errors.Is(err, coordapi.ErrInvalid) {
		t.Errorf("a request with one lease too many: %v", err)
	}
}

func TestCallEndsAfterItsTime(t *testing.T) {
	w, s, _ := withoutQuorum(t)
	_, err := s.Get(t.Context(), "k")
	if took := w.Now(); !errors.Is(err, coordapi.ErrUnavailable) || took < callTimeout-retries.Max || took > callTimeout+retries.Max {
		t.Errorf("after %v: %v", took, err)
	}
}

func TestTimetableLogsSilenceAndTakesItBack(t *testing.T) {
	table := newTimetable()
	table.add(&metadata.Lease{Id: 1, TtlMs: 10_000}, 0, metadata.MaxLeaseTTL)
	l := table.leases[1]
	at := func(now time.Duration) *metadata.KeepLeases {
		table.advance(now)
		return table.decide(now)
	}
	if c := at(5*time.Second - 1); c != nil || !table.extend(l, 5*time.Second-1) || at(10*time.Second-2) != nil {
		t.Fatalf("a punctual keep-alive needs the log: %v", c)
	}
	silent := at(10 * time.Second)
	if times := silent.GetTimes(); len(times) != 1 || times[0].GetRemainingMs() != 5000 {
		t.Fatalf("after half of the time: %v", silent)
	}
	if table.extend(l, 11*time.Second) {
		t.Fatal("a keep-alive is confirmed while the remaining time is proposed")
	}
	table.committed(silent)
	renewed := at(11 * time.Second)
	if times := renewed.GetTimes(); len(times) != 1 || times[0].GetRemainingMs() != 0 || table.extend(l, 11*time.Second) {
		t.Fatalf("the renewal is %v, or is confirmed before it is committed", renewed)
	}
	if table.committed(renewed); !table.extend(l, 12*time.Second) {
		t.Fatal("the renewal is not confirmed")
	}
	last := at(22*time.Second - 1)
	if table.committed(last); len(last.GetExpired()) > 0 || last.GetTimes()[0].GetRemainingMs() != 1 {
		t.Fatalf("just before the deadline: %v", last)
	}
	if c := at(22 * time.Second); len(c.GetExpired()) != 1 || table.extend(l, 22*time.Second) {
		t.Fatalf("at the deadline: %v, or a keep-alive is still confirmed", c)
	}
}
