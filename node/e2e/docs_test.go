//go:build long && unix

package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/signintest"
)

// TestDocs checks the manual against the code.
func TestDocs(t *testing.T) {
	t.Parallel()
	t.Run("reference", checkReference)
	t.Run("links", checkLinks)
	t.Run("paths", checkPaths)
	t.Run("names", func(t *testing.T) {
		checkNamesInDocs(t)
		checkErrorTexts(t)
	})
	t.Run("excerpts", checkExcerpts)
	t.Run("coverage", checkAllBlocksRun)
	t.Run("go", runGoBlocks)
	t.Run("tutorial", runTutorial)
	t.Run("operations", runOperations)
	t.Run("output", runOutput)
	for _, page := range standalonePages {
		t.Run(strings.ReplaceAll(strings.TrimSuffix(page, ".md"), "/", "-"), func(t *testing.T) { runPage(t, page) })
	}
}

// standalonePages start their own clusters.
var standalonePages = []string{
	"cluster/README.md",
	"cluster/consumers.md",
	"cluster/locks.md",
	"cluster/logs.md",
	"cluster/per-partition.md",
	"cluster/queues.md",
	"cluster/raft.md",
	"cluster/transactions.md",
	"examples.md",
	"operate/kafka.md",
	"operate/logs.md",
	"operate/records.md",
	"operate/teams.md",
}

// blockHeader returns the command that precedes a block in a script, and prints where it is from.
func blockHeader(page string, b readmeBlock) string {
	return fmt.Sprintf("echo '== %s:%d'\n", page, b.line)
}

// tutorialScript returns a script that builds and tests the app of the manual.
// It operates the app's cluster as other pages say, and saves its metrics in the file served.
func tutorialScript(t *testing.T, served string) *manualScript {
	t.Helper()
	s := &manualScript{t: t}
	s.createModule()
	s.run(`rivven-node() { ./shop "$@"; }`)
	s.add("actors/README.md", func(b readmeBlock) bool { return b.section != "Run it as three processes" && b.section != "Stop" })
	s.add("actors/README.md", inSection("Run it as three processes"))
	s.run("curl -fsS 127.0.0.1:8081/carts/user-1/1 -d item=tea") // the page only mentions it
	s.exact = append(s.exact, "[tea]\n")
	s.add("operate/nodes.md", func(b readmeBlock) bool { return strings.Contains(b.text, "kinds update") })
	s.add("operate/security.md", func(b readmeBlock) bool { return b.section != "Send a token over HTTP" })
	s.run(fmt.Sprintf("curl -fsS -o %q 127.0.0.1:9291/metrics", served))
	s.add("actors/README.md", inSection("Stop"))
	s.run("wait")
	s.add("testing.md", func(b readmeBlock) bool {
		return b.language != "report" && (b.language != "go" || !isFragment(b)) // a report's times and keys change with the runtime
	})
	s.exact = append(s.exact, "was charged 2 times", "FAULT: ", "the kit has found a bug\n")
	s.add("actors/http.md", func(b readmeBlock) bool {
		return b.language != "nginx" && b.section != "From Go" && b.section != "In your own server"
	})
	s.run("cd ..")
	s.add("workflows/README.md", inSection("An order"))
	s.run("cd ..")
	s.add("actors/protobuf.md", func(b readmeBlock) bool { return b.section != "The API" })
	return s
}

func runTutorial(t *testing.T) {
	needPrograms(t, "curl", "protoc")
	served := filepath.Join(t.TempDir(), "metrics")
	tutorialScript(t, served).check()
	reference := textOf(t, filepath.Join(repositoryRoot(t), "docs", "reference", "metrics.md"))
	metrics := regexp.MustCompile(`# TYPE (rivven_\w+) (\w+)`).FindAllStringSubmatch(textOf(t, served), -1)
	if len(metrics) == 0 {
		t.Error("the node serves no metrics")
	}
	for _, m := range metrics {
		if !strings.Contains(reference, "`"+m[1]+"` | "+m[2]) {
			t.Errorf("the node serves the %s %s, which the reference lacks", m[2], m[1])
		}
	}
}

