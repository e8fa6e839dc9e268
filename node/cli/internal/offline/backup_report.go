package offline

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

// backupProgress prints how far a backup is, at most once a second. It counts what is written to it.
type backupProgress struct {
	out io.Writer
	now func() time.Time

	mu     sync.Mutex
	last   time.Time
	copied int64
}

func (p *backupProgress) preparing(ready, groups int) {
	p.print(fmt.Sprintf("%d of %d groups have taken a snapshot", ready, groups))
}

func (p *backupProgress) Write(b []byte) (int, error) {
	p.copied += int64(len(b))
	p.print(fmt.Sprintf("%.1f MiB copied", float64(p.copied)/(1<<20)))
	return len(b), nil
}

func (p *backupProgress) print(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := p.now(); now.Sub(p.last) >= time.Second {
		p.last = now
		_, _ = fmt.Fprintln(p.out, line) // the backup goes on without its progress
	}
}

// writeGaps says what the subject, a backup or a new cluster, lacks.
func writeGaps(b *bytes.Buffer, subject string, gaps recovery.Gaps) {
	if len(gaps.Missing) > 0 {
		fmt.Fprintf(b, "%s lacks %d of its groups: %s\n", subject, len(gaps.Missing), groupList(gaps.Missing))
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
