//go:build long

package ask

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/node/client"
)

func TestArchiveStatusShowsWhatNodesHaveNoticed(t *testing.T) {
	findings := []client.Finding{
		{Cause: client.CauseBackupFailing, Message: "no point"},
		{Cause: client.CauseArchiveBehind, Message: "no marker"},
		{Cause: client.CauseArchiveFailing, Message: "no archive"},
	}
	for paused, want := range map[string]string{
		"":           "archive_behind: no marker\narchive_failing: no archive\n",
		"no archive": "archive_behind: no marker\n",
	} {
		var b bytes.Buffer
		status := archiveStatus{Archives: &client.Archives{Paused: paused}}
		status.addFindings(findings)
		status.writeFindings(&b)
		if b.String() != want {
			t.Errorf("with the pause %q: got %q, want %q", paused, &b, want)
		}
		text, err := json.Marshal(status)
		if err != nil || !bytes.Contains(text, []byte(`"topics"`)) || bytes.Count(text, []byte(`"cause"`)) != strings.Count(want, "\n") {
			t.Errorf("with the pause %q: the JSON is %s, %v", paused, text, err)
		}
	}
}
