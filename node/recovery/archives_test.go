package recovery

import (
	"os"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func stateWith(t *testing.T, r archive.Record) metadata.State {
	t.Helper()
	state, _, err := metadata.State{}.Apply(1, &metadata.SetConfig{Key: r.Key, Value: r.Value})
	if err != nil {
		t.Fatal(err)
	}
	return state
}

// The backup's metadata has an index from offset 100 to 200. Its log was saved later.
func TestRestoreRepeatsALaterTrimOfAnArchive(t *testing.T) {
	key := logcopy.Key{Topic: "orders", TopicID: "ab", Partition: 2}
	index := &archive.Index{Topic: key.Topic, Start: 100, End: archive.Position{Epoch: 1, Offset: 200}}
	state := stateWith(t, archive.Record{Key: archive.IndexKey(key.TopicID, key.Partition), Value: index.Encode()})
	for name, c := range map[string]struct{ logStart, trimmedTo, want uint64 }{
		"no trim":                                      {200, 100, 100},
		"no trim, and the file has the archive":        {100, 100, 100},
		"a trim, and the archive reaches the log":      {200, 150, 100},
		"a trim, and the file has the archive":         {150, 150, 150},
		"a trim beyond the index":                      {250, 250, 250},
		"a further trim after the log was saved":       {250, 300, 250},
		"a trim, and then the disks have dropped more": {300, 250, 250},
		"the disks have dropped what the index lacks":  {300, 100, 100},
	} {
		saved := logcopy.Log{Key: key, Start: logcopy.Position{Epoch: 1, Offset: c.logStart}, End: logcopy.Position{Epoch: 1, Offset: 400}}
		saved.Archive = &logcopy.Archive{Removed: c.trimmedTo}
		got := index.Start
		for _, command := range laterStarts(state, []Log{logOf(logcopy.Result{Log: saved})}) {
			got = archive.DecodeIndex(archive.Record{Value: command.(*metadata.SetConfig).Value, Revision: 1}).Start
		}
		if got != c.want {
			t.Errorf("%s: the restored index starts at %d, want %d", name, got, c.want)
		}
	}
}

func TestALogCountsItsArchivedEvents(t *testing.T) {
	for name, c := range map[string]struct {
		archive *logcopy.Archive
		want    uint64
	}{
		"not tiered":                 {nil, 0},
		"tiered":                     {&logcopy.Archive{}, 200},
		"trimmed in the archive":     {&logcopy.Archive{Removed: 150}, 50},
		"the file has the archive":   {&logcopy.Archive{Removed: 200}, 0},
		"trimmed after it was saved": {&logcopy.Archive{Removed: 300}, 0},
	} {
		saved := logcopy.Log{Start: logcopy.Position{Epoch: 1, Offset: 200}, End: logcopy.Position{Epoch: 1, Offset: 400}, Archive: c.archive}
		if got := logOf(logcopy.Result{Log: saved}).Archived; got != c.want {
			t.Errorf("%s: %d events are archived, want %d", name, got, c.want)
		}
	}
}

func TestRestoreAddsTheLaterKeysOfAnArchive(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, destination := t.Context(), bucket.Directory(t.TempDir())
	must(os.CopyFS(string(destination), os.DirFS("testdata/logs-format5")))
	all, err := points.List(ctx, destination)
	must(err)
	point, err := points.Open(ctx, destination, all[0])
	must(err)
	owner, secret := point.Point.Series, []byte(strings.Repeat("s", archive.SecretBytes))
	ring := archive.Keyring{{ID: 1, Owner: owner, Secret: secret}, {ID: 2, Owner: owner, Secret: secret}}
	must(archive.SaveKeys(ctx, destination, owner, ring, nil, "", 1))
	commands, err := laterKeys(ctx, point, stateWith(t, ring[0].Record()))
	must(err)
	if len(commands) != 1 || commands[0].(*metadata.SetConfig).Key != ring[1].Record().Key {
		t.Errorf("the restore applies %v, want only the second key", commands)
	}
}
