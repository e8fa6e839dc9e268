//go:build long

package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v4"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/changelog"
)

var recordRelease = flag.String("release", "", "record the commands, flags, settings and routes under this name")

// TestReleasedNamesStay fails if a command, flag, setting, route, parameter or JSON field of the last
// release is missing or has another type, or if a command requires other flags than it did. It allows that if an
// upgrade step in the changelog names it.
func TestReleasedNamesStay(t *testing.T) {
	present := slices.Concat(commandNames(cli.Command()), settingNames(t), routeNames(t))
	slices.Sort(present)
	dir := filepath.Join("testdata", "released")
	if *recordRelease != "" {
		path := filepath.Join(dir, *recordRelease+".list")
		if _, err := os.Stat(path); err == nil {
			t.Fatalf("%s exists, and a release never changes", path)
		}
		if err := os.WriteFile(path, []byte(strings.Join(present, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	releases, err := filepath.Glob(filepath.Join(dir, "*.list"))
	if len(releases) == 0 && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
		t.Skipf("%s is only in a clone, and not in the downloaded module", dir)
	}
	if err != nil || len(releases) != 1 {
		t.Fatalf("%s has %q, %v: want only the list of the last release", dir, releases, err)
	}
	released, err := os.ReadFile(releases[0])
	if err != nil {
		t.Fatal(err)
	}
	changes, err := os.ReadFile(filepath.Join("..", "..", "CHANGELOG.md"))
	if err != nil {
		t.Fatal(err)
	}
	steps := changelog.UpgradeSteps(string(changes))
	for line := range strings.Lines(string(released)) {
		line = strings.TrimSpace(line)
		if name := nameIn(line); !slices.Contains(present, line) && !steps.Mention(name) {
			t.Errorf("the last release has %q: keep it, or name `%s` in an upgrade step of CHANGELOG.md", line, name)
		}
	}
}

// nameIn returns what users call the subject of a line of the list, such as "recover apply --plan".
func nameIn(line string) string {
	sort, name, _ := strings.Cut(line, " ")
	name = strings.TrimPrefix(name, "rivven-node ")
	switch sort {
	case "flag":
		if !strings.Contains(name[strings.LastIndex(name, " ")+1:], "--") {
			name = name[:strings.LastIndex(name, " ")] // without its type
		}
	case "field":
		name, _, _ = strings.Cut(name, " ")
	}
	return name
}

// commandNames lists inherited flags with each command, so that a flag may move to a parent.
func commandNames(c *cobra.Command) []string {
	var out []string
	command := "command " + c.CommandPath()
	c.InheritedFlags() // adds them to Flags
	c.Flags().VisitAll(func(f *pflag.Flag) {
		out = append(out, fmt.Sprintf("flag %s --%s %s", c.CommandPath(), f.Name, f.Value.Type()))
		if f.Shorthand != "" {
			out = append(out, fmt.Sprintf("flag %s -%s --%s", c.CommandPath(), f.Shorthand, f.Name))
		}
		if f.Annotations[cobra.BashCompOneRequiredFlag] != nil {
			command += " --" + f.Name
		}
	})
	for _, alias := range c.Aliases {
		out = append(out, "alias "+c.CommandPath()+" "+alias)
	}
	for _, child := range c.Commands() {
		out = append(out, commandNames(child)...)
	}
	return append(out, command)
}

// settingLine matches a section, a key with its default, or a key with an example in a comment.
var settingLine = regexp.MustCompile(`(?m)^( +)(?:# )?([a-z0-9_]+):( \S+| \[.*\]| \{.*\})?$`)

func settingNames(t *testing.T) []string {
	t.Helper()
	var text bytes.Buffer
	if code := cli.Main(t.Context(), []string{"config", "print", "--defaults"}, &text, &text); code != 0 {
		t.Fatalf("exit code %d: %s", code, &text)
	}
	var out, path []string
	for _, match := range settingLine.FindAllStringSubmatch(text.String(), -1) {
		path = append(path[:len(match[1])/2-1], match[2])
		if match[3] != "" {
			out = append(out, "setting "+strings.Join(path, "."))
		}
	}
	return out
}

// apiItem has what the test reads of an operation, a parameter or a schema in openapi.yaml.
type apiItem struct {
	Name       string
	Type       yaml.Node
	Parameters []apiItem
	Properties map[string]apiItem
}

// routeNames reads openapi.yaml, which the tests of package admin compare with the server.
func routeNames(t *testing.T) []string {
	t.Helper()
	var api struct {
		Paths      map[string]map[string]yaml.Node
		Components struct{ Schemas map[string]apiItem }
	}
	b, err := os.ReadFile(filepath.Join("..", "internal", "api", "admin", "openapi.yaml"))
	if err == nil {
		err = yaml.Unmarshal(b, &api)
	}
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for path, methods := range api.Paths {
		var inPath []apiItem
		if list, ok := methods["parameters"]; ok {
			if err := list.Decode(&inPath); err != nil {
				t.Fatal(err)
			}
		}
		for method, body := range methods {
			if body.Kind != yaml.MappingNode {
				continue // the parameters in the path
			}
			var operation apiItem
			if err := body.Decode(&operation); err != nil {
				t.Fatal(err)
			}
			route := "route " + strings.ToUpper(method) + " " + path
			out = append(out, route)
			for _, p := range slices.Concat(inPath, operation.Parameters) {
				out = append(out, route+" "+p.Name)
			}
		}
	}
	for name, schema := range api.Components.Schemas {
		for field, of := range schema.Properties {
			out = append(out, strings.TrimSpace("field "+name+"."+field+" "+of.Type.Value))
		}
	}
	return out
}
