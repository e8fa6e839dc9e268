//go:build long

package scenarios_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

const (
	firstBucket, secondBucket = "s3://first", "s3://second"

	pointsEvery = 5 * time.Second
	pointsKeep  = 28 * pointsEvery
	// checkedWithin is the time between two checks, and the time that a finding takes to show.
	checkedWithin = pointsKeep/7 + 3*time.Second
)

// meteredBucket counts what a cluster asks of it.
type meteredBucket struct {
	memory.Harmed
	data, manifests, read, reads int
}

func (b *meteredBucket) Put(ctx context.Context, name string, data []byte) error {
	if strings.Contains(name, "/points/") {
		b.manifests += len(data)
	} else {
		b.data += len(data)
	}
	return b.Harmed.Put(ctx, name, slices.Clone(data))
}

func (b *meteredBucket) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	b.read, b.reads = b.read+int(length), b.reads+1
	return b.Harmed.Get(ctx, name, offset, length)
}

func (b *meteredBucket) points() []points.Point {
	all, _ := points.List(context.Background(), b) // it never fails
	return all
}

func (b *meteredBucket) newest() (p points.Point) {
	if all := b.points(); len(all) > 0 {
		p = all[len(all)-1]
	}
	return p
}

// names returns the objects in a folder of the series, the oldest first.
func (b *meteredBucket) names(folder string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.Bucket)), func(name string) bool { return !strings.Contains(name, "/"+folder+"/") })
}

// pointsWorld is a cluster of three nodes that each have their own settings for backups.
type pointsWorld struct {
	*testkit.World
	first, second *meteredBucket
	key, newKey   *age.X25519Identity
	usual         config.Backup
	settings      map[int]config.Backup
}

func withPoints(t *testing.T, kind ringactor.Kind, script func(*pointsWorld)) {
	withPointsOfKinds(t, []ringactor.Kind{kind}, script)
}

func withPointsOfKinds(t *testing.T, kinds []ringactor.Kind, script func(*pointsWorld)) {
	t.Parallel()
	rareTicks := func(_ int, cfg *node.Config) { // so that hours pass quickly
		cfg.Raft.Heartbeat, cfg.Raft.ElectionTimeoutMin, cfg.Gossip.ProtocolPeriod = 500*time.Millisecond, 1500*time.Millisecond, 5*time.Second
		cfg.WipeWithin = wipeWithin
	}
	testkit.Run(t, testkit.Scenario{For: time.Second, Configure: rareTicks, Kinds: kinds, Setup: func(world *testkit.World) {
		newBucket := func() *meteredBucket {
			return &meteredBucket{Harmed: memory.Harmed{Bucket: memory.Bucket{}, Harms: map[string]memory.Harm{}}}
		}
		w := &pointsWorld{World: world, first: newBucket(), second: newBucket(), settings: map[int]config.Backup{}}
		w.key, _ = age.GenerateX25519Identity() // crypto/rand never fails
		w.newKey, _ = age.GenerateX25519Identity()
		w.usual = config.Backup{To: firstBucket, Every: pointsEvery, Keep: pointsKeep, EncryptTo: []string{w.key.Recipient().String()}}
		inside.Of(world).ScheduleBackups(func(id int) config.Backup { return w.settings[id] }, map[string]node.Bucket{firstBucket: w.first, secondBucket: w.second})
		w.RunFor(10 * time.Second)
		w.Await("the kind is placed", time.Minute, testkit.Placed)
		script(w)
	}})
}

// roll restarts one node after the other with other settings, and lets each lead the metadata for a while.
func (w *pointsWorld) roll(settings config.Backup, ids ...int) {
	for _, id := range ids {
		n := w.Node(id)
		w.settings[id] = settings
		n.Crash(testkit.KeepPageCache)
		n.Restart()
		stage.Until(w.World, "the node leads", time.Minute, func() error {
			transfer := &consensus.TransferLeadership{ToReplica: n.Replica()}
			_, err := consensus.Reply[*consensus.LeadershipTransferred](n.Ask(actors.RaftName(actors.GroupMeta), transfer, 5*time.Second))
			return err
		})
		w.RunFor(3 * pointsEvery)
	}
}

