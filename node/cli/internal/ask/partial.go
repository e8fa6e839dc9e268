package ask

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// printPartial prints a result that may be incomplete, and then fails with what it lacks, which may be nil.
// Scripts take exit code 0 to mean that the result is complete.
func printPartial(a *command.Program, result any, lacks error, table func(*bytes.Buffer)) error {
	return cmp.Or(a.Print(result, table), lacks)
}

func unavailable(format string, args ...any) error {
	return &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf(format, args...)}
}

// lacksPartitions returns nil if all partitions have answered.
func lacksPartitions(kind string, unanswered []uint32) error {
	if len(unanswered) == 0 {
		return nil
	}
	return unavailable(`the result lacks the partitions %v, which did not answer: see "rivven-node kinds describe %s"`, unanswered, kind)
}