// pageScript returns the commands of a standalone page, after those of install.md to which the page refers.
// It leaves out the fragments of Go, and the excerpts, whose names are paths in the repository.
func pageScript(t *testing.T, page string) *manualScript {
	t.Helper()
	s := &manualScript{t: t}
	file := filepath.Join(repositoryRoot(t), "docs", page)
	if strings.Contains(textOf(t, file), "install.md#install-rivven-node") {
		s.add(installPage, inSection("Install rivven-node"))
	}
	if slices.ContainsFunc(blocksOf(t, file), func(b readmeBlock) bool { return b.saveAs == "main.go" }) {
		s.createModule()
	} else {
		s.run(`cd "$(mktemp -d)"`)
	}
	s.add(page, func(b readmeBlock) bool {
		return b.language != "go" || !isFragment(b) && !strings.Contains(b.saveAs, "/")
	})
	return s
}

func runPage(t *testing.T, page string) {
	needPrograms(t, "curl")
	s := pageScript(t, page)
	if strings.Contains(s.commands, "kcat ") {
		needPrograms(t, "kcat")
	}
	if strings.Contains(s.commands, "$issuer") {
		needPrograms(t, "openssl")
		issuer := signintest.StartPlainIssuer(t).URL
		s.commands = fmt.Sprintf("issuer=%[1]s token_url=%[1]s/token secret=any\n", issuer) + s.commands
	}
	s.check()
}

// checkExcerpts checks that the blocks of some pages are part of the examples that they name.
func checkExcerpts(t *testing.T) {
	root := repositoryRoot(t)
	for _, name := range []string{"raft", "membership", "remote", "from-protoactor", "saving-state"} {
		page := "docs/cluster/" + name + ".md"
		for _, b := range slices.DeleteFunc(goBlocksOf(t, page), isFragment) {
			if !strings.Contains(textOf(t, filepath.Join(root, b.saveAs)), b.text) {
				t.Errorf("%s:%d differs from %s: copy it from there", page, b.line, b.saveAs)
			}
		}
	}
}

func needPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			if os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
				t.Fatal(err)
			}
			t.Skip(err)
		}
	}
}

