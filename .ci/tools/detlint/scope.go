package main

import (
	"go/ast"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/tools/go/analysis"
)

const module = "github.com/hupe1980/rivven-cluster"

// deterministic lists the files that are checked.
var deterministic = []string{
	"node/internal/backup/**", "node/internal/health/survey/**", "node/internal/start/joining/**", "node/examples/broker/eventlog/**",
	"actors/**", "raftactor/**", "swimactor/**", "ringactor/**", "remote/**", "testkit/**",
	"node/internal/access/users/**",
	"node/internal/repair/**", "node/internal/locks/coordinator/**", "node/coord/**", "internal/**",
	"node/internal/health/checkup/**", "node/internal/kafka/kafkagroups/**", "node/internal/health/slowness/**", "node/internal/wipe/**", "node/internal/start/raftwiring/locator.go",
}

// exempt lists files that the simulator replaces, or that it does not run.
var exempt = []string{
	"actors/live/**", "actors/goroutine.go", "internal/pacing/realtime/**", // clocks, random sources and waiting of the real world
	"remote/internal/quictransport/**", "remote/certs/**", "internal/text/keyfile/**", // behind the seam of transports
	"raftactor/logstore/bolt*.go", "raftactor/snapshots/directory.go", // behind logstore.Store and the seam of snapshots
	"raftactor/logstore/internal/journal/**",                                                            // behind logstore.Store too
	"internal/disk/boltfile/**", "internal/disk/filesystem/**", "internal/disk/checkpoint/statefile/**", // behind logstore.Store and checkpoint.Disk
	"internal/backups/bucket/directory.go", "internal/backups/bucket/outage.go", // behind bucket.Bucket
	"raftactor/logstore/storetest/**", "ringactor/topiclog/storage/storagetest/**", // tests stores that do real I/O
	"ringactor/internal/durable/serving/harness/oldstates/**", // reads the golden data of tests
	"ringactor/internal/durable/replication/fixture/**",       // keeps the states of tests in real files
	"testkit/run.go", "testkit/coverage.go", "testkit/real_timers.go", "testkit/world/real_timers.go", "testkit/parallel.go", "testkit/report.go", "testkit/node.go", "testkit/internal/soak/**", "testkit/internal/mutants/**", // start worlds, and measure them by the wall clock
	"ringactor/internal/durable/fronts/gateway/**", "ringactor/internal/durable/fronts/kindadmin/**", "internal/web/incoming/**", "internal/pacing/fanout/wait.go", // run on the goroutines of an HTTP server
	"ringactor/workflow/internal/journal/build.go",                // simulations don't use the build
	"ringactor/typed_schema.go",                                   // a helper for tests, which keeps a file
	"testkit/internal/drawn/driver/main.go",                       // reads its arguments and prints the result
	"internal/fortests/await/**", "internal/fortests/freeport/**", // for tests on goroutines and real sockets
	"testkit/world/bubble.go", "testkit/world/random.go", "testkit/disk/file*.go", // the door to goroutines of app actors; their wall clock is the bubble's
	"node/examples/broker/eventlog/disk.go", "node/examples/broker/eventlog/folders.go", // behind eventlog.Disk
	"ringactor/topiclog/internal/segments/directory.go", "ringactor/topiclog/internal/segments/session.go", // behind storage.Disk
	"ringactor/topiclog/internal/segments/link_*.go", "ringactor/topiclog/internal/segments/hole_*.go",
	"internal/fortests/workloads/record.go", "internal/fortests/workloads/table.go", // read and write the records of tests, outside of their worlds
	"node/internal/access/users/confirmation.go", // read before the follower starts
	"internal/process/lifetime/closing.go",       // only real files are waited for
	"internal/process/heapfloor/**",              // only a program's main starts it
	"node/coord/context.go",                      // a context has a channel; it waits for none
	// It walks a message with protobuf's Range. The order only decides which of several new fields an error names.
	"raftactor/applier/fields.go",
	// It sorts what it collects from the registry, and its answers about a command don't depend on the order of the fields.
	"raftactor/internal/vocabulary/vocabulary.go",
	// Only the goroutines of servers wait for turns.
	"internal/pacing/fairshare/turns.go",
	// They schedule the goroutines of tasks.
	"testkit/world/task.go", "testkit/world/wait.go", "testkit/world/context.go", "testkit/world/content.go",
}

// allowed lists forbidden names that a file may use nevertheless, in the notation of forbidden.go.
var allowed = map[string][]string{
	// The calls that remote keeps of protoactor's, for callers outside actors.
	"remote/remote.go": {"context.WithTimeout"},
	"remote/spawn.go":  {"actor.RootContext.RequestFuture", "actor.Future.Result"},
	// It compacts the JSON and cuts the heading off errors, which are the parts that vary.
	"ringactor/internal/durable/serving/views/payloads.go": {"protojson.Marshal", "protojson.Unmarshal"},
	"ringactor/internal/values/plain/codec.go":             {"protojson.MarshalOptions", "protojson.UnmarshalOptions"},
	// It changes each entry by itself, so the order has no effect.
	"ringactor/internal/values/plain/unshare.go": {"reflect.Value.MapKeys"},
	// It sorts the keys at once.
	"ringactor/internal/values/plain/maps.go": {"reflect.Value.MapKeys"},
}

func isChecked(file string) bool {
	match := func(pattern string) bool { return matchFile(pattern, file) }
	return slices.ContainsFunc(deterministic, match) && !slices.ContainsFunc(exempt, match) &&
		!strings.HasSuffix(file, "_test.go") && !strings.HasSuffix(file, ".pb.go")
}

// matchFile matches slash-separated paths; "**" stands for any folders and, at the end, any file.
func matchFile(pattern, file string) bool {
	before, after, deep := strings.Cut(pattern, "**")
	if !deep {
		ok, err := path.Match(pattern, file)
		return err == nil && ok
	}
	if !strings.HasPrefix(file, before) {
		return false
	}
	if after == "" {
		return true
	}
	ok, err := path.Match(strings.TrimPrefix(after, "/"), path.Base(file))
	return err == nil && ok
}

func fileName(pass *analysis.Pass, f *ast.File) string {
	return filepath.Base(pass.Fset.Position(f.FileStart).Filename)
}
