package readindex_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/readindex"
)

func Example() {
	var reads readindex.Queue[string]
	reads.Reset(7)
	reads.Add("get a", true, 100)
	reads.Add("get b", true, 100)
	context := reads.Request(30)

	// A quorum has confirmed the request at index 12, and the state machine has the entries up to 11.
	fmt.Println(reads.Confirm(context, 12, 11))
	fmt.Println(reads.EntriesApplying(12))
	fmt.Println(reads.Len())
	// Output:
	// [] true
	// [get a get b]
	// 0
}
