//go:build long

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

func TestBackupLeavesOutATopicThatIsDeletedMeanwhile(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		ctx := context.Background()
		w.create("orders", nil)
		w.write("orders", 3, 10)
		w.create("empty", nil)
		w.create("replaced", nil)
		w.write("replaced", 1, 10)
		file, table, err := w.saveFile(false, func() {
			topics := w.Node(1).Running().Topics()
			err := errors.Join(topics.Delete(ctx, "empty"), topics.Delete(ctx, "replaced"))
			w.Require("the topics are deleted", err == nil, "%v", err)
			w.create("replaced", nil)
		})
		w.Require("backup: one succeeds", err == nil, "%v", err)

		deleted := []string{"empty", "replaced"}
		summary, err := recovery.Inspect(bytes.NewReader(file))
		w.Require("backup: it can be read", err == nil, "%v", err)
		isNamed := slices.Equal(recovery.DeletedTopics(summary.Logs), deleted) && len(summary.UnsavedTopics) == 0
		w.Require("backup: it names the deleted topics", isNamed, "%+v", summary)

		for _, name := range deleted {
			table, _, err = table.Apply(1<<20, &metadata.DeleteTopic{Name: name})
			w.Require("the model deletes the topic", err == nil, "%v", err)
		}
		w.restore(table, func(t recovery.Target) (*recovery.NewCluster, error) {
			return recovery.Restore(bytes.NewReader(file), t)
		})
		n := w.Node(1).Running()
		for _, name := range deleted {
			_, err := n.Topics().Describe(ctx, name)
			w.Require("restore: a deleted topic stays deleted", errors.Is(err, ringactor.ErrNotFound), "%s: %v", name, err)
		}
		_, end, err := topiclog.NewClient(n).Bounds(ctx, "orders", 0)
		w.Require("restore: the other topic is whole", err == nil && end.Offset == 3, "%v: %v", end, err)
	})
}
