package finding_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

func ExampleOf() {
	t := finding.Of("disk_full")
	fmt.Println(t.ExitCode, t.Summary)
	// Output: 15 the disk of a node is full, or nearly so
}
