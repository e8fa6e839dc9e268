package cluster

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// fakeMajority counts its commits. A check sees those that came before it began, and then takes its time.
type fakeMajority struct {
	committed, checks atomic.Uint64
	isGone            atomic.Bool
	isOutOfTouch      atomic.Bool
}

func (m *fakeMajority) snapshots(checkTime func() time.Duration) *Snapshots {
	return &Snapshots{
		confirm: func() (*metadataCopy, error) {
			m.checks.Add(1)
			seen := &metadataCopy{State: &metadata.State{}, Index: m.committed.Load()}
			<-time.After(checkTime())
			if m.isGone.Load() {
				return seen, errNoMajority
			}
			return seen, nil
		},
		view: func() *View {
			return &View{copy: &metadataCopy{State: &metadata.State{}, MayBeStale: m.isOutOfTouch.Load()}}
		},
	}
}

// Checks take up to two seconds here, and some fail, as on a starved machine.
func TestClientSeesItsOwnChangeHoweverSlowTheMajorityIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients, changes = 1000, 20
		var m fakeMajority
		dice := rand.New(rand.NewPCG(1, 0))
		ss := m.snapshots(func() time.Duration {
			m.isGone.Store(m.checks.Load()%5 == 0)
			return time.Duration(dice.Int64N(int64(2 * time.Second)))
		})
		var all sync.WaitGroup
		for i := range uint64(clients) {
			all.Go(func() {
				pauses := rand.New(rand.NewPCG(2, i))
				for range changes {
					<-time.After(time.Duration(pauses.Int64N(int64(time.Second))))
					own := m.committed.Add(1)
					if s, err := ss.Latest(t.Context()); err != nil || s.IsStale || s.copy.Index < own {
						t.Errorf("after change %d the client gets %+v: %v", own, s.copy, err)
						return
					}
				}
			})
		}
		all.Wait()
		if checks := m.checks.Load(); checks > clients*changes/100 {
			t.Errorf("%d requests have caused %d checks", clients*changes, checks)
		}
	})
}

func TestOnlyANodeThatIsOutOfTouchAnswersFromAnOldCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m fakeMajority
		m.isGone.Store(true)
		ss := m.snapshots(func() time.Duration { return checkTimeout })
		defer synctest.Sleep(3 * checkTimeout) // the last checks end
		if _, err := ss.Latest(t.Context()); err == nil {
			t.Error("a node that hears the leader has answered without it")
		}

		m.isOutOfTouch.Store(true)
		began := time.Now()
		s, err := ss.Latest(t.Context())
		if err != nil || !s.IsStale || time.Since(began) > outOfTouchWait {
			t.Fatalf("got %+v after %v: %v", s, time.Since(began), err)
		}
		if _, err := s.Log("orders"); !errors.Is(err, kerr.LeaderNotAvailable) {
			t.Errorf("an old copy says of a topic that it lacks: %v", err)
		}
		if _, err := ss.Confirmed(t.Context()); err == nil {
			t.Error("an old copy counts as confirmed")
		}
	})
}
