package journal_test

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore/internal/journal"
)

// What was appended is there after a crash, until the database contains it.
func Example() {
	dir, err := os.MkdirTemp("", "journal")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = os.RemoveAll(dir) }()
	path := filepath.Join(dir, "redo")
	if err := journal.CreateFile(path, 64<<10); err != nil {
		fmt.Println(err)
		return
	}
	open := func() *journal.Journal {
		file, err := journal.OpenFile(path)
		if err != nil {
			panic(err)
		}
		j, err := journal.Open(file, 68<<10)
		if err != nil {
			panic(err)
		}
		return j
	}
	id := [16]byte{1}
	j := open()
	fmt.Println(j.Begin(id, 1, 0), j.Append([]byte("first")), j.Append([]byte("second")), j.Close())

	j = open()
	frames, err := j.Recover(id, 1, 1) // the database of generation 1 contains frame 1
	for _, f := range frames {
		fmt.Println(f.Number, string(f.Data))
	}
	fmt.Println(err, j.Close())
	// Output:
	// <nil> <nil> <nil> <nil>
	// 2 second
	// <nil> <nil>
}
