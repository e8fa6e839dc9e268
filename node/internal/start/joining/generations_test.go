package joining

import (
	"errors"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors"
)

type memoryFile struct{ b []byte }

func (f *memoryFile) Read() ([]byte, error) { return f.b, nil }
func (f *memoryFile) Write(b []byte) error  { f.b = b; return nil }

func process(node uint64, directory byte, found, generation uint64) *actors.PeerInfo {
	return &actors.PeerInfo{NodeID: node, DirectoryID: actors.ID{directory}, PreviousGeneration: found, Generation: generation}
}

// TestGenerationsRefuseOldCopies starts processes on one directory. The peer that checks them restarts before each.
func TestGenerationsRefuseOldCopies(t *testing.T) {
	file := &memoryFile{}
	for _, step := range []struct {
		what              string
		found, generation uint64
		outdated          bool
	}{
		{"first start", 0, 100, false},
		{"restart", 100, 200, false},
		{"its Hello again", 100, 200, false},
		{"a start after one that this peer didn't see", 250, 300, false},
		{"a late Hello of an earlier process", 100, 200, true},
		{"the newest copy", 300, 400, false},
		{"an old copy", 200, 500, true},
		{"its restart", 500, 600, true},
		{"its restart after one that this peer didn't see", 650, 700, true},
		{"the newest copy again", 400, 800, false},
		{"the old copy again", 700, 900, true},
		{"a peer that doesn't say what it found", 0, 1000, false},
	} {
		g, err := LoadGenerations(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := g.Check(process(1, 1, step.found, step.generation)); errors.Is(err, ErrOutdated) != step.outdated {
			t.Fatalf("%s: %v", step.what, err)
		}
		if err := g.save(); err != nil {
			t.Fatal(err)
		}
	}
}

// However many peers connect, the actor gets one message until it has saved the table.
func TestGenerationsAskForOneSave(t *testing.T) {
	g, err := LoadGenerations(&memoryFile{})
	if err != nil {
		t.Fatal(err)
	}
	asked := 0
	g.onChange = func() { asked++ }
	for round := range 3 {
		for node := range uint64(300) {
			if err := g.Check(process(node, byte(round), 0, 10)); err != nil {
				t.Fatal(err)
			}
		}
		if err := g.save(); err != nil || asked != round+1 {
			t.Fatalf("%d messages until save %d, %v", asked, round+1, err)
		}
	}
}

func TestGenerationsOfOneNodeDontEvictOthers(t *testing.T) {
	g, err := LoadGenerations(nil)
	if err != nil {
		t.Fatal(err)
	}
	_ = g.Check(process(1, 1, 0, 10))
	_ = g.Check(process(2, 1, 0, 5)) // another node claims the same directory
	for i := range 10 * maxDirectoriesPerNode {
		_ = g.Check(process(3, byte(i), 0, uint64(1000+i)))
	}
	if len(g.seen) != 2+maxDirectoriesPerNode {
		t.Fatalf("%d directories are remembered, want %d", len(g.seen), 2+maxDirectoriesPerNode)
	}
	if err := g.Check(process(1, 1, 9, 20)); !errors.Is(err, ErrOutdated) {
		t.Fatalf("an old copy after the flood: %v", err)
	}
	for i := range 2 * maxDirectories {
		_ = g.Check(process(uint64(100+i), 1, 0, uint64(2000+i)))
	}
	if len(g.seen) != maxDirectories {
		t.Fatalf("%d directories are remembered, want %d", len(g.seen), maxDirectories)
	}
}

func TestDamagedGenerationsAreRefused(t *testing.T) {
	file := &memoryFile{}
	g, _ := LoadGenerations(file)
	_ = g.Check(process(1, 1, 0, 10))
	if err := g.save(); err != nil {
		t.Fatal(err)
	}
	for i := range file.b {
		damaged := append([]byte(nil), file.b...)
		damaged[i] ^= 4
		if _, err := LoadGenerations(&memoryFile{damaged}); err == nil {
			t.Fatalf("a change of byte %d was not detected", i)
		}
		if _, err := LoadGenerations(&memoryFile{file.b[:i]}); err == nil && i > 0 {
			t.Fatalf("%d of %d bytes were accepted", i, len(file.b))
		}
	}
}
