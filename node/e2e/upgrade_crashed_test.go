//go:build long && unix

package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// crashedLogs has what the present code leaves of three logs in a power failure, without and with trims that linger. Most of their events
// are only in the journal. The golden tests of that package fail when the code writes something else, and the new format must then be added here.
const crashedLogs = "ringactor/topiclog/internal/segments/testdata"

var crashedFormats = []string{"RVTLOG03", "RVTLOG04"}

// An operator may go back to an older release after a crash. It must open each log whole, or refuse it and leave it as it is.
func TestUpgradeKeepsCrashedLogsWholeOrRefusesThem(t *testing.T) {
	t.Parallel()
	whole := []string{"ends at 4", "ends at 4", "ends at 2"}
	openWith := func(t *testing.T, tree, program, dataDir string) []string {
		return strings.Split(strings.TrimSpace(string(goIn(t, tree, "run", program, dataDir))), "\n")
	}
	for _, r := range releases {
		if !r.hasLogs() {
			continue
		}
		t.Run(r.commit, func(t *testing.T) {
			r.skipUnlessChosen(t)
			root, tree := repositoryRoot(t), r.checkOut(t)
			writeFile(t, filepath.Join(tree, "openlogs", "main.go"), []byte(textOf(t, filepath.Join("testdata", "openlogs", "main.go"))))
			for _, format := range crashedFormats {
				dataDir := t.TempDir()
				if err := os.CopyFS(filepath.Join(dataDir, "events"), os.DirFS(filepath.Join(root, crashedLogs, format))); err != nil {
					t.Fatal(err)
				}
				got := openWith(t, tree, "./openlogs", dataDir)
				if !slices.EqualFunc(got, whole, func(got, want string) bool { return got == want || strings.Contains(got, "run the newer version") }) {
					t.Errorf("%s: the release says %q, want %q or refusals", format, got, whole)
				}
				if got := openWith(t, root, "./node/e2e/testdata/openlogs", dataDir); !slices.Equal(got, whole) {
					t.Errorf("%s: afterwards this version says %q, want %q", format, got, whole)
				}
			}
			dataDir := t.TempDir()
			if err := os.CopyFS(filepath.Join(dataDir, "events"), os.DirFS(filepath.Join(root, crashedLogs, "RVTLOG22"))); err != nil {
				t.Fatal(err)
			}
			if got := openWith(t, tree, "./openlogs", dataDir); r.level <= 10 && !strings.Contains(got[0], "run the newer version") {
				t.Errorf("the release says %q about a log with Kafka's batches, want a refusal", got)
			}
		})
	}
}
