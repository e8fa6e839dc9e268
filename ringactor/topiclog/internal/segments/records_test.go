package segments

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// recordsKey belongs to a topic with records, as the end of its id says.
var recordsKey = topic.Key{Topic: "orders", TopicID: strings.Repeat("ab", 9) + "f59c1ec04d5e01"}

// Older releases refuse a head whose magic they don't know, and so never return a record as a plain event.
func TestLogWithRecordsHasMagicsOfItsOwn(t *testing.T) {
	d, ctx := newTestDisk(lost, 0), t.Context()
	expect := func(magic string) {
		t.Helper()
		var all []byte
		for _, f := range d.files {
			all = append(all, f.visible...)
		}
		if !bytes.Contains(all, []byte(magic)) || bytes.Contains(all, []byte("RVTLOG0")) {
			t.Fatalf("the files have the magics %q, want %s", regexp.MustCompile(`RVTLOG\d\d`).FindAll(all, -1), magic)
		}
	}
	opened, err := d.storage().Open(ctx, topic.Host{}, recordsKey, 12)
	must(t, err)
	expect("RVTLOG11")
	l := opened.(*log)
	fill(t, l, 1, 5, 30)
	_, err = l.Settle(ctx, 5)
	must(t, errors.Join(err, l.Close()))
	expect("RVTLOG22")

	golden := filepath.Join("testdata", "RVTLOG12")
	host := topic.Host{Node: 1, DataDir: t.TempDir()}
	must(t, os.CopyFS(filepath.Join(host.DataDir, "events"), os.DirFS(golden)))
	opened, err = InDirectory("events").Open(ctx, host, recordsKey, 1)
	must(t, err)
	defer opened.Close()
	if got := intactRanges(t, opened.(*log)); opened.ID() != 12 || got != "0-5" {
		t.Errorf("the golden log has id %d and the events %s", opened.ID(), got)
	}

	for name, f := range d.files { // a head that is rebuilt gets the magic too
		if bytes.HasPrefix(f.visible, []byte("RVTLOG")) {
			d.put(name, append(make([]byte, min(headSize, len(f.visible))), f.visible[min(headSize, len(f.visible)):]...))
		}
	}
	rebuilt, err := d.storage().Open(ctx, topic.Host{}, recordsKey, 13)
	must(t, err)
	must(t, rebuilt.Close())
	expect("RVTLOG1")
}
