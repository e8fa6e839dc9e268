package offline

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

// copyProgress reports how much was written to it.
type copyProgress struct {
	report func(format string, args ...any)
	copied int64
}

func (p *copyProgress) Write(b []byte) (int, error) {
	p.copied += int64(len(b))
	p.report("%.1f MiB copied", float64(p.copied)/(1<<20))
	return len(b), nil
}

// writeGaps says what the subject, a backup or a new cluster, lacks.
func writeGaps(b *bytes.Buffer, subject string, gaps recovery.Gaps) {
	if len(gaps.Missing) > 0 {
		fmt.Fprintf(b, "%s lacks %d of its groups: %s\n", subject, len(gaps.Missing), groupList(gaps.Missing))
	}
	if topics := gaps.TrackedTopics; len(topics) > 0 {
		fmt.Fprintf(b, "%s has only the metadata of %s, such as %q: the data is only in the nodes' files\n",
			subject, plural.Of(len(topics), "tracked topic"), topics[0])
	}
	if gaps.Unchecked != "" {
		fmt.Fprintf(b, "it is unknown whether %s lacks partitions: %q\n", subject, gaps.Unchecked)
	}
	if len(gaps.SilentNodes) > 0 {
		fmt.Fprintf(b, "nodes that did not answer: %s; if the app runs Raft groups of its own only there, %s lacks them\n",
			plural.IDs(gaps.SilentNodes), subject)
	}
}

// groupList joins names that come from a file, and escapes their control characters.
func groupList(groups []string) string {
	quoted := strconv.Quote(strings.Join(groups, ", "))
	return quoted[1 : len(quoted)-1]
}
