package rivven_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

const modulePath = "github.com/hupe1980/rivven-cluster"

// goPackage is what the law reads of one package in `go list -json`.
type goPackage struct {
	ImportPath                         string
	Imports, TestImports, XTestImports []string
}

func TestImportLaw(t *testing.T) {
	// go test repeats a cached result unless something has changed that the test itself has read, and go list is another process.
	if err := filepath.WalkDir(".", func(path string, entry os.DirEntry, err error) error {
		if path == ".git" && entry.IsDir() {
			return filepath.SkipDir
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, goos := range await.Scale([]string{"linux"}, []string{"linux", "darwin", "windows", "freebsd"}) { // each has files of its own
		for _, v := range checkImports(goList(t, goos)) {
			if s := v.String(); !seen[s] {
				seen[s] = true
				t.Error(s)
			}
		}
	}
}

func goList(t *testing.T, goos string) []goPackage {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "go", "list", "-e", "-tags=long", "-json=ImportPath,Imports,TestImports,XTestImports", "./...")
	cmd.Env = append(os.Environ(), "GOOS="+goos, "CGO_ENABLED=0")
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, stderr.String())
	}
	packages, err := decodePackages(bytes.NewReader(out))
	if err != nil {
		t.Fatal(err)
	}
	return packages
}

func decodePackages(r io.Reader) ([]goPackage, error) {
	var out []goPackage
	for dec := json.NewDecoder(r); ; {
		var p goPackage
		switch err := dec.Decode(&p); {
		case errors.Is(err, io.EOF):
			return out, nil
		case err != nil:
			return nil, fmt.Errorf("output of go list: %w", err)
		}
		out = append(out, p)
	}
}

// violation is a direct import that the law forbids.
type violation struct {
	from, imported string
	test           bool
	reason         string
	chain          []string // how a program or another package comes to it, from the outermost
}

func (v violation) String() string {
	kind := "imports"
	if v.test {
		kind = "imports in its tests"
	}
	s := fmt.Sprintf("%s %s %s: %s", v.from, kind, v.imported, v.reason)
	if len(v.chain) > 1 {
		s += "\n\tchain: " + strings.Join(v.chain, " -> ")
	}
	return s
}

func checkImports(packages []goPackage) []violation {
	importers := map[string][]string{}
	for _, p := range packages {
		for _, imp := range p.Imports {
			importers[local(imp)] = append(importers[local(imp)], local(p.ImportPath))
		}
	}
	var out []violation
	for _, p := range packages {
		from := local(p.ImportPath)
		if !matches(folders, from) {
			out = append(out, violation{from: from, imported: "anything", reason: "the root has no such folder"})
		}
		for _, imp := range p.Imports {
			if reason := cmp.Or(whyNotStacked(from, imp), whyNot(slices.Concat(seams, lean), from, imp)); reason != "" {
				out = append(out, violation{from: from, imported: local(imp), reason: reason, chain: append(chainTo(from, importers), local(imp))})
			}
		}
		for _, imp := range slices.Concat(p.TestImports, p.XTestImports) {
			if reason := whyNot(testRules, from, imp); reason != "" && imp != p.ImportPath {
				out = append(out, violation{from: from, imported: local(imp), test: true, reason: reason})
			}
		}
	}
	return out
}

// whyNot returns the reason of the first rule that forbids an import, or "".
func whyNot(rules []rule, from, importPath string) string {
	if !hasHost(importPath) {
		return "" // the standard library
	}
	for _, r := range rules {
		if matches(r.packages, from) && matches(r.mayNotImport, local(importPath)) {
			return r.because
		}
	}
	return ""
}

// whyNotStacked returns the reason of the first stack that forbids an import, or "".
func whyNotStacked(from, importPath string) string {
	if !hasHost(importPath) {
		return ""
	}
	for _, s := range stacks {
		own, other := s.placeOf(from), s.placeOf(local(importPath))
		if own.layer > 0 && (other.layer > own.layer || other.layer == own.layer && other.part != own.part) {
			return s.because
		}
	}
	return ""
}

// place is where a package is in a stack. The lowest layer is 1, and 0 means that the stack doesn't name the package.
type place struct{ layer, part int }

