//go:build long

package scenarios_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	topics "github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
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

// churn creates, fills, trims and deletes a topic, and fills and trims the topic "orders" meanwhile.
func churn(ctx context.Context, n *node.Node, name string, pause time.Duration) error {
	logs := topiclog.NewClient(n)
	err := n.Topics().Ensure(ctx, name, topics.Config{Partitions: 1})
	for _, name := range []string{name, "orders"} {
		at, appendErr := logs.Append(ctx, name, 0, []byte("tea"), []byte("milk"))
		_, trimErr := logs.Trim(ctx, name, 0, topiclog.Cursor{Offset: at.Offset + 1})
		err = errors.Join(err, appendErr, trimErr, testkit.Sleep(ctx, pause))
	}
	return errors.Join(err, n.Topics().Delete(ctx, name))
}

func TestFiftyBackupsSucceedWhileTopicsComeAndGo(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		w.create("orders", nil)
		w.write("orders", 3, 10)
		isOver, running := false, 0
		for worker := range 4 {
			running++
			w.Node(1+worker%3).Go("churn", func(ctx context.Context, n *node.Node) (err error) {
				defer func() { running-- }()
				for round := 0; !isOver && err == nil; round++ {
					err = churn(ctx, n, fmt.Sprint("brief-", worker, "-", round%2), time.Duration(1+worker)*50*time.Millisecond)
				}
				w.Require("topics come and go", err == nil, "%v", err)
				return nil
			})
		}
		type backup struct {
			file  []byte
			table metadata.State
			ends  map[string]uint64
		}
		var backups []backup
		overtaken := 0
		for len(backups) < 50 && w.Failure() == nil {
			file, table, err := w.saveFileWithPauses(time.Duration(1+len(backups)%5)*20*time.Millisecond, false, func() {})
			w.Require("backup: one succeeds", err == nil, "backup %d: %v", len(backups)+1, err)
			summary, err := recovery.Inspect(bytes.NewReader(file))
			if err != nil {
				w.Fail("backup: it can be read", "%v", err)
				return
			}
			deleted, ends := recovery.DeletedTopics(summary.Logs), map[string]uint64{}
			overtaken += min(len(deleted), 1)
			for _, l := range summary.Logs {
				ends[l.Topic] = l.End
			}
			for _, name := range deleted {
				delete(ends, name)
				table, _, err = table.Apply(1<<20, &metadata.DeleteTopic{Name: name})
				w.Require("the model deletes the topic", err == nil, "%v", err)
			}
			backups = append(backups, backup{file, table, ends})
		}
		isOver = true
		w.RunUntil(func() bool { return running == 0 }, time.Minute)
		t.Logf("a topic was deleted during %d of %d backups", overtaken, len(backups))
		w.Require("deletions overtake backups", overtaken >= 10, "only %d", overtaken)

		for i := 0; i < len(backups) && w.Failure() == nil; i++ {
			b := backups[i]
			w.restore(b.table, func(t recovery.Target) (*recovery.NewCluster, error) {
				return recovery.Restore(bytes.NewReader(b.file), t)
			})
			for topic := range b.table.Topics() {
				_, end, err := topiclog.NewClient(w.Node(1).Running()).Bounds(context.Background(), topic.Name, 0)
				w.Require("restore: each log is whole", err == nil && end.Offset == b.ends[topic.Name], "backup %d, %s: %v: %v", i+1, topic.Name, end, err)
			}
		}
	})
}