// checkLinks checks that the files and sections exist to which Markdown files link, and that the
// manual's index links to every page.
func checkLinks(t *testing.T) {
	root := repositoryRoot(t)
	links := regexp.MustCompile(`\]\(([\w./-]*)(?:#([\w-]+))?\)`)
	index := textOf(t, filepath.Join(root, "docs", "README.md"))
	for _, page := range sourceFiles(t, ".md") {
		name, inManual := strings.CutPrefix(page, "docs/")
		if inManual && name != "README.md" && !strings.Contains(index, "]("+name+")") {
			t.Errorf("docs/README.md has no link to %s", name)
		}
		file := filepath.Join(root, page)
		for _, link := range links.FindAllStringSubmatch(proseOf(t, file), -1) {
			target := file
			if link[1] != "" {
				target = filepath.Join(filepath.Dir(file), link[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if link[2] != "" && !slices.Contains(anchorsOf(t, target), link[2]) {
				t.Errorf("%s: there is no section %s#%s", page, link[1], link[2])
			}
		}
	}
}

// anchorsOf returns the names that GitHub gives to the headings of a page.
func anchorsOf(t *testing.T, file string) []string {
	t.Helper()
	punctuation := regexp.MustCompile(`[^\w -]`)
	var anchors []string
	for line := range strings.Lines(proseOf(t, file)) {
		if strings.HasPrefix(line, "#") {
			words := strings.TrimSpace(punctuation.ReplaceAllString(line, ""))
			anchors = append(anchors, strings.ToLower(strings.ReplaceAll(words, " ", "-")))
		}
	}
	return anchors
}

// checkNamesInDocs checks that the commands, flags and metrics in the manual exist. That covers
// the commands in sentences and tables, and those of blocksNotRun.
func checkNamesInDocs(t *testing.T) {
	root := repositoryRoot(t)
	commands := regexp.MustCompile("(?m)(?:^ *|`|-- /usr/bin/)rivven-node ([a-z][^`#&|>\n]*)")
	metrics := regexp.MustCompile("`(rivven_\\w+)[`{]")
	reference := textOf(t, filepath.Join(root, "docs", "reference", "metrics.md"))
	for _, page := range sourceFiles(t, ".md") {
		text := textOf(t, filepath.Join(root, page))
		if !strings.HasPrefix(page, "docs/") || strings.HasPrefix(text, "<!-- Generated") {
			continue
		}
		for _, m := range commands.FindAllStringSubmatch(text, -1) {
			if err := findCommand(strings.Fields(m[1])); err != nil {
				t.Errorf("%s: rivven-node %s: %v", page, m[1], err)
			}
		}
		if page == "docs/operate/upgrades/older-releases.md" { // its steps name the metrics of those releases
			continue
		}
		for _, m := range metrics.FindAllStringSubmatch(text, -1) {
			if !strings.Contains(reference, "`"+m[1]+"`") {
				t.Errorf("%s: there is no metric %s", page, m[1])
			}
		}
	}
}

// checkErrorTexts checks that the source contains the messages in the headings of the page on troubleshooting.
// A "…" in them stands for a value.
func checkErrorTexts(t *testing.T) {
	root := repositoryRoot(t)
	var sources []string
	for _, file := range sourceFiles(t, ".go") {
		if !strings.HasSuffix(file, "_test.go") {
			sources = append(sources, textOf(t, filepath.Join(root, file)))
		}
	}
	page := textOf(t, filepath.Join(root, "docs", "operate", "troubleshooting.md"))
	headings := regexp.MustCompile("(?m)^### `(.+)`$").FindAllStringSubmatch(page, -1)
	if len(headings) == 0 {
		t.Error("troubleshooting.md has no messages")
	}
	for _, heading := range headings {
		message := regexp.MustCompile("[\"`].*" + strings.ReplaceAll(regexp.QuoteMeta(heading[1]), "…", ".*%.+"))
		longest := slices.MaxFunc(strings.Split(heading[1], "…"), func(a, b string) int { return len(a) - len(b) })
		if !slices.ContainsFunc(sources, func(s string) bool { return strings.Contains(s, longest) && message.MatchString(s) }) {
			t.Errorf("troubleshooting.md: no string in the source says %q", heading[1])
		}
	}
}

// findCommand ignores the values of flags, which may be placeholders.
func findCommand(words []string) error {
	c, rest, err := cli.Command().Find(words)
	if err != nil {
		return err
	}
	c.InitDefaultHelpFlag() // also adds the inherited flags
	if err := c.Flags().ParseAll(rest, func(*pflag.Flag, string) error { return nil }); err != nil {
		return err
	}
	if c.HasSubCommands() && c.Flags().NArg() > 0 {
		return errors.New("unknown command")
	}
	return nil
}

// sourceFiles returns the repository's files with an extension, relative to its root.
func sourceFiles(t *testing.T, extension string) []string {
	t.Helper()
	skipped := []string{".git", ".ci", "dist", "rivven-data", "testdata", "vendor"}
	var files []string
	err := fs.WalkDir(os.DirFS(repositoryRoot(t)), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains(skipped, entry.Name()) {
			return fs.SkipDir
		}
		if filepath.Ext(name) == extension {
			files = append(files, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// proseOf returns a page without its fenced blocks.
func proseOf(t *testing.T, file string) string {
	t.Helper()
	return regexp.MustCompile("(?ms)^```.*?^```").ReplaceAllString(textOf(t, file), "")
}

func textOf(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}
