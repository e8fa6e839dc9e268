//go:build long

package e2e

import (
	"archive/zip"
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var recordReleases = flag.Bool("e2e.record", false, "let the releases that have no data in testdata/released write it")

type release struct {
	commit string
	level  uint64 // its feature level
	// kills are the moments at which its process was killed for the archive "COMMIT-kills.zip".
	kills []killPoint
	// longKeys is how many keys of 1,000 bytes that archive has, so that a split takes several steps.
	longKeys int64
}

// releases are all released versions, the oldest first.
var releases = []release{
	{commit: "ed7cc7e", level: 1},
	{commit: "8264f03", level: 2},
	{commit: "8d6ac20", level: 3, kills: killPointsOf8d6ac20, longKeys: 1200},
	{commit: "f12a168", level: 4, kills: killPointsOfF12a168},
	{commit: "11aabf7", level: 5, kills: killPointsOf11aabf7},
	{commit: "40a49b5", level: 6, kills: killPointsOf40a49b5},
	{commit: "8e39378", level: 7, kills: killPointsOf8e39378},
	{commit: "6618878", level: 8, kills: killPointsOf8e39378}, // those functions haven't moved
	{commit: "03f3ce3", level: 9, kills: killPointsOf8e39378},
	{commit: "7ff82bd", level: 10, kills: killPointsOf8e39378},
	{commit: "b1634619", level: 11, kills: killPointsOf8e39378},
	{commit: "09e5ea3f", level: 12, kills: killPointsOf8e39378},
	{commit: "eda293f3", level: 13, kills: killPointsOf8e39378},
}

// lastRelease returns the only release from which a running cluster can be upgraded.
func lastRelease() release { return releases[len(releases)-1] }

func (r release) hasKinds() bool  { return r.level >= 2 }
func (r release) hasSagas() bool  { return r.level >= 4 }
func (r release) hasPoints() bool { return r.level >= 4 }
func (r release) hasTopic() bool  { return r.level >= 5 && r.level <= 12 }
func (r release) hasLayers() bool { return r.level >= 5 }

func (r release) hasTracking() bool { return r.level >= 6 }
func (r release) hasErasure() bool  { return r.level >= 6 }
func (r release) hasLogs() bool     { return r.level >= 7 }

// hasLogsVersion2 reports whether the release has compression, gaps, the stamps of trimmed events, and consumers.
func (r release) hasLogsVersion2() bool { return r.level >= 8 }

// hasJournal reports whether the release's logs share a journal, keep tables of writers, and remember their elections.
func (r release) hasJournal() bool { return r.level >= 9 }

// hasKafka reports whether the release has records, Kafka's groups, and backups with logs.
func (r release) hasKafka() bool { return r.level >= 10 }

// hasCompaction reports whether the release has compacted topics, and keeps Kafka's batches as they come.
func (r release) hasCompaction() bool { return r.level >= 11 }

// hasTransactions reports whether the release has the ledger, the newer group protocol, large batches and PerPartition.
func (r release) hasTransactions() bool { return r.level >= 12 }

// hasUndecidedTables reports whether the release stores tables of undecided transactions, batches of more than 65,536
// records and accepted types, and can resize kinds.
func (r release) hasUndecidedTables() bool { return r.level >= 13 }

// hasSafeDefaults reports whether the release gives new logs records, and requires all logs in its backups.
func (r release) hasSafeDefaults() bool { return r.level >= 13 }

// hasGrowingJournal reports whether the ring of the release's journal follows the load.
func (r release) hasGrowingJournal() bool { return r.level >= 13 }

// enableParts lets the app run internal/app/sagas.go and testdata/partitionactors, if the release is tested with them.
func (c *appCluster) enableParts(r release) {
	if r.hasSagas() {
		c.permits = c.t.TempDir()
	}
	if r.hasTopic() {
		c.topic = "ledger.v1"
	}
}

// recordedAt is what the app's clock shows when a release writes its data.
var recordedAt = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// archive has the data directories "killed" and "stopped", and the file "backup". If the release writes
// restore points, the directory "points" is their destination.
func (r release) archive() string { return filepath.Join("testdata", "released", r.commit+".zip") }

// batches returns what the release wrote before its snapshots, and after them.
func (r release) batches() []batch { return []batch{{"snapshot", r.level}, {"log", r.level}} }

// sagas returns the runs and schedules that were recorded with these batches. Their timers and due times pass
// between the two starts of TestReleasedDataOpens.
func (c *appCluster) sagas(batches ...batch) (all []saga) {
	if c.permits == "" {
		return nil
	}
	for _, b := range batches {
		patterns := append([]sagaPattern{parkedWithSignal, yearlySchedule}, sagaPatterns(b.level)...)
		if b.level >= 6 {
			patterns = append(patterns, rewoundAndOpen, rewoundAndEnded)
		}
		all = append(all, newSagas(b.name, 4*time.Minute, patterns)...)
	}
	return all
}

// TestReleasedDataOpens runs this version on what the programs of each release wrote. It reads all
// of it, writes more, and reads both after a crash. Then it lets the release's runs end.
func TestReleasedDataOpens(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if _, err := os.Stat(r.archive()); err != nil && *recordReleases {
			r.record(t)
		}
		sources := []string{"stopped", "killed", "backup"}
		if r.hasPoints() {
			sources = append(sources, "points")
		}
		for _, source := range sources {
			t.Run(r.commit+"/"+source, func(t *testing.T) {
				t.Parallel()
				c, m := newRecordedCluster(t)
				c.unpack(r.archive(), source)
				c.enableParts(r)
				if r.hasLayers() && (source == "stopped" || source == "killed") {
					c.hasLayeredFiles()
				}
				if r.hasErasure() && (source == "stopped" || source == "killed") && len(c.filesWithMarker(m)) == 0 {
					t.Fatal("the release has left nothing to wipe")
				}
				c.startAfter(2 * time.Minute)
				c.topicGoesOn(m, c.members)
				runs := c.sagas(r.batches()...)
				c.eachSaga(runs, (*saga).goOn)
				if r.hasSagas() {
					c.listsSagas(workflow.Parked, 2)
					c.listsSagas(workflow.Failed, 4)
				}
				c.has(r.batches()...)
				if r.hasLayers() {
					c.readsLayers(recordedLayers)
					c.addLayer(recordedLayers + 1)
				}
				if r.hasErasure() {
					c.wipesErased()
				}
				more := batch{"more", metadata.FeatureLevel}
				c.store(more)
				m.kill()
				c.eachSaga(runs, func(s *saga) {
					if s.pattern.name == parkedWithSignal.name {
						s.permit() // the next start deploys the corrected function
					}
				})
				c.startAfter(5 * time.Minute)
				c.has(append(r.batches(), more)...)
				c.topicGoesOn(m, c.members)
				if r.hasLayers() {
					c.readsLayers(recordedLayers + 1)
				}
				c.eachSaga(runs, (*saga).finishUpgraded)
				if r.hasErasure() {
					c.lacksErased()
				}
				c.noPanics()
			})
		}
	}
}