// reports requires the causes of the findings about backups, and returns their messages.
func (w *pointsWorld) reports(want ...client.Cause) (messages string) {
	answer, err := w.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
	var got []client.Cause
	if d, ok := answer.(*client.Diagnosis); ok {
		for _, f := range d.Findings {
			if strings.HasPrefix(string(f.Cause), "backup_") {
				got, messages = append(got, f.Cause), messages+f.Message+"\n"
			}
		}
	}
	w.Require("points: the findings are right", err == nil && slices.Equal(got, want), "got %v, want %v: %s%v", got, want, messages, err)
	return messages
}

// goesOn requires a further point in a bucket, which just these keys open.
func (w *pointsWorld) goesOn(b *meteredBucket, keys ...age.Identity) {
	before := b.newest()
	w.RunFor(2 * pointsEvery)
	w.Require("points: the schedule goes on", b.newest().Ticket > before.Ticket, "point %d is still the newest", before.Ticket)
	err := memory.ReadPoint(b, b.newest(), keys)
	w.Require("points: the newest can be restored", err == nil, "%v", err)
	w.Require("points: they stay encrypted", len(keys) == 0 || memory.ReadPoint(b, b.newest(), nil) != nil, "point %d needs no key", b.newest().Ticket)
}

func (w *pointsWorld) marksJustTheBroken() {
	marked, _ := points.Marked(context.Background(), w.first, w.first.newest().Series)
	for _, p := range w.first.points() {
		err := memory.ReadPoint(w.first, p, packing.Keys{w.key, w.newKey})
		w.Require("points: just the broken ones are marked", marked.Has(p.Ticket) == (err != nil), "%v are marked, and point %d gives %v", marked, p.Ticket, err)
	}
}

func TestLossesInTheBucketAreReportedAndHealed(t *testing.T) {
	for harm, within := range map[memory.Harm]time.Duration{
		memory.Archived: pointsEvery + 3*time.Second, memory.Deleted: pointsEvery + 3*time.Second,
		memory.Garbled: checkedWithin, memory.Refused: checkedWithin + 6*pointsEvery,
	} {
		t.Run(string(harm), func(t *testing.T) {
			withPoints(t, blobKind(2), func(w *pointsWorld) {
				w.roll(w.usual, 1, 2, 3)
				w.reports()
				w.first.Harms[w.first.names("data")[0]] = harm
				w.RunFor(within)
				w.marksJustTheBroken()
				w.goesOn(w.first, w.key)
				if harm == memory.Refused { // each check also reports its errors for a while
					return
				}
				w.reports(client.CauseBackupDamaged)
				w.roll(w.usual, 1, 2, 3)
				w.reports(client.CauseBackupDamaged)
				w.RunFor(pointsKeep - checkedWithin)
				w.reports()
				w.Require("the markers expire", len(w.first.names("broken")) == 0, "%v", w.first.names("broken"))
			})
		})
	}
}

func TestLossesOfOlderPointsAreReported(t *testing.T) {
	for _, folder := range []string{"data", "points"} {
		for _, harm := range []memory.Harm{memory.Deleted, memory.Garbled} {
			t.Run(fmt.Sprint(folder, " ", harm), func(t *testing.T) {
				withPoints(t, blobKind(2), func(w *pointsWorld) {
					w.roll(w.usual, 1, 2, 3)
					w.usual.EncryptTo = []string{w.newKey.Recipient().String()} // so that new chains begin
					w.roll(w.usual, 1, 2, 3)
					w.first.Harms[w.first.names(folder)[2]] = harm
					w.RunFor(checkedWithin)
					w.reports(client.CauseBackupDamaged)
					w.marksJustTheBroken()
					clear(w.first.Harms) // the operator brings the object back
					w.RunFor(checkedWithin)
					w.reports()
					w.marksJustTheBroken()
				})
			})
		}
	}
}

func TestASecondLossIsReportedWithItsOwnCause(t *testing.T) {
	withPoints(t, blobKind(2), func(w *pointsWorld) {
		w.roll(w.usual, 1, 2, 3)
		w.first.Harms[w.first.names("data")[0]] = memory.Deleted
		w.RunFor(checkedWithin)
		manifests := w.first.names("points")
		later := manifests[len(manifests)-2]
		w.first.Harms[later] = memory.Garbled
		w.RunFor(checkedWithin)
		message := w.reports(client.CauseBackupDamaged)
		w.Require("the finding names the new loss", strings.Contains(message, later), "%s lacks %s", message, later)
	})
}

