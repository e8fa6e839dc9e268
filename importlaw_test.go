package rivven_test

// The import law, which importlaw_check_test.go enforces. A new package follows the rules of its folder.
//
// A list has patterns, separated by spaces: a package of this module by its folder, or another one by its path.
// "a/..." includes the packages below a, and "ours" is all of this module. A pattern after "!" is an exception.
// "~" stands for "ringactor/internal/".

// folders are those that the root may have.
const folders = ". actors/... internal/... raftactor/... swimactor/... ringactor/... remote/... node/... testkit/..."

// A stack lists layers from the bottom up. No package imports a higher layer, and the parts of a layer, which "|"
// separates, don't import each other. A package belongs where its longest pattern is.
type stack struct {
	because string
	layers  []string
}

var stacks = []stack{
	{"subsystems meet through the messages under actors/, node wires them, and the kit stays outside", []string{
		"actors/... internal/...",
		"raftactor/... | swimactor/... | ringactor/... | remote/...",
		"node/...",
		"testkit/... internal/fortests/... ~durable/replication/fixture",
	}},
	{"the partition manager and the topics know nothing of the actors that are built on them", []string{
		"~storage/... ~keymap ~logsettings",
		"ringactor/...",
		`ringactor ringactor/durable ringactor/router/... ringactor/workflow/... ringactor/topiclog
		 ringactor/topiclog/consumer/... ringactor/topiclog/internal/ledgerkind ringactor/topiclog/internal/ledgerclient
		 ~durable/... ~ordinary/... ~protocol ~reports/... ~values/...`,
	}},
	{"a replica applies results to tables, and knows neither turns nor an app's types", []string{
		"~storage/... ~keymap ~durable/storage/... ~protocol ~values/...",
		"~durable/state/...",
		"~durable/replication/...",
		"ringactor/...",
	}},
	{"a server knows neither who has placed it nor how callers reach it", []string{
		"~durable/serving/... ~ordinary/... ~reports/...",
		"~durable/fronts/... ~ordinary/pubsub ~manager/...",
	}},
	{"a log's storage knows no leader and no follower", []string{
		`ringactor/topiclog/storage ringactor/topiclog/internal/logpb ringactor/topiclog/internal/record
		 ringactor/topiclog/internal/writertable`,
		"ringactor/topiclog/storage/storagetest | ringactor/topiclog/internal/segments/...",
		"ringactor/topiclog/...",
	}},
	{"only package kafka brings the handlers of requests together", []string{
		"node/internal/kafka/...",
		"node/internal/kafka/wire | node/internal/kafka/records node/internal/kafka/cluster",
		`node/internal/kafka/admin | node/internal/kafka/discovery | node/internal/kafka/fetch |
		 node/internal/kafka/groups | node/internal/kafka/produce | node/internal/kafka/shares |
		 node/internal/kafka/transactions`,
		"node/kafka node/internal/kafka/kafkatest",
	}},
}

// A rule forbids direct imports.
type rule struct {
	because, packages, mayNotImport string
}

// seams keep each library behind one of our packages.
var seams = []rule{
	{"only a group's actor runs Raft", "ours !raftactor/...", "go.etcd.io/raft/... !go.etcd.io/raft/v3/raftpb"},
	{"bbolt lies behind the log store", "ours !raftactor/logstore !internal/disk/boltfile", "go.etcd.io/bbolt/..."},
	{"the network lies behind transports", "ours !remote/internal/quictransport", "github.com/quic-go/..."},
	{
		"the rest of protoactor-go has clocks and goroutines that the simulator can't replace",
		"ours !node/examples/feeds !node/grains",
		`github.com/asynkron/protoactor-go/...
		 !github.com/asynkron/protoactor-go/actor !github.com/asynkron/protoactor-go/ctxext
		 !github.com/asynkron/protoactor-go/eventstream !github.com/asynkron/protoactor-go/extensions`,
	},
	{
		"simulated code takes its time from actors.Env, and only calls from outside of actors wait",
		`ours !node/... !testkit/... !remote !internal/process/lifetime !ringactor/router !ringactor/topic
		 !ringactor/topiclog !ringactor/topiclog/consumer/... !ringactor/topiclog/internal/replica
		 !ringactor/topiclog/internal/cleaner !ringactor/topiclog/internal/ledgerclient !ringactor/topiclog/internal/tiering
		 !~attempts !~durable/fronts/kindclient !~durable/serving/activityrunner`,
		"actors/live",
	},
	{
		"a pure core has no actor, no clock and no log",
		`swimactor/swim internal/leaderrank node/internal/health/slowness
		 raftactor/members raftactor/internal/guard raftactor/internal/elections raftactor/internal/readindex
		 ringactor/ring ringactor/placement ringactor/metadata ~manager/autoscale ~manager/topicelections
		 ringactor/topiclog/internal/writertable ringactor/topiclog/internal/schedule
		 ringactor/workflow/internal/openwork ~values/cron ~values/schedulepolicy ~storage/...
		 ~durable/storage/... ~durable/state/... ~durable/replication/entry ~durable/replication/split
		 ~durable/serving/gate ~durable/serving/views ~durable/serving/limits`,
		"actors github.com/asynkron/protoactor-go/... go.uber.org/zap/...",
	},
}

