package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
)

// Leveled is implemented by stores that a later start may open with another release. Its methods are safe for concurrent
// use.
type Leveled interface {
	// Level returns the recorded feature level, or 0 if there is none.
	Level() uint32
	// RecordLevel durably records that the data directory may contain the formats of a feature level, which it names.
	// Releases below that level refuse the directory from then on. The recorded level never falls.
	RecordLevel(level uint32, formats []string) error
}

// features is the recorded level with the names of its formats. All later releases must keep its encoding, so that this
// one can say what it lacks: the level in four bytes, and then one name on each line.
type features struct {
	level   uint32
	formats []string
}

func (f *features) encode() []byte {
	return sealMeta(append(binary.BigEndian.AppendUint32(nil, f.level), strings.Join(f.formats, "\n")...))
}

// checkFeatures returns the recorded level, or ErrNewerFormat if this release doesn't know it.
func checkFeatures(body []byte) (uint32, error) {
	if len(body) < 4 {
		return 0, pageDamage("the feature level is malformed")
	}
	level := binary.BigEndian.Uint32(body)
	if level <= featurelevel.Latest {
		return level, nil
	}
	var formats string
	if names := string(body[4:]); names != "" {
		formats = " (" + strings.ReplaceAll(names, "\n", "; ") + ")"
	}
	return 0, fmt.Errorf("%w: its cluster uses feature level %d%s, and this release knows only the levels up to %d: "+
		"run the newer release, or restore a backup from before the upgrade", ErrNewerFormat, level, formats, featurelevel.Latest)
}

func (s *bolt) Level() uint32 { return s.level.Load() }

func (s *bolt) RecordLevel(level uint32, formats []string) error {
	if level <= s.Level() {
		return nil
	}
	return s.await(boltJob{features: &features{level: level, formats: formats}, direct: true, noCleaning: true})
}

// recordFeatures writes to the database and not to the journal, because a start checks the database first.
func (s *bolt) recordFeatures(job *boltJob) error {
	if job.features.level <= s.Level() {
		return nil
	}
	if err := recoverDamage(func() error { return s.commit(job, batchPlan{}) }); err != nil {
		return err
	}
	s.level.Store(job.features.level)
	return nil
}

// Peek returns the identity in a data directory as its last start has left it, and the recorded feature level. It
// changes nothing, and doesn't read the logs. The caller must hold [LockDirectory].
func Peek(dir string) (Identity, uint32, error) {
	file, err := os.Open(filepath.Join(dir, DatabaseFile)) //nolint:gosec // a path of the operator's own
	if err != nil {
		return Identity{}, 0, fmt.Errorf("read the identity: %w", err)
	}
	defer func() { _ = file.Close() }()
	scan := &fileScan{found: make(map[string]bool)}
	if err := scan.readMeta(file); err != nil {
		return Identity{}, 0, fmt.Errorf("read the identity in %s: %w", dir, err)
	}
	return scan.identity, scan.level, nil
}

func (s *fileScan) readMeta(file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	pages, err := boltfile.Open(file, info.Size())
	if err != nil {
		return err
	}
	err = pages.Root(func(key, value []byte, isBucket bool) error {
		if !isBucket || string(key) != string(metaBucket) {
			return nil
		}
		return pages.Bucket(value, s.meta)
	})
	if err == nil && !s.found[string(identityKey)] {
		return errors.New("it is missing")
	}
	return err
}
