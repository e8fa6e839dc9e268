package finding

import (
	"bytes"
	"flag"
	"fmt"
	"go/format"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write what is generated from the declarations again")

var generatedPart = regexp.MustCompile(`Generated from internal/status/finding\..*\n((?:.*\n)*?).*End of what is generated\.`)

// TestGenerated compares the marked part of each file with the declarations.
func TestGenerated(t *testing.T) {
	for name, part := range map[string]string{
		"node/client/causes.go":   "\n" + forEach(constant) + "\n",
		"node/deploy/alerts.yaml": "\n" + forEach(alertRule),
		"docs/operate/health.md":  "\n| exit code | cause | meaning |\n|---|---|---|\n" + forEach(tableRow) + "\n",
	} {
		file := filepath.Join("..", "..", "..", name)
		got, err := os.ReadFile(file)
		at := generatedPart.FindSubmatchIndex(got)
		if at == nil {
			t.Fatalf("%s has no generated part: %v", name, err)
		}
		want := slices.Concat(got[:at[2]], []byte(part), got[at[3]:])
		if filepath.Ext(name) == ".go" {
			if want, err = format.Source(want); err != nil {
				t.Fatal(err)
			}
		}
		if *update {
			if err := os.WriteFile(file, want, 0o600); err != nil {
				t.Fatal(err)
			}
		} else if !bytes.Equal(got, want) {
			t.Errorf("%s is out of date: run go test ./internal/status/finding -update", name)
		}
	}
}

func forEach(text func(*Type) string) string {
	var all strings.Builder
	for t := range All() {
		all.WriteString(text(t))
	}
	return all.String()
}

func capitalized(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func constant(t *Type) string {
	var name strings.Builder
	for word := range strings.SplitSeq(t.Cause, "_") {
		name.WriteString(capitalized(word))
	}
	return fmt.Sprintf("Cause%s Cause = %q // %d: %s\n", &name, t.Cause, t.ExitCode, t.Summary)
}

func tableRow(t *Type) string {
	return fmt.Sprintf("| %d | [`%s`](%s) | %s |\n", t.ExitCode, t.Cause, linkFromHealth(t.Link), strings.TrimSpace(capitalized(t.Summary)+". "+t.Detail))
}

// linkFromHealth makes a path in the manual relative to docs/operate.
func linkFromHealth(link string) string {
	return strings.TrimPrefix("../"+link, "../operate/")
}

func alertRule(t *Type) string {
	const rule = `      - alert: %s
        expr: max by (job) (%s) > 0
        for: %.0fm
        labels: {severity: %s}
        annotations:
          summary: %s
          description: %s
          runbook_url: https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#%s

`
	a := t.Alert
	if a == nil {
		return ""
	}
	series := fmt.Sprintf("rivven_health_findings{cause=%q}", t.Cause)
	if a.Window > 0 {
		series = fmt.Sprintf("max_over_time(%s[%.0fm])", series, a.Window.Minutes())
	}
	return fmt.Sprintf(rule, a.Name, series, a.For.Minutes(), a.Severity(), capitalized(t.Summary), a.Description, strings.ToLower(a.Name))
}