// That is also what nodes see whose directories have one path, but aren't shared.
func TestAnEmptiedDestinationIsReported(t *testing.T) {
	withPoints(t, blobKind(2), func(w *pointsWorld) {
		w.roll(w.usual, 1, 2, 3)
		clear(w.first.Bucket)
		w.goesOn(w.first, w.key)
		w.reports(client.CauseBackupDamaged)
	})
}

func TestOneNodeCannotChangeTheBackups(t *testing.T) {
	for text, change := range map[string]func(*pointsWorld, *config.Backup){
		"no backup.encrypt_to":      func(_ *pointsWorld, b *config.Backup) { b.EncryptTo = nil },
		"another backup.encrypt_to": func(w *pointsWorld, b *config.Backup) { b.EncryptTo = []string{w.newKey.Recipient().String()} },
		"no backup.to":              func(_ *pointsWorld, b *config.Backup) { *b = config.Backup{} },
		"another backup.to":         func(_ *pointsWorld, b *config.Backup) { b.To = secondBucket },
		"a shorter backup.keep":     func(_ *pointsWorld, b *config.Backup) { b.Keep = b.Every },
		"a longer backup.every":     func(_ *pointsWorld, b *config.Backup) { b.Every = b.Keep },
	} {
		t.Run(text, func(t *testing.T) {
			withPoints(t, blobKind(2), func(w *pointsWorld) {
				w.roll(w.usual, 1, 2, 3)
				odd, oldest := w.usual, w.first.points()[0]
				change(w, &odd)
				w.roll(odd, 2)
				w.goesOn(w.first, w.key)
				w.Require("points: none expires early", w.first.points()[0] == oldest, "point %d is gone", oldest.Ticket)
				w.Require("points: they stay in one bucket", len(w.second.Bucket) == 0, "%v", w.second.points())
				message := w.reports(client.CauseBackupSkew)
				w.Require("the finding names the setting", strings.Contains(message, text+" on node 2"), "%s", message)
				w.roll(w.usual, 2)
				w.reports()
			})
		})
	}
}

func TestRollingRestartsChangeTheBackups(t *testing.T) {
	withPoints(t, blobKind(2), func(w *pointsWorld) {
		w.usual.Keep = 640 * time.Second
		plain, rotated, moved := w.usual, w.usual, w.usual
		plain.EncryptTo, rotated.EncryptTo, moved.To = nil, []string{w.newKey.Recipient().String()}, secondBucket
		w.roll(plain, 1) // a mistake while backups are turned on
		w.Require("points: they stay encrypted", len(w.first.Bucket) == 0, "one node has written %v", w.first.points())
		w.roll(w.usual, 2, 3, 1)
		oldest := w.first.points()[0]

		w.roll(rotated, 1, 2, 3)
		w.goesOn(w.first, w.newKey)
		w.roll(moved, 1, 2, 3)
		w.goesOn(w.second, w.key)
		w.reports()
		w.roll(w.usual, 1, 2, 3)
		w.goesOn(w.first, w.key)
		w.Require("points: none expires early", w.first.points()[0] == oldest, "point %d is gone after the move back", oldest.Ticket)
		w.marksJustTheBroken()
		w.reports()

		w.roll(plain, 1, 2)
		w.goesOn(w.first, w.key)
		w.Node(3).Crash(testkit.KeepPageCache)
		last := w.first.newest()
		w.RunFor(40 * time.Second)
		w.Require("points: they stay encrypted", w.first.newest() == last, "point %d was written without the key", w.first.newest().Ticket)
		w.reports(client.CauseBackupFailing, client.CauseBackupSkew)
		w.Node(3).Restart()
		w.roll(plain, 3)
		w.goesOn(w.first)
		w.reports()

		w.roll(config.Backup{}, 1, 2, 3)
		w.reports()
	})
}

func TestAnOverdueBackupIsReportedOnce(t *testing.T) {
	withPoints(t, blobKind(1), func(w *pointsWorld) {
		addFullBucket(w.World)
		w.RunFor(80 * time.Second)
		w.reports(client.CauseBackupFailing)
	})
}