func (s stack) placeOf(path string) (found place) {
	longest := 0
	for i, layer := range s.layers {
		for j, part := range strings.Split(expand(layer), "|") {
			for pattern := range strings.FieldsSeq(part) {
				length := len(strings.TrimSuffix(pattern, "...")) // "a" counts for more than "a/..." does for a itself
				if pattern == path {
					length += 2
				}
				if length > longest && matches(pattern, path) {
					longest = length
					found = place{i + 1, j}
				}
			}
		}
	}
	return found
}

func expand(patterns string) string { return strings.ReplaceAll(patterns, "~", "ringactor/internal/") }

func hasHost(path string) bool {
	first, _, _ := strings.Cut(path, "/")
	return strings.Contains(first, ".") && first != "."
}

// local strips the module's path, so that its packages are named by their folder.
func local(importPath string) string {
	if importPath == modulePath {
		return "."
	}
	return strings.TrimPrefix(importPath, modulePath+"/")
}

func matches(patterns, path string) (found bool) {
	for pattern := range strings.FieldsSeq(expand(patterns)) {
		pattern, isException := strings.CutPrefix(pattern, "!")
		prefix, below := strings.CutSuffix(pattern, "...")
		if pattern == path || below && strings.HasPrefix(path+"/", prefix) || pattern == "ours" && !hasHost(path) {
			found = !isException
		}
	}
	return found
}

// A rule whose package has moved would silently check nothing.
func TestImportRulesNameFoldersThatExist(t *testing.T) {
	rules := slices.Concat(seams, lean, testRules)
	for _, s := range stacks {
		rules = append(rules, rule{because: s.because, packages: strings.Join(s.layers, " ")})
	}
	bare := strings.NewReplacer("!", "", "|", "", "/...", "", "ours", ".")
	for _, r := range rules {
		folders := bare.Replace(expand(r.packages + " " + r.mayNotImport))
		for folder := range strings.FieldsSeq(folders) {
			if _, err := os.Stat(folder); err != nil && !hasHost(folder) {
				t.Errorf("the rule that %s: %v", r.because, err)
			}
		}
	}
}

// chainTo is a shortest path from a package that nobody imports down to dir.
func chainTo(dir string, importers map[string][]string) []string {
	next := map[string]string{dir: ""}
	queue := []string{dir}
	for at := 0; at < len(queue); at++ {
		above := importers[queue[at]]
		if len(above) == 0 {
			var chain []string
			for d := queue[at]; d != ""; d = next[d] {
				chain = append(chain, d)
			}
			return chain
		}
		for _, p := range slices.Sorted(slices.Values(above)) {
			if _, seen := next[p]; !seen {
				next[p] = queue[at]
				queue = append(queue, p)
			}
		}
	}
	return []string{dir}
}

