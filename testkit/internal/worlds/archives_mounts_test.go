package worlds_test

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

// flap unmounts the directory for just the requests that pick chooses, so that the marker is there before and after each.
// About half of the pins meet the empty directory too. It then requires that nothing counts as lost, and nothing is.
func (a *tieredWorld) flap(pick func(path string) bool, meanwhile func()) {
	a.isUnmountedFor = func(path string) bool {
		if path == "" {
			return a.rand.IntN(2) == 0
		}
		return pick(path)
	}
	meanwhile()
	a.isUnmountedFor = nil
	a.RunFor(25 * time.Second)

	key, mounted := a.logs[keptTopic].key(), a.stores[a.home]
	x, loss := a.catalog().IndexOf(key), a.catalog().State().Loss
	a.Require(archiveMarked, loss == "" && len(x.Gaps) == 0, "the archive has the gaps %v: %s", x.Gaps, loss)
	for _, e := range a.sectionsOf(key) {
		a.Require(archiveMarked, mounted[e.Object.Path(key)] != nil, "the index lists %s, which is elsewhere", e.Object.Path(key))
	}
	for _, p := range a.keptPoints(mounted) {
		err := memory.ReadPoint(mounted, p.Point, nil)
		a.Require(archiveSpares, err == nil, "point %d: %v", p.Ticket, err)
	}
}

func (a *tieredWorld) checkArchiveNow() {
	a.insist("a check is ordered", func(ctx context.Context, n *node.Node) error {
		return topiclog.ArchivesOf(n.System()).UpdateState(ctx, func(s *archive.State) error { s.CheckWanted = true; return nil })
	})
	a.RunFor(5 * time.Second)
}

func isFolderOfLog(path string) bool { return isOfLog(path) && strings.HasSuffix(path, "/") }
func isObjectOfLog(path string) bool { return isOfLog(path) && !isFolderOfLog(path) }

func TestBriefUnmountIsNoLoss(t *testing.T) {
	for name, drill := range map[string]func(*tieredWorld){
		"listings of a check": func(a *tieredWorld) { a.flap(isFolderOfLog, a.checkArchiveNow) },
		"reads of a check": func(a *tieredWorld) {
			a.isLoaded = false
			a.RunFor(40 * time.Second)
			a.flap(isObjectOfLog, a.checkArchiveNow)
		},
		"listing of a release": func(a *tieredWorld) { a.flap(isFolderOfLog, func() { a.RunFor(25 * time.Second) }) },
		"uploads":              func(a *tieredWorld) { a.flap(isObjectOfLog, func() { a.RunFor(5 * time.Second) }) },
		"readers":              (*tieredWorld).flapForReaders,
		"sweep":                (*tieredWorld).flapForSweeps,
		"reads of points":      (*tieredWorld).flapForPoints,
	} {
		t.Run(name, func(t *testing.T) { runWithRarePoints(t, drill) })
	}
}

func (a *tieredWorld) flapForReaders() {
	a.isLoaded = false
	a.RunFor(40 * time.Second)
	a.flap(isOfLog, func() { a.auditLog(a.logs[keptTopic]) })
}

// flapForSweeps hides the manifests from the first listing after each new one.
func (a *tieredWorld) flapForSweeps() {
	known := len(a.points)
	a.flap(func(path string) bool {
		isFirst := strings.HasSuffix(path, "/points/") && len(a.points) > known
		if isFirst {
			known = len(a.points)
		}
		return isFirst
	}, func() { a.RunFor(time.Minute) })
}

func (a *tieredWorld) flapForPoints() {
	isStored := func(path string) bool { return strings.Contains(path, "/data/") && a.stores[a.home][path] != nil }
	a.flap(isStored, func() {
		for range 45 {
			a.RunFor(time.Second)
			all, _ := a.findings() // the next second brings another answer
			for _, f := range all {
				a.Require(archiveMarked, f.Cause != client.CauseBackupDamaged, "%+v", f)
			}
		}
	})
}

// A search stops before lost events, and would give its caller a cursor that is too early.
func TestSearchWaitsForAHiddenArchive(t *testing.T) {
	// Each case hides the sections. They are back two seconds later.
	for name, hide := range map[string]func(*tieredWorld){
		"unmounted": func(a *tieredWorld) { a.stores[a.home], a.swappedAt = memory.Bucket{}, a.Now() },
		"half copied": func(a *tieredWorld) {
			old := a.stores[a.home]
			a.switchTo(secondDestination)
			for path, data := range old {
				if strings.HasPrefix(path, archive.Folder) && !isOfLog(path) {
					a.stores[a.home][path] = data
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithRarePoints(t, func(a *tieredWorld) { a.searchWhileHidden(hide) })
		})
	}
}

func (a *tieredWorld) searchWhileHidden(hide func(*tieredWorld)) {
	a.isLoaded = false
	l, whole := a.logs[keptTopic], a.stores[a.home]
	events := a.auditLog(l)
	a.RunFor(time.Minute) // the caches forget
	target := events[len(events)/2]
	hide(a)
	a.After(2*time.Second, func() { maps.Copy(a.stores[a.home], whole) })
	logs := topiclog.NewClient(a.anyNode().Running())
	got, err := logs.Seek(context.Background(), l.name, 0, target.Time)
	a.RunFor(3 * time.Second)
	want, _ := logs.Seek(context.Background(), l.name, 0, target.Time)
	a.Require(archiveFinds, err == nil && got == want, "the search finds %v, %v, want %v", got, err, want)
}