// unpack gives the only node a data directory of an archive, or restores its backup or its newest restore point.
func (c *appCluster) unpack(archive, source string) {
	files, err := zip.OpenReader(archive)
	if err != nil {
		c.t.Fatalf("%v: a new release writes its data with -e2e.record", err)
	}
	defer func() { _ = files.Close() }()
	m := c.members[0]
	// No backup has the files of tracked topics. A restore leaves them in the data directory.
	if events, _ := fs.Glob(files, "*/events"); len(events) > 0 && (source == "backup" || source == "points") {
		c.extract(files, events[0], filepath.Join(m.dataDir(), "events"))
	}
	if source == "backup" {
		backup, err := fs.ReadFile(files, source)
		if err != nil {
			c.t.Fatal(err)
		}
		writeFile(c.t, filepath.Join(c.dir, source), backup)
		writeFile(c.t, m.config, []byte(m.yaml()))
		c.command(m, "backup", "inspect", source)
		c.command(m, "backup", "restore", source, "--config", m.config)
		return
	}
	to := m.dataDir()
	if source == "points" {
		to = filepath.Join(c.dir, source)
	}
	c.extract(files, source, to)
	if source == "points" {
		writeFile(c.t, m.config, []byte(m.yaml()))
		c.command(m, "backup", "restore", to, "--config", m.config)
	}
}

func (c *cluster) extract(archive fs.FS, folder, to string) {
	c.t.Helper()
	directory, err := fs.Sub(archive, folder)
	c.must(err)
	c.must(os.CopyFS(to, directory))
}

// newRecordedCluster returns one node whose certificate is valid now and at recordedAt.
func newRecordedCluster(t *testing.T) (*appCluster, *member) {
	t.Helper()
	c := newRecordedNodes(t, 1)
	return c, c.members[0]
}