// lean keeps small programs small, and the packages that many others import independent of them.
var lean = []rule{
	{"actors knows no vocabulary and no subsystem", "actors", "ours !internal/pacing/..."},
	{
		"a vocabulary holds messages and their errors, and depends on no other",
		"actors/consensus actors/inspection actors/membership actors/partition actors/live",
		"ours !actors !internal/pacing/... !internal/protoshape !internal/sameerror !internal/text/groupname",
	},
	{"the tests of every package use them", "testkit/world internal/fortests/await", "ours !actors !internal/pacing/..."},
	{"the kit simulates nodes, not the command line", "testkit/...", "node/cli/..."},
	{"only apps with generated grains link gRPC", "ours !node/grains", "node/grains google.golang.org/grpc/..."},
	{"only tests use it", "ours", "node/internal/kafka/kafkatest"},
	{
		"a program that uses one subsystem links no command line, exporter or client of S3",
		"ours !node/...",
		`github.com/spf13/... github.com/prometheus/... github.com/minio/...
		 go.opentelemetry.io/... !go.opentelemetry.io/otel/baggage`,
	},
	{
		"programs that only use the HTTP API don't link a node",
		"node/client/... node/coord node/internal/locks/coordapi node/internal/locks/coordwire",
		"node actors/... !actors/inspection raftactor/... swimactor/... ringactor/... remote",
	},
	{
		"a program without a full node links neither partitions nor their configuration",
		`node/raftnode node/swimnode node/internal/start/part node/internal/start/wiring node/internal/start/datadir
		 node/internal/start/raftwiring node/internal/start/swimwiring node/internal/start/joining`,
		`node node/config node/internal/start/joining/registry node/recovery
		 actors/partition ringactor/... !ringactor/ring`,
	},
	{
		"a consumer uses logs and durable actors as an app does",
		"ringactor/topiclog/consumer/...",
		"ringactor/topiclog/internal/... ~durable/... ~ordinary/... ~protocol ~reports/... ~values/...",
	},
	{
		"only the turn of a run brings these parts of a workflow together",
		"ringactor/workflow/internal/...",
		`ringactor/workflow/internal/replay ringactor/workflow/internal/callers
		 ringactor/workflow/internal/postponed ringactor/workflow/internal/schedules`,
	},
	{
		"a schedule reaches its runs only through messages",
		"ringactor/workflow/internal/schedules",
		"ringactor/workflow/internal/journal",
	},
	{
		"what the parts of Kafka's server share knows no cluster and no client",
		`node/internal/kafka/budget node/internal/kafka/clock node/internal/kafka/errcode node/internal/kafka/layout
		 node/internal/kafka/meters node/internal/kafka/pattern node/internal/kafka/records`,
		"node/... !node/internal/kafka/budget !node/internal/kafka/errcode",
	},
	{"a connection of Kafka's clients knows no topic and no log", "node/internal/kafka/wire", "ringactor/..."},
}

// testRules are the few that hold in tests, which otherwise may build whole clusters around their package.
var testRules = []rule{
	{"the lowest layer is tested without those above it", ". actors", "ours !actors/live !internal/... !testkit/world"},
	{"its tests run in the harness or in virtual time", "ringactor", "actors/live"},
}
