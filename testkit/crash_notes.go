package testkit

import (
	"strconv"

	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/node"
)

// crashNotes is the file in which a node notes the work that it runs. A power failure keeps all of it, which is
// the worst case, but changes the boot id.
type crashNotes struct {
	contents []byte
	boots    int
}

// smallFiles is how package node gets the file.
type smallFiles struct {
	node.SmallFile
	notes crashes.File
}

func (f smallFiles) CrashNotes() crashes.File { return f.notes }

func (n *Node) smallFiles() smallFiles {
	files := smallFiles{SmallFile: n.disk.SmallFile()}
	if n.world.scenario.notesCrashes {
		files.notes = openNotes{n, n.host.Life()}
	}
	return files
}

// openNotes is the file as one process sees it. A handler that crashes its node runs on until it returns, and
// must not write then.
type openNotes struct {
	node *Node
	life int
}

func (f openNotes) BootID() string { return strconv.Itoa(f.node.notes.boots) }

func (openNotes) Memory() uint64 { return 0 }

func (f openNotes) ReadAll() ([]byte, error) { return f.node.notes.contents, nil }

func (f openNotes) Clear() error {
	if f.node.host.Life() == f.life {
		f.node.notes.contents = nil
	}
	return nil
}

func (f openNotes) WriteAt(b []byte, offset int64) (int, error) {
	if notes := f.node.notes; f.node.host.Life() == f.life {
		missing := max(int(offset)+len(b)-len(notes.contents), 0)
		notes.contents = append(notes.contents, make([]byte, missing)...)
		copy(notes.contents[offset:], b)
	}
	return len(b), nil
}
