package rivven_test

import (
	"bytes"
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

	"github.com/hupe1980/rivven-cluster/testkit/await"
)

const modulePath = "github.com/hupe1980/rivven-cluster"

// rule forbids direct imports. Its lists are patterns, separated by spaces: a package of this module by its folder,
// or another one by its path. "a/..." includes the packages below a, and "ours" is all of this module.
// A pattern after "!" is an exception. "~" stands for "ringactor/internal/durable/".
type rule struct {
	packages, mayNotImport, because string
}

// rules are all the rules for imports. A new package follows those of its folder, and needs none of its own.
var rules = []rule{
	// The layers of the module.
	{"actors", "ours !internal/pacing/...", "actors is the seam over protoactor-go, and knows no vocabulary and no subsystem"},
	{"actors/consensus actors/inspection actors/membership actors/partition actors/live", "ours !actors !internal/pacing/... !internal/protoshape !internal/sameerror !internal/text/groupname", "a vocabulary holds messages and their errors, and depends on no other"},
	{"actors/... internal/...", "ours !actors/... !internal/...", "what everybody may import lies below everybody"},
	{"raftactor/...", "swimactor/... ringactor/... remote/... node/...", subsystemsMeet},
	{"swimactor/...", "raftactor/... ringactor/... remote/... node/...", subsystemsMeet},
	{"ringactor/... !~replication/fixture", "raftactor/... swimactor/... remote/... node/...", subsystemsMeet},
	{"remote/...", "raftactor/... swimactor/... ringactor/... node/...", subsystemsMeet},
	{"ours !testkit/...", "testkit/... ~replication/fixture", "the product never carries its test kit"},
	{"testkit/...", "node/cli/...", "the kit simulates nodes, not the command line"},
	{"testkit/world testkit/await", "ours !actors !internal/pacing/...", "the tests of every package use them"},
	{"node/client/... node/coord node/internal/locks/coordapi node/internal/locks/coordwire", "node actors/... !actors/inspection raftactor/... swimactor/... ringactor/... remote", "programs that only use the HTTP API don't link a node"},
	{"node/raftnode node/swimnode node/internal/part node/internal/wiring node/internal/raftwiring node/internal/swimwiring node/internal/joining node/internal/datadir", "node node/config node/internal/joining/registry node/recovery ringactor/... !ringactor/ring actors/partition", "a program without a full node links neither partitions nor their configuration"},

	// The two halves of ringactor. All that the first half may import of ringactor belongs to it, so it has no indirect way either.
	{
		"ringactor/... !ringactor !ringactor/topiclog !ringactor/topiclog/consumer !ringactor/topiclog/internal/ledgerkind !ringactor/topiclog/internal/ledgerclient !ringactor/durable !ringactor/router/... !ringactor/workflow/... !ringactor/internal/durable/...",
		"ringactor ringactor/topiclog ringactor/topiclog/consumer ringactor/topiclog/internal/ledgerkind ringactor/topiclog/internal/ledgerclient ringactor/durable ringactor/router/... ringactor/workflow/... ringactor/internal/durable/...",
		"the partition manager and the topics know nothing of the durable actors that are built on them",
	},
	{"ringactor/internal/storage/... ringactor/internal/keymap ringactor/internal/logsettings", "ringactor/... !ringactor/internal/storage/...", "what several parts share knows none of them"},

	// The layers of a durable partition.
	{"~storage/... ~wire/... ~values/...", "ringactor/... !~storage/... !~wire/... !~values/..." + exceptShared, "tables, messages and codecs know no sort of record"},
	{"~state/...", "ringactor/... !~storage/... !~wire/... !~state/..." + exceptShared, "a sort has its records and their rules, and knows no entry and no leader"},
	{"~replication/...", "ringactor/... !~storage/... !~wire/... !~state/... !~replication/..." + exceptShared, "a replica applies results, and knows neither turns nor an app's types"},
	{"~serving/...", "ringactor/internal/placement/... ~fronts/...", "a server knows neither who has placed it nor how callers reach it"},

	// The parts of a workflow.
	{"ringactor/workflow/internal/...", "ringactor/workflow/internal/replay ringactor/workflow/internal/callers ringactor/workflow/internal/postponed ringactor/workflow/internal/schedules", "only the turn of a run brings these parts together"},
	{"ringactor/workflow/internal/schedules", "ringactor/workflow/internal/journal", "a schedule reaches its runs only through messages"},

	// The parts of a replicated log.
	{"ringactor/topiclog/consumer/...", "ringactor/topiclog/internal/... ringactor/internal/durable/...", "a consumer uses logs and durable actors as an app does"},
	{"ringactor/topiclog/storage/... ringactor/topiclog/internal/segments", "ringactor/topiclog/... !ringactor/topiclog/storage !ringactor/topiclog/internal/logpb !ringactor/topiclog/internal/writertable", "a storage knows no leader and no follower"},

	// The parts of the server for Kafka's clients, from the bottom up.
	{"node/kafka/internal/...", "node/kafka " + kafkaHandlers, "only package kafka brings the handlers together"},
	{"node/kafka/internal/budget node/kafka/internal/clock node/kafka/internal/errcode node/kafka/internal/layout node/kafka/internal/meters node/kafka/internal/pattern", "node/...", "what all parts of Kafka's server share knows none of them"},
	{"node/kafka/internal/records", "node/... !node/kafka/internal/budget !node/kafka/internal/errcode", "the format of records knows no cluster and no client"},
	{"node/kafka/internal/cluster", "node/kafka/internal/wire", "the view of the cluster knows no connection"},
	{"node/kafka/internal/wire", "node/kafka/internal/cluster node/kafka/internal/records ringactor/...", "a connection knows no topic and no log"},
	{"ours", "node/kafka/internal/kafkatest", "only tests use it"},

	// Pure cores, and seams.
	{
		"swimactor/swim ringactor/ring ringactor/placement ringactor/metadata ringactor/topiclog/internal/writertable ringactor/internal/placement/autoscale ringactor/internal/placement/topicelections ringactor/workflow/internal/openwork ~runs/... ~values/cron ringactor/internal/storage/... ~storage/... ~state/... ~serving/gate ~serving/views ~serving/limits " +
			"~replication/entry ~replication/split raftactor/members raftactor/guard raftactor/elections raftactor/readindex node/internal/slowness internal/leaderrank ringactor/topiclog/internal/schedule",
		"actors github.com/asynkron/protoactor-go/... go.uber.org/zap/...", "a pure core has no actor, no clock and no log",
	},
	{"ours !node/... !testkit/... !remote !internal/process/lifetime !ringactor/router !ringactor/internal/attempts !ringactor/topic !ringactor/topiclog !ringactor/topiclog/consumer !ringactor/topiclog/internal/replica !ringactor/topiclog/internal/cleaner !ringactor/topiclog/internal/ledgerclient !~fronts/kindclient !~serving/activityrunner", "actors/live", "simulated code takes its time from actors.Env, and only calls from outside of actors wait"},
	{"ours !node/examples/feeds", "github.com/asynkron/protoactor-go/... " + protoactorCore, "the rest of protoactor-go has clocks and goroutines that the simulator can't replace"},
	{"ours !raftactor/logstore !internal/disk/boltfile", "go.etcd.io/bbolt/...", "bbolt lies behind the seam of the log store"},
	{"ours !remote/internal/quictransport", "github.com/quic-go/...", "the network lies behind the seam of transports"},
	{"ours !raftactor/...", "go.etcd.io/raft/... !go.etcd.io/raft/v3/raftpb", "only a group's actor runs Raft"},
	{"ours !node/...", "github.com/spf13/... github.com/prometheus/... go.opentelemetry.io/... !go.opentelemetry.io/otel/baggage github.com/minio/...", "a program that uses one subsystem links no command line, exporter or client of S3"},
}

