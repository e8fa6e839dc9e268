//go:build long

package scenarios_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	topics "github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// smallBucket has a quota.
type smallBucket struct {
	*meteredBucket
	quota int
}

func (b *smallBucket) used() (bytes int) {
	for _, data := range b.Bucket {
		bytes += len(data)
	}
	return bytes
}

func (b *smallBucket) Put(ctx context.Context, name string, data []byte) error {
	if b.used()+len(data) > b.quota {
		return fmt.Errorf("write %s: %w", name, syscall.ENOSPC)
	}
	return b.meteredBucket.Put(ctx, name, data)
}

func (w *savedTopics) scheduleTo(b node.Bucket) {
	w.usual.EncryptTo = nil
	inside.Of(w.World).ScheduleBackups(func(int) config.Backup { return w.usual }, map[string]node.Bucket{firstBucket: b})
	w.RunFor(20 * time.Second)
}

// changeState rewrites a key of the metadata with bytes that don't compress.
func (w *savedTopics) changeState() {
	value := make([]byte, 20_000)
	w.noise.Read(value)
	change := consensus.NewPropose(&metadata.SetConfig{Key: "state", Value: value})
	_, err := consensus.Reply[*consensus.Proposed](w.Node(1).Ask(actors.RaftName(actors.GroupMeta), change, 5*time.Second))
	w.Require("the state changes", err == nil, "%v", err)
}

func (w *savedTopics) allPointsCanBeRestored() {
	for _, p := range w.first.points() {
		err := memory.ReadPoint(w.first, p, nil)
		w.Require("points: all that are listed can be restored", err == nil, "point %d: %v", p.Ticket, err)
	}
}

// fillDestination lets a log outgrow the bucket, and goes on for a number of intervals. It returns the last complete point.
func (w *savedTopics) fillDestination(intervals int) (complete points.Point) {
	for i := 0; i < intervals && w.Failure() == nil; i++ {
		began := w.Now()
		w.write("orders", 2, 100_000)
		w.changeState()
		w.RunFor(began + pointsEvery - w.Now())
		newest := w.first.newest()
		age := w.Now() - newest.Time.Sub(world.Epoch)
		w.Require("points: a full destination doesn't stop them", age <= 2*pointsEvery, "point %d is %v old", newest.Ticket, age)
		if w.logOf("orders").Short == "" {
			complete = newest
		}
	}
	return complete
}

func (w *savedTopics) hasPoint(p points.Point) bool { return slices.Contains(w.first.points(), p) }

func TestLogsThatFillTheDestinationDoNotStopThePoints(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		const keepsComplete = "points: short ones don't push out the last complete one"
		bucket := &smallBucket{w.first, 2_000_000}
		w.scheduleTo(bucket)
		w.create("orders", topics.Settings{})
		w.RunFor(2 * pointsEvery)
		complete := w.fillDestination(3 * int(pointsKeep/pointsEvery))
		w.Require(keepsComplete, w.hasPoint(complete), "point %d is gone", complete.Ticket)
		for _, p := range w.first.points()[1:] {
			age := w.first.newest().Elapsed - p.Elapsed
			w.Require("points: the others expire", age < pointsKeep+3*pointsEvery, "point %d is %v old", p.Ticket, age)
		}
		w.allPointsCanBeRestored()
		message := w.reports(client.CauseBackupShort)
		saysWhy := strings.Contains(message, "the destination is full") && strings.Contains(message, fmt.Sprintf("point %d has outlived", complete.Ticket))
		w.Require("points: the finding says why logs are short", saysWhy, "%s", message)

		bucket.quota *= 100
		w.RunFor(3 * pointsEvery)
		l := w.logOf("orders")
		w.Require("points: logs catch up when there is room", l.Short == "" && l.End.Offset == 6*uint64(pointsKeep/pointsEvery), "%+v", l.Log)
		w.Require("points: a complete one replaces the last", !w.hasPoint(complete), "point %d is still there", complete.Ticket)
		w.allPointsCanBeRestored()
		w.reports()
	})
}

// With the default for backup.keep, no point expires for a week, so the state alone would use up any reserve.
func TestFullDestinationKeepsThePointsFromBefore(t *testing.T) {
	withSavedTopics(t, func(w *savedTopics) {
		w.usual.Keep = 7 * 24 * time.Hour
		w.scheduleTo(&smallBucket{w.first, 2_000_000})
		w.create("orders", topics.Settings{})
		w.RunFor(2 * pointsEvery)
		first := w.first.points()[0]
		complete := w.fillDestination(80)
		for ticket := first.Ticket; ticket <= complete.Ticket; ticket++ {
			isKept := slices.ContainsFunc(w.first.points(), func(p points.Point) bool { return p.Ticket == ticket })
			w.Require("points: none from before the shortage goes early", isKept, "point %d is gone", ticket)
		}
		w.allPointsCanBeRestored()
		w.reports(client.CauseBackupShort)
	})
}

