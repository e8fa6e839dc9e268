//go:build long

package deploy_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

// promtool runs Prometheus's tool, which parses queries with Prometheus's own parser.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	path, err := exec.LookPath("promtool")
	if err != nil {
		if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
			t.Fatal(err)
		}
		t.Skip("promtool is missing: install prometheus")
	}
	if out, err := exec.CommandContext(t.Context(), path, args...).CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// rules is the part of a file of rules that these tests read.
type rules struct {
	Groups []ruleGroup `yaml:"groups"`
}

type ruleGroup struct {
	Name  string `yaml:"name"`
	Rules []rule `yaml:"rules"`
}

type rule struct {
	Alert       string            `yaml:"alert,omitempty"`
	Record      string            `yaml:"record,omitempty"`
	Expr        string            `yaml:"expr"`
	Annotations map[string]string `yaml:"annotations,omitempty"`
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// alerts returns all rules of alerts.yaml.
func alerts(t *testing.T) (all []rule) {
	t.Helper()
	var file rules
	if err := yaml.Unmarshal(readFile(t, "alerts.yaml"), &file); err != nil {
		t.Fatal(err)
	}
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	return all
}

// findingTests continues alerts_test.yaml with a test for the alert of each finding, which appears after a minute.
func findingTests() string {
	const test = `  - interval: 1m
    input_series:
      - {series: 'rivven_health_findings{job="rivven",instance="n1",cause=%q}', values: '0 1x120'}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: %v, exp_samples: []}
      - expr: ALERTS{alertstate="firing"}
        eval_time: %v
        exp_samples:
          - {labels: 'ALERTS{alertname=%q,alertstate="firing",severity=%q,job="rivven"}', value: 1}
`
	var tests strings.Builder
	for f := range finding.All() {
		if a := f.Alert; a != nil {
			fmt.Fprintf(&tests, test, f.Cause, a.For, a.For+2*time.Minute, a.Name, a.Severity())
		}
	}
	return tests.String()
}

func TestAlertsFire(t *testing.T) {
	tests := string(readFile(t, "alerts_test.yaml")) + findingTests()
	for _, a := range alerts(t) {
		if !strings.Contains(tests, `alertname="`+a.Alert+`",alertstate="firing"`) {
			t.Errorf("alerts_test.yaml never lets %s fire", a.Alert)
		}
	}
	promtool(t, "check", "rules", "alerts.yaml")
	dir := t.TempDir()
	for name, text := range map[string][]byte{"alerts.yaml": readFile(t, "alerts.yaml"), "alerts_test.yaml": []byte(tests)} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	promtool(t, "test", "rules", filepath.Join(dir, "alerts_test.yaml"))
}

// Each alert has a section in the runbooks, to which it points, and each section after the general ones has an alert.
func TestAlertsHaveRunbooks(t *testing.T) {
	const runbooks = "https://github.com/hupe1980/rivven-cluster/blob/main/node/deploy/runbooks.md#"
	var names []string
	for _, a := range alerts(t) {
		names = append(names, a.Alert)
		if got := a.Annotations["runbook_url"]; got != runbooks+strings.ToLower(a.Alert) {
			t.Errorf("%s points to %q, want its section in the runbooks", a.Alert, got)
		}
		if a.Annotations["summary"] == "" || a.Annotations["description"] == "" {
			t.Errorf("%s has no summary or no description", a.Alert)
		}
	}
	var sections []string
	for _, m := range regexp.MustCompile(`(?m)^## (.+)$`).FindAllStringSubmatch(string(readFile(t, "runbooks.md")), -1) {
		sections = append(sections, m[1])
	}
	slices.Sort(names)
	slices.Sort(sections)
	if !slices.Equal(names, sections) {
		t.Errorf("the runbooks have the sections\n%q, want one for each alert:\n%q", sections, names)
	}
}

// The dashboard's queries are checked as recording rules, with values for its variables. What they ask for is compared with a running node
// in package e2e.
func TestDashboardQueries(t *testing.T) {
	var dashboard struct {
		Panels []struct {
			ID      int
			Title   string
			GridPos struct{ X, Y, W, H int }
			Targets []struct{ Expr string }
		}
	}
	if err := json.Unmarshal(readFile(t, "dashboard.json"), &dashboard); err != nil {
		t.Fatal(err)
	}
	group := ruleGroup{Name: "dashboard"}
	ids, variables := map[int]bool{}, strings.NewReplacer("$job", "rivven", "$instance", ".*", "$__rate_interval", "1m")
	for _, p := range dashboard.Panels {
		if ids[p.ID] || p.GridPos.X+p.GridPos.W > 24 {
			t.Errorf("panel %q has an id that another one has, or doesn't fit", p.Title)
		}
		ids[p.ID] = true
		for _, target := range p.Targets {
			expr := variables.Replace(target.Expr)
			if strings.Contains(expr, "$") {
				t.Errorf("panel %q has an unknown variable: %s", p.Title, target.Expr)
			}
			group.Rules = append(group.Rules, rule{Record: fmt.Sprintf("query:%d", len(group.Rules)), Expr: expr})
		}
	}
	if len(group.Rules) < 20 {
		t.Fatalf("the dashboard has %d queries", len(group.Rules))
	}
	b, err := yaml.Marshal(rules{Groups: []ruleGroup{group}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "dashboard.yaml")
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}
