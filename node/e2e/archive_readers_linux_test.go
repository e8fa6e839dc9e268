//go:build long

package e2e

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// newTieredNode returns a cluster of one rivven-node, whose destination is a directory.
func newTieredNode(t *testing.T, destination, keep string) *tieredKafka {
	k := tieredKafkaOf(newStockKafka(t, 1))
	k.sendBackupsTo(destination, "1s", keep)
	writeFile(t, k.members[0].config, []byte(k.members[0].yaml())) // a restore reads it before the first start
	return k
}

// newDroppingTopic returns a topic whose disks keep nothing.
func (k *tieredKafka) newDroppingTopic() *tieredTopic {
	k.startAndWait(k.members...)
	return k.newTopic(recordedKafkaTopic, 1, "--replication-factor", "1", "--set", "log.local_age=1s")
}

func offsetIn(value []byte) uint64 { return binary.BigEndian.Uint64(value[8:]) }

func TestArchiveServesEveryReader(t *testing.T) {
	t.Parallel()
	const half = 100
	l := newTieredNode(t, t.TempDir(), "7d").newDroppingTopic()
	l.write(1)
	<-time.After(2 * time.Millisecond) // times are in milliseconds
	middle := time.Now()
	l.write(1)
	l.awaitRest(0)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	seeker := l.client(kgo.ConsumeTopics(l.name), kgo.ConsumeStartOffset(kgo.NewOffset().AfterMilli(middle.UnixMilli())))
	fetches := seeker.PollFetches(ctx)
	l.must(fetches.Err())
	if got := fetches.Records()[0].Offset; got != half {
		t.Errorf("Kafka's search by time finds offset %d, want %d", got, half)
	}

	// Each tenth record is released once, so that the group has to read it again.
	worker, accepted := l.client(kgo.ShareGroup("packing"), kgo.ConsumeTopics(l.name)), map[uint64]bool{}
	for len(accepted) < 2*half {
		fetches := worker.PollFetches(ctx)
		l.must(fetches.Err())
		for r := range fetches.RecordsAll() {
			if offsetIn(r.Value) != uint64(r.Offset) {
				t.Fatalf("the share group gets the record %d at offset %d", offsetIn(r.Value), r.Offset)
			}
			if r.Offset%10 == 0 && r.DeliveryCount() == 1 {
				worker.MarkAcks(kgo.AckRelease, r)
				continue
			}
			worker.MarkAcks(kgo.AckAccept, r)
			accepted[uint64(r.Offset)] = true
		}
	}
	worker.Close()

	for from, first := range map[string]uint64{"oldest": 0, middle.Format(time.RFC3339Nano): half} {
		out, err := l.try(l.members[0], "topics", "read", l.name, "--from", from, "--values")
		l.must(err)
		const lineBytes = tieredValueBytes + 1
		if len(out) != int(2*half-first)*lineBytes || offsetIn(out) != first || offsetIn(out[len(out)-lineBytes:]) != 2*half-1 {
			t.Errorf("topics read --from %s prints %d bytes, which begin with %.40q", from, len(out), out)
		}
	}

	// The console pages back from the newest record, and gets a whole record by itself.
	next := uint64(2 * half)
	for query := (client.RecordQuery{From: client.FromNewest}); next > 0; {
		page, err := l.api.ReadRecords(ctx, l.name, query)
		l.must(err)
		for _, r := range page.Records {
			next--
			if r.Offset != next {
				t.Fatalf("going back, a page has offset %d, want %d", r.Offset, next)
			}
		}
		if len(page.Skipped) > 0 || page.Next == "" && next > 0 {
			t.Fatalf("going back, the read ends at offset %d, and skips %+v", next, page.Skipped)
		}
		query = client.RecordQuery{Cursor: page.Next}
	}
	if r, err := l.api.Record(ctx, l.name, 0, 7); err != nil || r.ValueSize != tieredValueBytes {
		t.Errorf("the record at offset 7 is %.80v, %v", r, err)
	}

	for _, onlyCheck := range []bool{true, false} {
		change := kmsg.IncrementalAlterConfigsRequest{ValidateOnly: onlyCheck, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: l.name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "remote.storage.enable", Value: new("false")}},
		}}}
		answer, err := change.RequestWith(ctx, l.producer)
		l.must(err)
		if got := answer.Resources[0]; got.ErrorCode != kerr.InvalidConfig.Code || !strings.Contains(*got.ErrorMessage, "only in the archive") {
			t.Errorf("switching off, only validated: %t: got %v", onlyCheck, kerr.ErrorForCode(got.ErrorCode))
		}
	}
	l.noPanics()
}

// archiveFiles returns the contents of the folder archive/ of a destination, by path.
func (k *tieredKafka) archiveFiles() map[string][]byte {
	folder, files := os.DirFS(filepath.Join(k.to, "archive")), map[string][]byte{}
	k.must(fs.WalkDir(folder, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files[path], err = fs.ReadFile(folder, path)
		}
		if errors.Is(err, fs.ErrNotExist) { // it has just been deleted
			return nil
		}
		return err
	}))
	return files
}