func TestImportLawCatchesWhatBreaksIt(t *testing.T) {
	m := modulePath + "/"
	listing := func(p goPackage) string {
		b, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	for name, tc := range map[string]struct {
		packages []goPackage
		want     []string
	}{
		"lawful": {[]goPackage{
			{ImportPath: m + "raftactor", Imports: []string{"time", m + "actors", m + "actors/consensus", m + "raftactor/logstore",
				"go.etcd.io/raft/v3", "go.etcd.io/raft/v3/raftpb", "go.uber.org/zap/zapcore"}, TestImports: []string{"pgregory.net/rapid", "testing"}, XTestImports: []string{m + "raftactor", m + "testkit"}},
			{ImportPath: m + "swimactor/swim", Imports: []string{"fmt"}},
			{ImportPath: m + "remote", Imports: []string{m + "actors/live"}},
			{ImportPath: m + "remote/internal/quictransport", Imports: []string{"github.com/quic-go/quic-go"}},
			{ImportPath: m + "ringactor/internal/durable/state/new", Imports: []string{m + "ringactor/internal/durable/storage/store", m + "internal/text/new"}},
			{ImportPath: m + "internal/text/new", Imports: []string{"strings"}},
			{ImportPath: m + "node/rivven-node", Imports: []string{m + "node/cli", "github.com/spf13/cobra"}},
		}, nil},
		"subsystems meet": {[]goPackage{
			{ImportPath: m + "swimactor", Imports: []string{m + "raftactor"}},
			{ImportPath: m + "node", Imports: []string{m + "swimactor"}},
			{ImportPath: m + "node/rivven-node", Imports: []string{m + "node"}},
		}, []string{"swimactor imports raftactor: subsystems meet through the messages under actors/, node wires them, and the kit stays outside\n\tchain: node/rivven-node -> node -> swimactor -> raftactor"}},
		"wall clock":     {[]goPackage{{ImportPath: m + "ringactor", TestImports: []string{m + "actors/live"}}}, []string{"ringactor imports in its tests actors/live: "}},
		"impure core":    {[]goPackage{{ImportPath: m + "swimactor/swim", Imports: []string{m + "actors"}}}, []string{"swimactor/swim imports actors: a pure core"}},
		"vocabularies":   {[]goPackage{{ImportPath: m + "actors/partition", Imports: []string{m + "actors/consensus"}}}, []string{"actors/partition imports actors/consensus: "}},
		"seam":           {[]goPackage{{ImportPath: m + "actors", XTestImports: []string{m + "actors", m + "actors/consensus"}}}, []string{"actors imports in its tests actors/consensus: "}},
		"store of bolt":  {[]goPackage{{ImportPath: m + "raftactor", Imports: []string{"go.etcd.io/bbolt"}}}, []string{"raftactor imports go.etcd.io/bbolt: "}},
		"scheduler":      {[]goPackage{{ImportPath: m + "raftactor", Imports: []string{"github.com/asynkron/protoactor-go/scheduler"}}}, []string{"raftactor imports github.com/asynkron/protoactor-go/scheduler: "}},
		"cobra":          {[]goPackage{{ImportPath: m + "remote", Imports: []string{"github.com/spf13/cobra"}}}, []string{"remote imports github.com/spf13/cobra: "}},
		"kit in product": {[]goPackage{{ImportPath: m + "node", Imports: []string{m + "testkit"}}}, []string{"node imports testkit: "}},
		"kit and cli":    {[]goPackage{{ImportPath: m + "testkit", Imports: []string{m + "node/cli"}}}, []string{"testkit imports node/cli: "}},
		"upwards":        {[]goPackage{{ImportPath: m + "internal/text/new", Imports: []string{m + "raftactor/wire"}}}, []string{"internal/text/new imports raftactor/wire: "}},
		"sort and turn":  {[]goPackage{{ImportPath: m + "ringactor/internal/durable/state/new", Imports: []string{m + "ringactor/internal/durable/serving/turn"}}}, []string{"ringactor/internal/durable/state/new imports "}},
		"two halves":     {[]goPackage{{ImportPath: m + "ringactor/internal/manager", Imports: []string{m + "ringactor/router"}}}, []string{"ringactor/internal/manager imports ringactor/router: the partition manager"}},
		"new folder":     {[]goPackage{{ImportPath: m + "common"}}, []string{"common imports anything: the root has no such folder"}},
		"root":           {[]goPackage{{ImportPath: modulePath, XTestImports: []string{m + "node"}}}, []string{". imports in its tests node: "}},
	} {
		var text strings.Builder
		for _, p := range tc.packages {
			text.WriteString(listing(p))
		}
		packages, err := decodePackages(strings.NewReader(text.String()))
		if err != nil {
			t.Fatal(err)
		}
		got := checkImports(packages)
		if len(got) != len(tc.want) {
			t.Errorf("%s: %v, want %q", name, got, tc.want)
			continue
		}
		for i, v := range got {
			if !strings.HasPrefix(v.String(), tc.want[i]) {
				t.Errorf("%s: %s\nwant %s", name, v, tc.want[i])
			}
		}
	}
}

func TestNodeDoesNotLinkTheClientOfS3(t *testing.T) {
	for pkg, want := range map[string]bool{"./node": false, "./testkit": false, "./node/cli": true} {
		out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", pkg).Output()
		if links := bytes.Contains(out, []byte("github.com/minio/")); err != nil || links != want {
			t.Errorf("%s links it: %t, want %t; error %v", pkg, links, want, err)
		}
	}
}