func (w *savedTopics) destinationHas(event []byte) bool {
	return slices.ContainsFunc(w.first.names("data"), func(name string) bool { return bytes.Contains(w.first.Bucket[name], event) })
}

func TestTrimmedEventsOfAQuietLogLeaveTheDestination(t *testing.T) {
	for name, keptIn := range map[string]uint32{"in the same extent": 0, "in the same object": 1} {
		t.Run(name, func(t *testing.T) {
			withSavedTopics(t, func(w *savedTopics) {
				ctx, n := context.Background(), w.Node(1).Running()
				err := n.Topics().Ensure(ctx, "orders", topics.Config{Partitions: 2})
				w.Require("the topic is created", err == nil, "%v", err)
				secret, kept := make([]byte, 100), make([]byte, 100) // random bytes are stored as they are
				w.noise.Read(secret)
				w.noise.Read(kept)
				_, err = topiclog.NewClient(n).Append(ctx, "orders", 0, secret)
				w.Require("the append succeeds", err == nil, "%v", err)
				_, err = topiclog.NewClient(n).Append(ctx, "orders", keptIn, kept)
				w.Require("the append succeeds", err == nil, "%v", err)
				w.scheduleTo(w.first)
				w.RunFor(3 * pointsEvery)
				w.Require("the event is saved", w.destinationHas(secret[8:40]), "it isn't")

				_, err = topiclog.NewClient(w.Node(1).Running()).Trim(ctx, "orders", 0, topiclog.Cursor{Offset: 1})
				w.Require("the trim succeeds", err == nil, "%v", err)
				w.RunFor(pointsKeep*13/10 + 3*pointsEvery)
				w.Require("points: trimmed events leave the destination", !w.destinationHas(secret[8:40]), "the event is still there")
				w.Require("points: the other events stay", w.destinationHas(kept[8:40]), "the event is gone")
				w.allPointsCanBeRestored()

				before := w.logOf("orders")
				w.RunFor(pointsKeep)
				w.Require("points: an idle log uploads nothing", slices.Equal(before.Extents, w.logOf("orders").Extents), "%+v", before)
			})
		})
	}
}

func TestRestoreKeepsAStartInsideABatch(t *testing.T) {
	for _, source := range []string{"point", "file"} {
		t.Run(source, func(t *testing.T) {
			withSavedTopics(t, func(w *savedTopics) {
				ctx := context.Background()
				w.scheduleTo(w.first)
				w.create("orders", topics.Settings{})
				logs := topiclog.NewClient(w.Node(1).Running())
				_, err := logs.Append(ctx, "orders", 0, []byte("tea"), []byte("milk"), []byte("honey"))
				w.Require("the append succeeds", err == nil, "%v", err)
				w.RunFor(2 * pointsEvery)
				_, err = logs.Trim(ctx, "orders", 0, topiclog.Cursor{Offset: 2})
				w.Require("the trim succeeds", err == nil, "%v", err)
				w.RunFor(2 * pointsEvery)
				if source == "file" {
					file, table, err := w.saveFile(false, func() {})
					w.Require("backup: one succeeds", err == nil, "%v", err)
					w.restore(table, func(t recovery.Target) (*recovery.NewCluster, error) {
						return recovery.Restore(bytes.NewReader(file), t)
					})
				} else {
					machine := &metadata.Machine{}
					point, err := points.Open(ctx, w.first.Bucket, w.first.newest())
					if err == nil {
						_, err = points.Replay(ctx, point, point.Chains[0], machine, nil, applier.ReplayerOfSnapshot)
					}
					w.Require("points: the newest can be restored", err == nil, "%v", err)
					w.restore(machine.State(), func(t recovery.Target) (*recovery.NewCluster, error) { return recovery.RestorePoint(ctx, point, t) })
				}
				page, err := topiclog.NewClient(w.Node(2).Running()).Fetch(ctx, "orders", 0, topiclog.Cursor{}, 1000, 0)
				isExact := err == nil && len(page.Events) == 1 && string(page.Events[0].Data) == "honey"
				w.Require("restore: deleted events stay deleted", isExact, "%d events from %v: %v", len(page.Events), page.Start, err)
			})
		})
	}
}
