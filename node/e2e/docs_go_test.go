//go:build long && unix

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const framesPackage = "github.com/hupe1980/rivven-cluster/node/e2e/testdata/docs"

// namedGoBlocks counts the Go blocks with a file name that runTutorial, runPage and checkExcerpts cover.
var namedGoBlocks = map[string]int{
	"docs/cluster/README.md":          1,
	"docs/cluster/per-partition.md":   1,
	"docs/cluster/raft.md":            1,
	"docs/cluster/membership.md":      2,
	"docs/cluster/remote.md":          2,
	"docs/cluster/transactions.md":    1,
	"docs/cluster/from-protoactor.md": 1,
	"docs/cluster/saving-state.md":    3,
	"docs/actors/README.md":           3,
	"docs/actors/http.md":             1,
	"docs/actors/protobuf.md":         1,
	"docs/testing.md":                 4,
	"docs/workflows/README.md":        1,
}

// runGoBlocks compiles the manual's fragments, which are the Go blocks without a file name. It also
// runs their declarations, and validates their kinds as a node does when it starts.
//
// The fragments of docs/x.md go into the frame testdata/docs/x.go, which supplies the imports and the
// surrounding code. Each frame becomes a package together with common.go, and one program imports
// them all. These packages exist only in an overlay, so nothing is written to the repository.
func runGoBlocks(t *testing.T) {
	needPrograms(t, "protoc")
	root, temp := repositoryRoot(t), t.TempDir()
	frames := filepath.Join(root, "node", "e2e", "testdata", "docs")
	overlay := map[string]string{}
	add := func(name, text string) {
		file := filepath.Join(temp, name)
		writeFile(t, file, []byte(text))
		overlay[filepath.Join(frames, name)] = file
	}

	var imports strings.Builder
	for _, page := range sourceFiles(t, ".md") {
		name, inManual := strings.CutPrefix(strings.TrimSuffix(page, ".md"), "docs/")
		if !inManual && page != "README.md" {
			continue
		}
		blocks := goBlocksOf(t, page)
		if !slices.ContainsFunc(blocks, isFragment) {
			continue
		}
		frame := filepath.Join(frames, name+".go")
		if _, err := os.Stat(frame); err != nil {
			t.Errorf("%s needs a frame for its Go: %v", page, err)
			continue
		}
		add(name+"/frame.go", fillFrame(t, frame, filepath.Join(root, page), blocks))
		add(name+"/common.go", textOf(t, filepath.Join(frames, "common.go")))
		fmt.Fprintf(&imports, "import _ %q\n", framesPackage+"/"+name)
	}
	add("pb/docs.pb.go", generateDocsMessages(t, frames))
	add("all/main.go", "package main\n"+imports.String()+"func main() {}\n")

	encoded, err := json.Marshal(map[string]any{"Replace": overlay})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(temp, "overlay.json")
	writeFile(t, file, encoded)
	if _, err := stdoutOf("go", "run", "-overlay", file, framesPackage+"/all"); err != nil {
		t.Error(err)
	}
}

func isFragment(b readmeBlock) bool { return b.saveAs == "" }

// goBlocksOf returns the Go blocks of a page. It reports those that neither a frame nor another test
// would see.
func goBlocksOf(t *testing.T, page string) []readmeBlock {
	t.Helper()
	file := filepath.Join(repositoryRoot(t), page)
	blocks := slices.DeleteFunc(blocksOf(t, file), func(b readmeBlock) bool { return b.language != "go" })
	if strings.Count(textOf(t, file), "```go") != len(blocks) {
		t.Errorf("%s has a Go block that no test finds: open it with ```go at the start of a line", page)
	}
	named := slices.DeleteFunc(slices.Clone(blocks), isFragment)
	if len(named) != namedGoBlocks[page] {
		t.Errorf("%s has %d Go blocks with a file name, want %d: let TestDocs use them all, and update namedGoBlocks",
			page, len(named), namedGoBlocks[page])
	}
	return blocks
}

// fillFrame replaces the markers of a frame with the Go of its page.
//
// A marker is a comment "// insert: TEXT", where TEXT is part of exactly one unindented line of the
// blocks. It stands for the code from that line up to the next marked line or the end of the block.
// So several markers can divide a block that mixes declarations and statements.
func fillFrame(t *testing.T, frame, page string, blocks []readmeBlock) string {
	t.Helper()
	code := map[int]string{} // by line of the page
	for _, b := range blocks {
		for i, line := range slices.Collect(strings.Lines(b.text)) {
			code[b.line+i] = line
		}
	}
	lines := strings.Split(textOf(t, frame), "\n")
	markers := map[int]int{} // from a line of the page to a line of the frame, both counted from 1
	for i, line := range lines {
		text, isMarker := strings.CutPrefix(strings.TrimSpace(line), "// insert: ")
		if !isMarker {
			continue
		}
		var found []int
		for number, candidate := range code {
			if !strings.HasPrefix(candidate, "\t") && strings.Contains(candidate, text) {
				found = append(found, number)
			}
		}
		if len(found) != 1 {
			t.Errorf("%s:%d: %d unindented lines of the page's Go contain %q, want 1", frame, i+1, len(found), text)
			continue
		}
		markers[found[0]] = i + 1
	}
	for _, b := range blocks {
		if isFragment(b) && markers[b.line] == 0 {
			t.Errorf("%s:%d is never compiled: add \"// insert: \" and a part of that line to %s", page, b.line, frame)
		}
	}
	for first, marker := range markers {
		text := code[first]
		for next := first + 1; code[next] != "" && markers[next] == 0; next++ {
			text += code[next]
		}
		lines[marker-1] = fmt.Sprintf("//line %s:%d\n%s//line %s:%d", page, first, completeBodies(text), frame, marker+1)
	}
	return fmt.Sprintf("//line %s:1\n%s", frame, strings.Join(lines, "\n"))
}

// completeBodies makes up for the bodies that a page leaves to the reader: it fills each "{ … }", and
// uses the variables of loops.
func completeBodies(text string) string {
	text = strings.ReplaceAll(text, "{ … }", `{ panic("omitted") }`)
	loop := regexp.MustCompile(`(?m)^for ([a-z]\w*(?:, [a-z]\w*)?) := range .*? \{`)
	return loop.ReplaceAllString(text, "$0 use($1);")
}

// generateDocsMessages returns the source of the package that the manual calls pb.
func generateDocsMessages(t *testing.T, frames string) string {
	t.Helper()
	dir := t.TempDir()
	plugin := filepath.Join(dir, "protoc-gen-go")
	if _, err := stdoutOf("go", "build", "-o", plugin, "google.golang.org/protobuf/cmd/protoc-gen-go"); err != nil {
		t.Fatal(err)
	}
	if _, err := stdoutOf("protoc", "--plugin="+plugin, "--go_out="+dir, "-I", frames, "docs.proto"); err != nil {
		t.Fatal(err)
	}
	return textOf(t, filepath.Join(dir, "docs.pb.go"))
}
