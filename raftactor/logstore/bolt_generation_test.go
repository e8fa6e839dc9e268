package logstore

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
)

func TestRaisedGenerationOutlastsAClockThatIsBehind(t *testing.T) {
	dir, opts := t.TempDir(), BoltOptions{NodeID: 1, DirectoryID: actors.ID{1}, NowMs: 100}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store, err := OpenBolt(dir, opts)
	must(err)
	raise := store.(*bolt).RaiseGeneration
	if raise(100) == nil {
		t.Error("the generation was raised to the one that it had")
	}
	must(raise(5_000))
	id := store.Identity()
	id.ClusterID = "cluster"
	must(store.SetIdentity(id, nil))
	if raise(6_000) == nil {
		t.Error("the generation of a directory that is in use was raised")
	}
	must(store.Close())

	store, err = OpenBolt(dir, opts)
	must(err)
	if id := store.Identity(); id.Generation != 5_001 || id.PreviousGeneration != 5_000 || id.ClusterID != "cluster" {
		t.Errorf("identity %+v, want generation 5001 after 5000", id)
	}
	must(store.Close())
}