// TestArchiveOutlivesACopyOfItsCluster restores a copy while the original runs. Both write different records at the same
// offsets. The copy then deletes all of its topic, first with a trim.
func TestArchiveOutlivesACopyOfItsCluster(t *testing.T) {
	t.Parallel()
	destination := t.TempDir()
	original := newTieredNode(t, destination, "7d").newDroppingTopic()
	original.write(2)
	original.awaitRest(0)

	k := newTieredNode(t, destination, "4s")
	k.random.Seed([32]byte{1})
	k.restoreAll(destination)
	clone := k.topicNamed(original.name, 1)
	copy(clone.counts, original.counts)
	original.write(1)
	original.awaitRest(0)
	before := original.archiveFiles()
	maps.DeleteFunc(before, func(path string, _ []byte) bool { return !strings.Contains(path, "-v1-") }) // only sections and pages
	clone.write(2)
	clone.awaitRest(0)
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	clone.must(clone.readWithGo(ctx))
	clone.awaitStatus("are borrowed")
	if out, err := clone.try(clone.members[0], "archive", "adopt"); err == nil || !bytes.Contains(out, []byte("still writes restore points")) {
		t.Errorf("the copy may adopt the archive: %v: %s", err, out)
	}

	// Once the copy's own sections are gone, it has had its chance to delete the others.
	ownSections := func() (own []string) {
		for path := range clone.archiveFiles() {
			if strings.Contains(path, "-v1-") && before[path] == nil {
				own = append(own, path)
			}
		}
		return own
	}
	for _, deletion := range [][]string{{"trim", clone.name, "--all"}, {"delete", clone.name}} {
		clone.write(1)
		clone.awaitRest(0)
		if len(ownSections()) == 0 {
			t.Fatal("the copy has no sections")
		}
		clone.command(clone.members[0], append(append([]string{"topics"}, deletion...), "--accept-loss")...)
		clone.until("the copy deletes its sections", patience, func(context.Context) error {
			if own := ownSections(); len(own) > 0 {
				return fmt.Errorf("it has %q", own)
			}
			return nil
		})
	}
	after := original.archiveFiles()
	for path, content := range before {
		if !bytes.Equal(after[path], content) {
			t.Errorf("%s is gone, or has changed", path)
		}
	}
	original.must(original.readWithGo(ctx))
	archives, err := original.api.Archives(ctx)
	if err != nil || archives.Paused+archives.Loss != "" || archives.Topics[0].LostEvents > 0 {
		t.Errorf("the original's archives are %+v: %v", archives, err)
	}
	original.noPanics()
	clone.noPanics()
}

// goldenArchive is never rewritten. Its destination has restore points in the format RVPOIN06, and the first formats of
// indexes, keys, markers and sections. The file "referring" was saved with --without-archive, and "whole" without that.
const goldenArchive = "testdata/archive-format1.zip"

// The first goldenArchived records are only in the archive, and the others only on the disk. A trim has deleted the very first.
const goldenTrimmed, goldenArchived, goldenRecords = 3, 20, 25

func TestReleasedFormatsOfArchivesOpen(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat(goldenArchive); err != nil && *recordReleases {
		recordGoldenArchive(t)
	}
	for _, source := range []string{"destination", "referring", "whole"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			golden, err := zip.OpenReader(goldenArchive)
			if err != nil {
				t.Fatal(err)
			}
			dir := t.TempDir()
			if err := errors.Join(os.CopyFS(dir, golden), golden.Close()); err != nil {
				t.Fatal(err)
			}
			destination := filepath.Join(dir, "destination")
			if source == "whole" {
				destination = t.TempDir()
			}
			k := newTieredNode(t, destination, "7d")
			k.restoreAll(filepath.Join(dir, source))
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			reader := k.client(kgo.ConsumeTopics(recordedKafkaTopic))
			for next := int64(goldenTrimmed); next < goldenRecords; {
				fetches := reader.PollFetches(ctx)
				k.must(fetches.Err())
				for r := range fetches.RecordsAll() {
					if r.Offset != next || string(r.Value) != fmt.Sprint("order ", next) {
						t.Fatalf("offset %d has %q, want the record %d", r.Offset, r.Value, next)
					}
					next++
				}
			}
			k.noPanics()
		})
	}
}

func recordGoldenArchive(t *testing.T) {
	dir := t.TempDir()
	destination := filepath.Join(dir, "destination")
	if err := os.Mkdir(destination, 0o750); err != nil {
		t.Fatal(err)
	}
	l := newTieredNode(t, destination, "3s").newDroppingTopic()
	m := l.members[0]
	produce := func(from, to int) {
		for i := from; i < to; i++ {
			l.must(l.producer.ProduceSync(t.Context(), &kgo.Record{Topic: l.name, Value: fmt.Append(nil, "order ", i)}).FirstErr())
		}
	}
	produce(0, goldenArchived)
	l.awaitRest(0)
	l.command(m, "topics", "update", l.name, "--set", "log.local_age=3650d")
	l.command(m, "topics", "trim", l.name, "0", "--offset", fmt.Sprint(goldenTrimmed), "--accept-loss")
	produce(goldenArchived, goldenRecords)
	l.command(m, "backup", "save", filepath.Join(dir, "whole"))
	l.command(m, "backup", "save", filepath.Join(dir, "referring"), "--without-archive")
	l.awaitPoints(2)
	l.stop(m)
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	l.must(errors.Join(w.AddFS(os.DirFS(dir)), w.Close()))
	writeFile(t, goldenArchive, packed.Bytes())
}
