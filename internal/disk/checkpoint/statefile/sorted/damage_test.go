package sorted

import (
	"bytes"
	"errors"
	"hash/crc32"
	"os"
	"runtime"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// damage changes or removes one file.
func (s *subject) damage() {
	r, paths := s.r, s.paths()
	read := func() (string, []byte) {
		path := paths[r.IntN(len(paths))]
		data, err := os.ReadFile(path)
		check(s.t, err)
		return path, data
	}
	path, sound := read()
	data := bytes.Clone(sound)
	for bytes.Equal(data, sound) {
		switch at := r.IntN(len(data)); r.IntN(8) {
		case 0:
			if runtime.GOOS == "windows" { // it removes no open file
				continue
			}
			check(s.t, os.Remove(path))
			return
		case 1:
			data = data[:at]
		case 2:
			clear(data[at:min(at+512, len(data))])
		case 3: // intact blocks, as a lost or misdirected write leaves them
			_, other := read()
			copy(data, other)
		default:
			data[at] ^= 1 << r.IntN(8)
		}
	}
	check(s.t, os.WriteFile(path, data, 0o600))
}

// The scrub finds all damage, and neither reads nor merges turn it into an answer.
func TestDamagedFilesGiveNoWrongAnswer(t *testing.T) {
	var sound *subject
	for seed := range await.ScaleLong[uint64](20, 1000) {
		if seed%20 == 0 {
			sound = newSubject(t, seed)
			sound.live(30)
			sound.close()
		}
		s := emptySubject(t, seed)
		s.model = sound.model
		check(t, os.CopyFS(s.path, os.DirFS(sound.path)))
		check(t, s.restart())
		s.damage()
		if s.scrubAll() == nil {
			t.Errorf("the scrub finds nothing")
		}
		var err error
		if seed%2 == 0 {
			err = s.restart()
		}
		if err == nil { // these may fail
			_ = compare(t, s.r, s.Tree(), s.model)
			s.newSearches.Store(1 << 20)
			_ = errors.Join(s.write(s.randomChanges()), s.mergeSteps(100), compare(t, s.r, s.Tree(), s.model))
		}
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
		s.remove()
	}
}

func TestScrubFindsALostManifest(t *testing.T) {
	s := newSubject(t, 1)
	path := s.dir.manifestPath("g")
	old, err := os.ReadFile(path)
	check(t, errors.Join(err, s.write(stretch(0, 1, 1)), os.WriteFile(path, old, 0o600)))
	if s.scrubAll() == nil {
		t.Error("the scrub finds nothing")
	}
}

func sealed(data []byte) []byte {
	return little.AppendUint32(bytes.Clone(data), crc32.Checksum(data, castagnoli))
}

func TestNewerFormatIsNoDamage(t *testing.T) {
	if _, err := decodeManifest(sealed([]byte("RVSTAT03")), nil); !errors.Is(err, logbase.ErrNewerFormat) {
		t.Errorf("got %v", err)
	}
}

func FuzzManifest(f *testing.F) {
	s := newSubject(f, 1)
	s.live(3)
	files, sound := s.manifest.layers.files(), s.manifest.encode()
	f.Add(sound[:len(sound)-4])
	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := decodeManifest(sealed(data), files)
		if err != nil {
			return
		}
		if again, err := decodeManifest(m.encode(), files); err != nil || !bytes.Equal(again.encode(), m.encode()) {
			t.Errorf("it changes when it is written again: %v", err)
		}
	})
}

func FuzzBlock(f *testing.F) {
	var sound blockBuilder
	sound.add(entry{key: []byte("a"), value: []byte("value")})
	sound.add(entry{key: []byte("b"), deleted: true})
	f.Add([]byte(sound.finish()))
	f.Fuzz(func(t *testing.T, data []byte) {
		b := block(data)
		if !b.isWellFormed() {
			return
		}
		for i := range b.len() {
			e := b.entry(i)
			pageMayHave(b.onlyValue(), uint64(b.ref(i).checksum)<<32)
			if at := b.search(string(e.key)); at < b.len() && bytes.Compare(b.entry(at).key, e.key) < 0 {
				t.Errorf("the search for %q ends below it", e.key)
			}
		}
	})
}
