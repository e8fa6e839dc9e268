//go:build long

package offline

import (
	"bytes"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

func TestARestoreShowsArchivedEvents(t *testing.T) {
	printed := func(logs ...recovery.Log) string {
		var out bytes.Buffer
		if err := (program{&command.Program{Out: &out}}).printOnlyLogs(logs); err != nil {
			t.Fatal(err)
		}
		return strings.Join(strings.Fields(out.String()), " ")
	}
	plain := recovery.Log{Topic: "small", TopicID: "cd", Start: 5, End: 7}
	tiered := recovery.Log{Topic: "big", TopicID: "ab", Start: 12500, End: 12500, HasArchive: true, Archived: 12500}
	got := printed(tiered, tiered, plain)
	for _, want := range []string{"SHORT ARCHIVED big ab 2 0 0B 0 25000 small cd 1 2 0B 0 - ", "--set log.local_bytes="} {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	if got := printed(plain); strings.Contains(got, "ARCHIVED") || strings.Contains(got, "log.local_") {
		t.Errorf("a backup without an archive prints %q", got)
	}
}
