package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
)

// storedFormat returns what the releases up to 0.12 check. They accept the formats 1 and 2.
func (r *boltRig) storedFormat() (format uint32) {
	r.t.Helper()
	err := r.db.View(func(tx *bbolt.Tx) error {
		format = binary.BigEndian.Uint32(tx.Bucket(metaBucket).Get(formatKey)[4:])
		return nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return format
}

func TestARecordedLevelStaysAndChangesTheFormat(t *testing.T) {
	r := openRig(t, testOptions())
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(1, 1, 3, 10)})
	if r.Level() != 0 || r.storedFormat() != journalFormat {
		t.Fatalf("a new store has level %d and format %d", r.Level(), r.storedFormat())
	}
	for _, level := range []uint32{featurelevel.Floor, featurelevel.Latest, featurelevel.Floor} {
		if err := r.RecordLevel(level, featurelevel.Formats()); err != nil {
			t.Fatal(err)
		}
		if got := r.storedFormat(); got != featuresFormat {
			t.Fatalf("format %d after level %d", got, level)
		}
	}
	r.write(GroupWrite{Group: "g", Entries: sizedEntries(4, 1, 3, 10)})
	// Only the store's own goroutine may replace the file, and that goroutine calls back after a step of a wipe.
	shrunk := make(chan error, 1)
	r.WipeStep(true, func(_ bool, wipeErr error) {
		_, err := r.shrink()
		shrunk <- errors.Join(wipeErr, err)
	})
	if err := <-shrunk; err != nil {
		t.Fatal(err)
	}
	r.reopen()
	if r.Level() != featurelevel.Latest || r.storedFormat() != featuresFormat || r.State("g").LastIndex != 6 {
		t.Errorf("level %d, format %d, log %+v", r.Level(), r.storedFormat(), r.State("g"))
	}
	id, level, err := Peek(r.dir)
	if err != nil || level != featurelevel.Latest || id.Generation != r.Identity().Generation {
		t.Errorf("peeked %+v at level %d: %v", id, level, err)
	}
}

func TestALaterLevelIsRefusedWithItsFormats(t *testing.T) {
	r := openRig(t, testOptions())
	if err := errors.Join(r.RecordLevel(featurelevel.Latest+1, []string{"square logs", "round keys"}), r.Close()); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(r.dir, DatabaseFile)
	before, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	_, err = OpenBolt(r.dir, r.opts)
	if !errors.Is(err, ErrNewerFormat) || !strings.Contains(err.Error(), "(square logs; round keys)") {
		t.Errorf("got %v", err)
	}
	if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the refusal has changed the file: %v", err)
	}
}

// Later releases write this record, and this one must understand it.
func TestTheEncodingOfFeaturesStays(t *testing.T) {
	got := (&features{level: 13, formats: []string{"a", "b c"}}).encode()
	if want := sealMeta([]byte("\x00\x00\x00\x0da\nb c")); !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
