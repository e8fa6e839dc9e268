package runplan

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"golang.org/x/text/encoding/unicode"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// The golden plan has every field, although no action uses them all.
var (
	goldenHeader = Header{ID: "P1", Cluster: "c1", Created: time.Date(2026, 12, 30, 9, 0, 0, 0, time.UTC), Workflow: "order", Mend: client.Mend{
		Action: client.MendRewind, Rewind: client.Rewind{To: "Locate", Step: new(0), MayRepeat: []string{"view.Record"}, ID: "new"},
		Signal: "Note", Value: []byte(`9007199254740993`), Phase: "failed", Attributes: map[string]string{"region": "eu"},
	}}
	goldenLines = []Line{
		{Run: "o-1", Guard: "g1", Text: "repeats Locate"},
		{Run: "o-2", Reason: "not_rewindable", Text: "step 3 is a child"},
		{Run: "#<é>\r\n", Guard: "g3", Text: "repeats Locate"},
	}
)

func golden(t testing.TB) string {
	t.Helper()
	b, err := os.ReadFile("testdata/version1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(b), "\r", "") // git may have added them
}

func encode(t *testing.T, h Header, lines []Line) string {
	t.Helper()
	var b strings.Builder
	w, err := NewWriter(&b, h)
	for _, l := range lines {
		err = errors.Join(err, w.Add(l))
	}
	if err := errors.Join(err, w.End()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func decode(text string) (h Header, lines []Line, err error) {
	h, err = read(strings.NewReader(text), func(l Line) error {
		lines = append(lines, l)
		return nil
	})
	return h, lines, err
}

// sealed appends a correct checksum.
func sealed(lines string) string {
	return fmt.Sprintf("%s{\"sha256\":\"%x\"}\n", lines, sha256.Sum256([]byte(lines)))
}

func TestWriterProducesTheGoldenPlan(t *testing.T) {
	if got := encode(t, goldenHeader, goldenLines); got != golden(t) {
		t.Errorf("the format has changed, which needs a new version:\n%s", got)
	}
}

func TestGoldenPlanSurvivesEditors(t *testing.T) {
	plan := golden(t)
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(plan)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"UTF-16":             wide,
		"unchanged":          plan,
		"BOM and CRLF":       "\ufeff" + strings.ReplaceAll(plan, "\n", "\r\n"),
		"no last line break": strings.TrimSpace(plan),
		"space and comments": "# reviewed\n" + strings.ReplaceAll(plan, "\n", " \n\n#\n\t"),
	} {
		if h, lines, err := decode(text); err != nil || !reflect.DeepEqual(h, goldenHeader) || !slices.Equal(lines, goldenLines) {
			t.Errorf("%s: got %+v, %+v, %v", name, h, lines, err)
		}
	}
}

func TestEveryCutAndFlippedBitIsRefused(t *testing.T) {
	plan := strings.TrimSpace(golden(t))
	for at := range len(plan) {
		if _, _, err := decode(plan[:at]); err == nil {
			t.Errorf("the first %d bytes pass", at)
		}
		for bit := range 8 {
			damaged := []byte(plan)
			damaged[at] ^= 1 << bit
			if _, _, err := decode(string(damaged)); err == nil {
				t.Errorf("a flip of bit %d in byte %d passes", bit, at)
			}
		}
	}
}

func TestRefusalsSayWhatIsWrong(t *testing.T) {
	plan := golden(t)
	lines := strings.SplitAfter(plan, "\n")
	for _, c := range []struct{ text, want string }{
		{"", "empty"},
		{"\xff\xfe{\x00", "not the header"},
		{`{"key":"a"}`, "not the header"},
		{strings.Replace(plan, `"version":1`, `"version":2,"more":1`, 1), "version 2"},
		{lines[0] + lines[1], "cut off after line 2"},
		{strings.Replace(plan, lines[1], "", 1), `put "#" before its line`},
		{lines[0] + lines[2] + lines[1] + lines[3] + lines[4], "checksum"},
		{plan + plan, "line 6 comes after"},
		{lines[0] + strings.Repeat("x", maxLineBytes+1), "line 2 is longer"},
		{sealed(strings.Replace(lines[0], `"c1"`, `""`, 1)), "want an id, a cluster"},
		{sealed(strings.Replace(lines[0], `"Phase"`, `"Unless"`, 1)), "unknown field"},
		{sealed(lines[0] + `{"run":"o-1"}` + "\n"), "either a guard or a reason"},
		{sealed(lines[0] + strings.TrimSpace(lines[1]) + lines[2]), "text follows"},
	} {
		if _, _, err := decode(c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
	broken := io.MultiReader(strings.NewReader(plan[:50]), iotest.ErrReader(io.ErrClosedPipe))
	if _, err := Check(broken, t.TempDir()); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a failed read gives %v", err)
	}
}

func TestCheckedPlanLeavesRunsOutAndNoFileBehind(t *testing.T) {
	spare := t.TempDir()
	t.Setenv("TMPDIR", filepath.Join(spare, "missing"))
	pipe := bytes.NewBufferString(strings.Replace(golden(t), `{"run":"o-1"`, `# {"run":"o-1"`, 1))
	p, err := Check(pipe, spare)
	if err != nil {
		t.Fatal(err)
	}
	var planned []Line
	err = p.EachPlanned(func(l Line) error {
		planned = append(planned, l)
		return nil
	})
	if err != nil || p.Planned != 1 || p.LeftOut != 2 || !slices.Equal(planned, goldenLines[2:]) {
		t.Errorf("got %+v with %+v, %v", p, planned, err)
	}
	p.Close()
	if left, _ := os.ReadDir(spare); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

// FuzzRead also seals its input, because the fuzzer can't guess a checksum.
func FuzzRead(f *testing.F) {
	plan := golden(f)
	body, _, _ := strings.Cut(plan, endPrefix)
	f.Add(body)
	f.Add("\ufeff" + strings.ReplaceAll(plan, "\n", "\r\n#"))
	f.Fuzz(func(t *testing.T, input string) {
		for _, text := range []string{input, sealed(input)} {
			h, lines, err := decode(text)
			if err != nil {
				continue
			}
			for i := range lines {
				lines[i].CommentedOut = false
			}
			h.Created = time.Time{} // package time reads zones that it doesn't write
			again, linesAgain, err := decode(encode(t, h, lines))
			if err != nil || again.ID != h.ID || again.Cluster != h.Cluster || !slices.Equal(lines, linesAgain) {
				t.Errorf("%+v with %+v comes back as %+v with %+v, %v", h, lines, again, linesAgain, err)
			}
		}
	})
}
