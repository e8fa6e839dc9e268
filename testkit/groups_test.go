package testkit_test

import (
	"errors"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestGroupIsRemovedWhileTheStoreIsBusy(t *testing.T) {
	s := testkit.Scenario{
		Nodes: 1, For: 20 * time.Second,
		Disk:     testkit.DiskModel{SyncLatency: testkit.Dist{Min: 20 * time.Millisecond}},
		Workload: testkit.Workload{Groups: 6, Clients: 10, Rate: 100},
	}
	s.Limits.Store.MaxQueueBytes = 1
	removals := map[string]int{}
	s.Setup = func(w *testkit.World) {
		w.On(testkit.Match{Message: (*logstore.Write)(nil)}, func(e testkit.Event) {
			if write := e.Message.(*logstore.Write); write.Remove {
				removals[write.Group]++
			}
		})
		w.Eventually("the store was busy", time.Second, func(testkit.View) error {
			for _, attempts := range removals {
				if attempts > 1 {
					return nil
				}
			}
			return errors.New("no removal was repeated")
		})
	}
	if err := testkit.Find(s, 1); err != nil {
		t.Fatal(err)
	}
}