func newRecordedNodes(t *testing.T, count int) *appCluster {
	t.Helper()
	const year = 365 * 24 * time.Hour
	c := newAppCluster(t, count)
	ca, err := certs.NewCA("rivven", recordedAt.Add(-year), 100*year)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range c.members {
		certificate, err := ca.IssueNode(uint64(m.id), recordedAt.Add(-year), 99*year, "127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		m.environment = []string{fmt.Sprint("RIVVEN_NODE_NAME=node", m.id)}
		writeCertificate(t, filepath.Join(m.dataDir(), "tls"), ca, certificate)
	}
	return c
}

// startAfter starts all nodes with their clocks at this time after recordedAt.
func (c *appCluster) startAfter(d time.Duration) {
	c.t.Helper()
	c.flags = append(c.flags, "-clock", fmt.Sprint(recordedAt.Add(d).Unix())) // the last one counts
	c.start(c.members...)
	c.ready(c.members...)
	if c.programs.app != "" {
		c.until("the app listens", patience, func(ctx context.Context) error {
			_, err := c.call(ctx, "counter", "any", 0, 0)
			return err
		})
	}
}

// record builds the release from the history and lets it write its archive. It doesn't check what
// the release has stored, because a check delivers the messages that are to stay open.
func (r release) record(t *testing.T) {
	c, m := newRecordedCluster(t)
	c.programs = r.build(t)
	out := t.TempDir()
	c.enableParts(r)
	environment, points := m.environment, t.TempDir()
	if r.hasPoints() {
		m.environment = append([]string{"RIVVEN_BACKUP_TO=" + points, "RIVVEN_BACKUP_EVERY=3s"}, environment...)
	}
	c.storeAroundSnapshots(r)
	if r.hasPoints() {
		c.awaitNextPoint() // it may have begun before the last write
		c.awaitNextPoint()
	}
	m.kill()
	m.environment = environment
	replace(t, filepath.Join(out, "points"), points)
	m.keepDataDir(filepath.Join(out, "killed"))
	c.startAfter(30 * time.Second)
	c.wait(m, 1)
	c.stop(m)
	m.keepDataDir(filepath.Join(out, "stopped"))
	c.startAfter(time.Minute)
	c.wait(m, 1)
	c.command(m, "backup", "save", filepath.Join(out, "backup"))
	c.stop(m)
	pack(t, out, r.archive())
}

// awaitNextPoint waits until the only node has finished another restore point.
func (c *appCluster) awaitNextPoint() {
	last := c.status(c.members[0]).Backup
	c.until("there is a new point", patience, func(ctx context.Context) error {
		s, err := c.api.Status(ctx)
		if err == nil && (s.Backup == nil || last != nil && !s.Backup.Time.After(last.Time)) {
			return fmt.Errorf("the status of the backups is %+v", s.Backup)
		}
		return err
	})
}

// storeAroundSnapshots starts the only node and stores the batches of a release.
func (c *appCluster) storeAroundSnapshots(r release) {
	c.startAfter(0)
	c.store(r.batches()[0])
	c.eachSaga(c.sagas(r.batches()[0]), (*saga).begin)
	c.rememberTopic()
	erases := r.hasErasure() && c.permits != ""
	if erases {
		c.storeToErase()
	}
	if r.hasLayers() {
		for i := range int64(recordedLayers) {
			c.addLayer(i + 1)
		}
	} else if err := c.snapshotAll(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	c.store(r.batches()[1])
	c.eachSaga(c.sagas(r.batches()[1]), (*saga).begin)
	c.excludeOwnStorage(r)
	if erases {
		c.erase()
	}
}

// excludeOwnStorage leaves all tracked topics out of a release's backups, which fail for a log that the app stores itself.
func (c *appCluster) excludeOwnStorage(r release) {
	if !r.hasSafeDefaults() {
		return
	}
	topics, err := c.api.Topics(c.t.Context(), client.ListOptions{})
	c.must(err)
	for _, topic := range topics.Topics {
		if topic.Tracked {
			c.command(c.members[0], "topics", "update", topic.Name, "--set", "log.backup=false")
		}
	}
}

// snapshotAll lets the only node take a snapshot of each group. For a state on disk, that is a checkpoint.
func (c *appCluster) snapshotAll(ctx context.Context) error {
	raft, err := c.api.Raft(ctx)
	for i := 0; err == nil && i < len(raft.Groups); i++ {
		_, err = c.api.Group(raft.Groups[i]).TakeSnapshot(ctx)
	}
	return err
}

// keepDataDir copies the data directory of a stopped node, without its certificate.
func (m *member) keepDataDir(to string) {
	if err := errors.Join(os.CopyFS(to, os.DirFS(m.dataDir())), os.RemoveAll(filepath.Join(to, "tls"))); err != nil {
		m.c.t.Fatal(err)
	}
}

func pack(t *testing.T, dir, archive string) {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	if err := errors.Join(w.AddFS(os.DirFS(dir)), w.Close()); err != nil {
		t.Fatal(err)
	}
	writeFile(t, archive, packed.Bytes())
}
