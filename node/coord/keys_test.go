package coord_test

import (
	"context"
	"errors"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// restorable is a cluster at revision 7, which has a change after every revision.
type restorable struct {
	coordapi.Backend[coord.Entry, coord.Update, coord.Txn]
	id string
}

func (r *restorable) List(context.Context, string, string, int) (coordapi.Page[coord.Entry], error) {
	return coordapi.Page[coord.Entry]{Revision: 7, Cluster: r.id}, nil
}

func (r *restorable) Changes(_ context.Context, asked coordapi.ChangesRequest) (coordapi.Changes[coord.Update], error) {
	return coordapi.Changes[coord.Update]{Updates: []coord.Update{{Revision: asked.After + 1}}, Revision: asked.After + 1, Cluster: r.id}, nil
}

func TestWatchNoticesARestoreBeforeItsFirstRequest(t *testing.T) {
	cluster := &restorable{id: "first"}
	c := coord.New(cluster, coordapi.RealTime{})
	list := func() uint64 {
		_, revision, err := c.List(t.Context(), "")
		if err != nil {
			t.Fatal(err)
		}
		return revision
	}
	watch := func(after uint64, want error) uint64 {
		t.Helper()
		for update, err := range c.Watch(t.Context(), "", after) {
			if !errors.Is(err, want) {
				t.Errorf("after revision %d in the %s cluster: got %v, want %v", after, cluster.id, err, want)
			}
			return update.Revision
		}
		return 0
	}
	listed := list()
	watched := watch(listed, nil)
	cluster.id = "restored"
	watch(listed, coord.ErrHistoryLost)
	watch(watched, coord.ErrHistoryLost)
	watch(list(), nil)
}