const (
	subsystemsMeet = "subsystems meet through the messages under actors/, node wires them"
	exceptShared   = " !ringactor/internal/storage/... !ringactor/internal/keymap"
	kafkaHandlers  = "node/kafka/internal/admin node/kafka/internal/discovery node/kafka/internal/fetch node/kafka/internal/groups node/kafka/internal/produce node/kafka/internal/transactions"
	protoactorCore = "!github.com/asynkron/protoactor-go/actor !github.com/asynkron/protoactor-go/ctxext !github.com/asynkron/protoactor-go/eventstream !github.com/asynkron/protoactor-go/extensions"

	// folders are those that the root may have.
	folders = ". actors/... internal/... raftactor/... swimactor/... ringactor/... remote/... node/... testkit/..."
)

// testRules are the few that hold in tests, which otherwise may build whole clusters around their package.
var testRules = []rule{
	{". actors", "ours !actors/live !internal/... !testkit/world !testkit/await", "the lowest layer is tested without those above it"},
	{"ringactor", "actors/live", "its tests run in the harness or in virtual time"},
}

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
			if reason := whyNot(rules, from, imp); reason != "" {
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
	for pattern := range strings.FieldsSeq(strings.ReplaceAll(patterns, "~", "ringactor/internal/durable/")) {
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
	for _, r := range slices.Concat(rules, testRules) {
		folders := strings.NewReplacer("~", "ringactor/internal/durable/", "!", "", "/...", "", "ours", ".").Replace(r.packages + " " + r.mayNotImport)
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
		}, []string{"swimactor imports raftactor: subsystems meet through the messages under actors/, node wires them\n\tchain: node/rivven-node -> node -> swimactor -> raftactor"}},
		"wall clock":     {[]goPackage{{ImportPath: m + "ringactor", TestImports: []string{m + "actors/live"}}}, []string{"ringactor imports in its tests actors/live: "}},
		"impure core":    {[]goPackage{{ImportPath: m + "swimactor/swim", Imports: []string{m + "actors"}}}, []string{"swimactor/swim imports actors: a pure core"}},
		"vocabularies":   {[]goPackage{{ImportPath: m + "actors/partition", Imports: []string{m + "actors/consensus"}}}, []string{"actors/partition imports actors/consensus: "}},
		"seam":           {[]goPackage{{ImportPath: m + "actors", XTestImports: []string{m + "actors", m + "actors/consensus"}}}, []string{"actors imports in its tests actors/consensus: "}},
		"store of bolt":  {[]goPackage{{ImportPath: m + "raftactor", Imports: []string{"go.etcd.io/bbolt"}}}, []string{"raftactor imports go.etcd.io/bbolt: "}},
		"scheduler":      {[]goPackage{{ImportPath: m + "raftactor", Imports: []string{"github.com/asynkron/protoactor-go/scheduler"}}}, []string{"raftactor imports github.com/asynkron/protoactor-go/scheduler: "}},
		"cobra":          {[]goPackage{{ImportPath: m + "remote", Imports: []string{"github.com/spf13/cobra"}}}, []string{"remote imports github.com/spf13/cobra: "}},
		"kit in product": {[]goPackage{{ImportPath: m + "node", Imports: []string{m + "testkit"}}}, []string{"node imports testkit: the product never carries its test kit"}},
		"kit and cli":    {[]goPackage{{ImportPath: m + "testkit", Imports: []string{m + "node/cli"}}}, []string{"testkit imports node/cli: "}},
		"upwards":        {[]goPackage{{ImportPath: m + "internal/text/new", Imports: []string{m + "raftactor/wire"}}}, []string{"internal/text/new imports raftactor/wire: "}},
		"sort and turn":  {[]goPackage{{ImportPath: m + "ringactor/internal/durable/state/new", Imports: []string{m + "ringactor/internal/durable/serving/turn"}}}, []string{"ringactor/internal/durable/state/new imports "}},
		"two halves":     {[]goPackage{{ImportPath: m + "ringactor/internal/placement/manager", Imports: []string{m + "ringactor/router"}}}, []string{"ringactor/internal/placement/manager imports ringactor/router: the partition manager"}},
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
