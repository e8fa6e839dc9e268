package worlds_test

import (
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
	repeated := 0
	s.Setup = func(w *testkit.World) {
		removed := map[string]bool{}
		w.On(testkit.Match{Message: (*logstore.Write)(nil)}, func(e testkit.Event) {
			if write := e.Message.(*logstore.Write); write.Remove {
				if removed[write.Group] {
					repeated++
				}
				removed[write.Group] = true
			}
		})
	}
	// Whether a removal meets a busy store depends on the seed.
	if err := testkit.Find(s, 5); err != nil {
		t.Fatal(err)
	}
	if repeated == 0 {
		t.Error("no removal was repeated")
	}
}
