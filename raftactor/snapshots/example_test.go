package snapshots_test

import (
	"fmt"
	"io"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// A snapshot is visible after Commit, and verified when it is opened.
func ExampleNewMemory() {
	files := snapshots.NewMemory()
	w, err := files.Create(logbase.SnapshotRef{Group: "meta", Index: 40, Term: 3})
	if err != nil {
		fmt.Println(err)
		return
	}
	_, _ = io.WriteString(w, "the state at index 40")
	ref, err := w.Commit()
	fmt.Println(ref.Size, err)
	refs, _ := files.List("meta")
	fmt.Println(len(refs), refs[0].Index)
	// Output:
	// 21 <nil>
	// 1 40
}
