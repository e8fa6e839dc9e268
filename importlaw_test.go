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
)

const modulePath = "github.com/hupe1980/rivven-cluster"

// Sets of imports, as patterns. An entry allows the package of that
// path alone; with "/..." it allows those below as well. Paths without a dot in the first element are
// of this module.
var (
	actors     = []string{"actors", "actors/consensus", "actors/membership", "actors/partition"}
	protoactor = []string{"github.com/asynkron/protoactor-go/actor", "github.com/asynkron/protoactor-go/eventstream", "github.com/asynkron/protoactor-go/extensions"}
	zap        = []string{"go.uber.org/zap/..."}
	protobuf   = []string{"google.golang.org/protobuf/...", "github.com/planetscale/vtprotobuf/protohelpers", "github.com/planetscale/vtprotobuf/types/known/..."} // the latter in generated code, and in what encodes for the wire
	etcdRaft   = []string{"go.etcd.io/raft/v3/..."}
	raftpb     = []string{"go.etcd.io/raft/v3/raftpb"}
	bbolt      = []string{"go.etcd.io/bbolt", "go.etcd.io/bbolt/errors"}
	xxhash     = []string{"github.com/cespare/xxhash/v2"}
	quic       = []string{"github.com/quic-go/quic-go/..."}
	xsys       = []string{"golang.org/x/sys/..."}
	anything   = []string{"..."}

	// The sorts of records in a durable partition, and what they are built on.
	sorts      = ring("awaited", "claims", "transactions", "epochs", "events", "history", "holds", "indexes", "items", "keystates", "messages", "pauses", "reminders", "replies", "requestids", "sessions")
	belowSorts = ring("keymap", "records", "store", "table")
)

const aSort = "a sort has its records and their rules, and knows no entry and no leader"

// ring returns the paths of packages in ringactor/internal.
func ring(names ...string) (paths []string) {
	for _, name := range names {
		paths = append(paths, "ringactor/internal/"+name)
	}
	return paths
}

// everywhere is what any package may import, like the standard library.
var everywhere = []string{"internal/pacing/backoff", "internal/pacing/fanout", "internal/status/finding", "internal/web/loopback", "internal/pacing/priority", "internal/text/spelling"}

// law is one row of the table: what the packages at and below dir may import directly beside the
// standard library and packages at and below dir itself. The row with the longest dir counts.
type law struct {
	dir    string
	allow  []string
	deny   []string // counts before allow
	reason string
}

func allow(sets ...[]string) []string { return slices.Concat(sets...) }

var laws = []law{
	{"actors", allow(protoactor, zap, protobuf), []string{"actors/live/...", "actors/consensus", "actors/membership", "actors/partition"}, "actors is the seam over protoactor-go and knows no subsystem; what it needs of the world comes through Env"},
	{"actors/internal/oneshot", protoactor, nil, "a return address is needed below actors and actors/live"},
	{"actors/live", allow([]string{"actors", "actors/internal/oneshot"}, protoactor, xsys), nil, "actors/live is the real Env and nothing else"},
	{"actors/consensus", allow([]string{"actors"}, protoactor, protobuf), nil, "a vocabulary holds messages and their errors, and depends on no other"},
	{"actors/membership", allow([]string{"actors"}, protoactor, protobuf), nil, "a vocabulary holds messages and their errors, and depends on no other"},
	{"actors/partition", allow([]string{"actors"}, protoactor, protobuf), nil, "a vocabulary holds messages and their errors, and depends on no other"},
	{"internal/text/spelling", nil, nil, "it reads text, and no clock"},
	{"internal/pacing/backoff", nil, nil, "it is arithmetic, and reads no clock"},
	{"internal/pacing/fanout", nil, nil, "it calls functions, and knows no work"},
	{"internal/status/finding", nil, nil, "declarations are plain data"},
	{"internal/status/repairnotes", nil, nil, "repairs, leaders and the admin API meet here, and know nothing else of each other"},
	{"internal/pacing/priority", nil, nil, "it is a pure data structure"},
	{"internal/pacing/clientsession", allow([]string{"actors", "actors/consensus"}, protobuf), nil, "its callers send and wait for it"},
	{"internal/web/loopback", nil, nil, "it looks at addresses, and resolves no names"},
	{"internal/web/origin", nil, nil, "it looks at headers"},
	{"internal/status/inspectwire", nil, nil, "the server and the client share the JSON about durable kinds"},
	{"internal/status/schema", nil, nil, "descriptions of types are plain data, which kinds, nodes and commands share"},
	{"internal/text/jsonsplit", nil, nil, "it knows the grammar of JSON, and no format"},
	{"internal/web/urlpath", nil, nil, "it splits paths, and knows no routes"},
	{"internal/status/serving", protoactor, nil, "it says how servers are doing, and knows none of them"},
	{"internal/web/sse", nil, nil, "it writes frames, and knows no events"},
	{"internal/web/stopping", nil, nil, "it is a value in a context"},
	{"internal/disk/stored", nil, nil, "machines and the store of checkpoints meet here, and know nothing else of each other"},
	{"internal/disk/fetch", allow([]string{"internal/process/lowered", "internal/disk/stored"}, protoactor, protobuf), nil, "leaders and followers fetch records in the same way, and share no other code"},
	{"internal/process/crashes", allow([]string{"actors"}, protoactor, zap, xxhash), nil, "a guard knows pieces of work by their contents, and its file lies behind a seam"},
	{"internal/process/program", protoactor, nil, "it describes the process, and knows no part of a node"},
	{"internal/process/lowered", protoactor, nil, "limits have names here, and their values where they are enforced"},
	{"internal/backups/retention", protoactor, nil, "backups and replicas meet here, and know nothing else of each other"},
	{"internal/backups/bucket", []string{"internal/disk/filesystem"}, nil, "a bucket knows no backup, and apps don't link the client of S3 with it"},
	{"internal/backups/packing", []string{"filippo.io/age", "github.com/klauspost/compress/zstd"}, nil, "it packs bytes"},
	{"internal/backups/points", allow([]string{"actors", "actors/consensus", "internal/backups/bucket", "internal/disk/checkpoint", "internal/backups/packing", "raftactor/applier", "raftactor/logstore", "raftactor/wire", "ringactor/metadata"}, protobuf, xxhash, raftpb), nil, "restore points are a format, and know no running cluster"},
	{"internal/disk/logbase", allow([]string{"internal/disk/snapshotpb"}, protobuf, raftpb), nil, "the log store, snapshots and checkpoints share these types"},
	{"internal/disk/checkpoint", allow([]string{"internal/process/lowered", "actors", "internal/disk/logbase", "internal/disk/stored"}, protobuf), nil, "checkpoints are of any machine, and their files lie behind a seam"},
	{"internal/disk/checkpoint/statefile", allow([]string{"actors", "internal/disk/boltfile", "internal/disk/checkpoint", "internal/disk/filesystem", "internal/disk/stored", "raftactor/logstore"}, bbolt), nil, "a file of records knows no machine"},
	{"raftactor", allow([]string{"internal/process/lowered", "internal/backups/retention", "internal/disk/checkpoint"}, actors, protoactor, zap, protobuf, etcdRaft), nil, "subsystems meet through the messages under actors/, node wires them"},
	{"raftactor/wire", allow([]string{"actors/consensus", "raftactor/logstore"}, protobuf, raftpb), nil, "formats know no actor"},
	{"raftactor/members", allow([]string{"actors/consensus", "raftactor/logstore", "raftactor/wire"}, protobuf, etcdRaft), nil, "configurations are pure data"},
	{"raftactor/guard", allow([]string{"raftactor/logstore", "raftactor/members", "raftactor/wire"}, protobuf, etcdRaft), nil, "the guard is a pure function of a message and of what is known"},
	{"raftactor/rawnode", allow([]string{"raftactor/logstore/...", "raftactor/wire"}, zap, etcdRaft), nil, "what RawNode reads knows no actor"},
	{"raftactor/peers", allow([]string{"actors", "actors/consensus", "actors/membership"}), nil, "what is known about other replicas is plain data"},
	{"raftactor/readindex", nil, nil, "the reads that wait are a pure data structure"},
	{"raftactor/elections", nil, nil, "the timing of elections is a pure function of ticks and terms"},
	{"raftactor/outbox", allow([]string{"actors", "raftactor/wire"}, raftpb), nil, "messages are held back and packed without a network"},
	{"raftactor/traces", allow([]string{"actors", "raftactor/wire"}, protoactor, protobuf, raftpb), nil, "a recorder knows entries and envelopes, and no group"},
	{"raftactor/meters", []string{"actors", "actors/partition"}, nil, "metrics know no group actor"},
	{"raftactor/ticker", allow([]string{"actors", "raftactor/wire"}, protoactor, protobuf), nil, "the timer serves any group and knows no Raft"},
	{"raftactor/applier", allow([]string{"internal/process/crashes", "internal/disk/checkpoint", "internal/disk/fetch", "internal/disk/stored", "raftactor/internal/answers", "actors", "actors/consensus", "raftactor/logstore", "raftactor/snapshots", "raftactor/wire"}, protoactor, protobuf, raftpb, xxhash), nil, "the state machine's actor gets committed entries and knows no RawNode"},
	{"raftactor/hosting", allow([]string{"internal/disk/checkpoint", "internal/status/serving", "raftactor/ticker", "actors", "actors/consensus", "actors/partition", "raftactor", "raftactor/logstore", "raftactor/members", "raftactor/snapshots"}, protoactor, raftpb, zap, protobuf, raftpb), nil, "the actor that runs replicas knows them by their messages, and the metadata not at all"},
	{"raftactor/logstore", allow([]string{"internal/disk/boltfile", "internal/disk/filesystem", "internal/disk/logbase", "internal/disk/snapshotpb", "raftactor/internal/budget", "raftactor/internal/snapshots"}, actors, protoactor, zap, protobuf, bbolt, raftpb), nil, "the store keeps logs for any group and knows no group actor"},
	{"raftactor/logstore/journal", []string{"raftactor/logstore/storetest"}, nil, "a journal of bytes knows no logs; its tests record what is written"},
	{"internal/disk/boltfile", allow([]string{"internal/disk/filesystem"}, bbolt), nil, "the file below the database knows no logs"},
	{"raftactor/logstore/internal/entrycache", allow(protobuf, raftpb), nil, "a cache of entries knows no files"},
	{"internal/disk/filesystem", xsys, nil, "it has calls of the operating system"},
	{"raftactor/internal/budget", []string{"actors", "actors/consensus"}, nil, "the accounts of a node know no group actor"},
	{"internal/disk/snapshotpb", protobuf, nil, "generated code"},
	{"raftactor/internal/snapshots", allow([]string{"internal/process/lowered", "internal/disk/checkpoint", "internal/disk/filesystem", "internal/disk/logbase", "internal/disk/snapshotpb"}, actors, protoactor, zap, protobuf, raftpb), nil, "snapshot files are of any group, and the log store exports their earlier names"},
	{"raftactor/snapshots", allow([]string{"raftactor/logstore/...", "raftactor/internal/snapshots"}, actors, protoactor, zap, protobuf, raftpb), nil, "snapshot files are of any group; the log store gives the types that both share"},
	{"raftactor/logstore/storetest", allow([]string{"raftactor/logstore"}, actors, protoactor, zap, protobuf, raftpb, testOnly), nil, "the conformance suite is test code and knows the contract alone"},
	{"swimactor", allow(actors, protoactor, zap, protobuf), nil, "subsystems meet through the messages under actors/, node wires them"},
	{"swimactor/swim", nil, nil, "the protocol is a pure state machine"},
	{"ringactor", allow([]string{"internal/status/schema", "internal/text/jsonsplit", "internal/web/stopping"}, actors, protoactor, zap, protobuf), nil, "subsystems meet through the messages under actors/, node wires them"},
	{"ringactor/internal/placement/manager", allow(actors, []string{"internal/process/crashes", "ringactor/durable", "ringactor/internal/serving/attempts", "ringactor/internal/placement/balance", "ringactor/internal/wire/keymap", "ringactor/internal/serving/leader", "ringactor/internal/serving/limiter", "ringactor/internal/serving/limits", "ringactor/internal/serving/settings", "ringactor/internal/replication/split", "ringactor/internal/serving/ordinary", "ringactor/metadata", "ringactor/observer", "ringactor/placement", "ringactor/router"}, protoactor, zap, protobuf), nil, "the manager meets other subsystems through messages, and lies below the API of apps"},
	{"ringactor/internal/fronts/gateway", allow([]string{"actors", "actors/partition", "internal/text/jsonsplit", "internal/web/origin", "internal/web/sse", "internal/web/stopping", "internal/web/urlpath", "ringactor/internal/values/footprint"}, protobuf), nil, "HTTP reaches kinds through the functions that package ringactor gives it"},
	{"ringactor/internal/values/plain", allow([]string{"internal/status/schema", "internal/text/jsonsplit"}, ring("footprint"), protobuf), nil, "it knows Go types and JSON, and no kind"},
	{"ringactor/workflow", allow([]string{"internal/status/schema", "internal/process/program", "ringactor", "ringactor/durable", "actors/partition"}, ring("transactions", "plain", "reminders", "settings", "turn"), protobuf, xxhash), nil, "a workflow is a durable kind like those of apps, and no second engine"},
	{"ringactor/internal/values/footprint", protobuf, nil, "an estimate knows types and bytes, and no requests"},
	{"ringactor/ring", xxhash, nil, "the hash ring is a pure data structure"},
	{"ringactor/internal/placement/balance", nil, nil, "it is pure integer arithmetic"},
	{"ringactor/placement", xxhash, nil, "the solver is pure integer arithmetic"},
	{"ringactor/durable", allow([]string{"actors", "actors/consensus", "actors/partition"}, sorts, ring("entry", "keymap", "leader", "protocol", "replica", "settings", "turn"), protoactor, protobuf), nil, "it has the released names of a partition, and no logic"},
	{"ringactor/internal/storage/store", allow([]string{"internal/disk/fetch", "internal/disk/stored"}, ring("keymap", "records", "table", "tree"), protobuf), nil, "the store knows no sort of record"},
	{"ringactor/internal/wire/keymap", allow(protobuf, xxhash), nil, "the mapping from keys to partitions is pure"},
	{"ringactor/internal/wire/protocol", allow([]string{"actors/consensus", "actors/partition"}, ring("keymap"), protobuf), nil, "routers and servers share these messages, and no state"},
	{"ringactor/internal/serving/settings", allow([]string{"internal/status/schema"}, ring("claims", "events", "indexes", "limits", "plain", "protocol"), protobuf), nil, "settings are plain data"},
	{"ringactor/internal/serving/limits", protobuf, nil, "permits are counted without actors and clocks"},
	{"ringactor/internal/serving/limiter", allow([]string{"actors", "actors/consensus", "ringactor/metadata", "ringactor/router"}, ring("limits", "ordinary"), protoactor, protobuf, zap), nil, "the actors of a limit know permits, and no activity"},
	{"ringactor/internal/sorts/keystates", allow(belowSorts, protobuf), nil, aSort},
	{"ringactor/internal/sorts/sessions", allow(belowSorts, ring("protocol"), protobuf), nil, aSort},
	{"ringactor/internal/sorts/requestids", allow(belowSorts, ring("protocol", "sessions"), protobuf, xxhash), nil, aSort},
	{"ringactor/internal/sorts/reminders", allow([]string{"github.com/robfig/cron/v3"}, belowSorts, protobuf), nil, aSort},
	{"ringactor/internal/sorts/epochs", allow(belowSorts, protobuf, xxhash), nil, aSort},
	{"ringactor/internal/sorts/holds", allow(belowSorts, ring("epochs"), protobuf), nil, aSort},
	{"ringactor/internal/sorts/events", allow(belowSorts, ring("epochs"), protobuf, xxhash), nil, aSort},
	{"ringactor/internal/sorts/messages", allow(belowSorts, ring("epochs"), protobuf), nil, aSort},
	{"ringactor/internal/sorts/awaited", allow(belowSorts, ring("messages"), protobuf), nil, aSort},
	{"ringactor/internal/sorts/pauses", allow(belowSorts, protobuf), nil, aSort},
	{"ringactor/internal/serving/gate", allow([]string{"actors/partition"}, belowSorts, ring("pauses", "protocol", "transactions")), nil, "the gate only asks"},
	{"ringactor/internal/sorts/indexes", allow([]string{"actors/partition"}, belowSorts, ring("items", "keystates", "protocol"), protobuf), nil, aSort},
	{"ringactor/internal/sorts/claims", allow([]string{"actors/consensus", "actors/partition"}, belowSorts, ring("entry", "indexes", "keystates", "protocol"), protobuf), nil, aSort},
	{"ringactor/internal/sorts/transactions", allow([]string{"actors/consensus", "actors/partition"}, sorts, belowSorts, ring("protocol"), protobuf, xxhash), nil, "an intent has records of all sorts, and knows no turn"},
	{"ringactor/internal/sorts/history", allow(belowSorts, protobuf), nil, aSort},
	{"ringactor/internal/sorts/replies", allow(belowSorts, ring("messages"), protobuf), nil, aSort},
	{"ringactor/internal/serving/attempts", allow([]string{"internal/process/crashes", "actors", "actors/live", "actors/partition"}, ring("limits", "protocol", "turn"), protoactor), nil, "an attempt reaches its key through requests, and knows no leader"},
	{"ringactor/internal/sorts/items", allow([]string{"actors/partition", "internal/disk/stored"}, belowSorts, protobuf), nil, aSort},
	{"ringactor/internal/replication/entry", allow([]string{"actors/consensus"}, sorts, belowSorts, ring("protocol"), protobuf), nil, "an entry knows records, and no state"},
	{"ringactor/internal/replication/replica", allow([]string{"actors", "actors/consensus", "internal/disk/fetch", "internal/disk/stored"}, sorts, belowSorts, ring("entry"), protobuf, xxhash), nil, "a replica applies results, and knows neither turns nor an app's types"},
	{"ringactor/internal/replication/split", allow([]string{"actors/partition", "internal/process/lowered"}, sorts, belowSorts, ring("entry", "protocol"), protobuf), nil, "the rules of a split are pure"},
	{"ringactor/internal/serving/views", allow([]string{"actors/partition", "internal/process/lowered"}, sorts, belowSorts, ring("entry", "plain", "protocol", "replica", "settings"), protobuf), nil, "a view changes nothing"},
	{"ringactor/internal/serving/turn", allow([]string{"actors", "actors/consensus", "actors/partition", "internal/pacing/backoff", "internal/process/lowered", "internal/disk/stored"}, sorts, belowSorts, ring("entry", "footprint", "gate", "limits", "plain", "protocol", "replica", "settings", "split", "views"), protobuf, zap), nil, "turns are evaluated without actors, timers and messages"},
	{"ringactor/internal/serving/leader", allow([]string{"internal/status/repairnotes", "internal/process/crashes", "internal/process/program", "internal/status/serving", "actors", "actors/consensus", "actors/partition", "internal/pacing/backoff", "internal/disk/fetch", "internal/process/lowered", "internal/disk/stored"}, sorts, belowSorts, ring("attempts", "entry", "gate", "limits", "protocol", "replica", "settings", "split", "turn", "views"), protoactor, protobuf, zap), nil, "the server of a partition knows neither placement nor the metadata"},
	{"ringactor/internal/replication/fixture", allow([]string{"actors", "actors/consensus", "actors/partition", "internal/disk/checkpoint/...", "internal/disk/stored", "raftactor/logstore", "pgregory.net/rapid"}, sorts, belowSorts, ring("entry", "protocol", "replica"), protobuf), nil, "it is test code, and lies below turns and splits so that their tests can import it"},
	{"ringactor/internal/storage/table", []string{"internal/disk/stored", "ringactor/internal/storage/records", "ringactor/internal/storage/tree"}, nil, "a table reads checkpoints through their vocabulary"},
	{"ringactor/internal/storage/records", allow(protobuf, xxhash), nil, "snapshots of sorted records know no state"},
	{"ringactor/internal/fronts/watch", allow([]string{"actors", "actors/consensus", "actors/partition", "ringactor/internal/sorts/events", "ringactor/internal/wire/keymap", "ringactor/internal/wire/protocol"}, protoactor, protobuf, xxhash), nil, "the hub reaches partitions through messages"},
	{"ringactor/internal/serving/ordinary", allow([]string{"internal/process/crashes", "internal/status/serving", "actors", "actors/consensus", "actors/partition", "ringactor/durable", "ringactor/metadata", "github.com/asynkron/protoactor-go/ctxext"}, protoactor, protobuf, zap), nil, "a server meets routers and groups through messages"},
	{"ringactor/internal/fronts/pubsub", allow(actors, protoactor, protobuf, xxhash), nil, "a broker knows members and routers by their messages, and no kind"},
	{"ringactor/internal/fronts/reach", allow([]string{"actors", "actors/live", "actors/partition", "ringactor/internal/sorts/events", "ringactor/internal/wire/keymap", "ringactor/internal/wire/protocol", "ringactor/internal/fronts/watch"}, ring("claims", "indexes", "table"), protoactor, protobuf), nil, "its calls for callers outside actors wait"},
	{"ringactor/internal/fronts/inspect", allow(ring("events", "records", "replica", "settings", "transactions", "turn", "views"), []string{"actors/consensus", "internal/disk/stored", "internal/status/inspectwire", "internal/text/jsonsplit", "actors/partition", "ringactor/durable", "ringactor/internal/sorts/claims", "ringactor/internal/sorts/indexes", "ringactor/internal/wire/keymap", "ringactor/internal/sorts/messages", "ringactor/internal/wire/protocol", "ringactor/internal/fronts/reach", "ringactor/internal/serving/limiter", "ringactor/internal/serving/limits", "ringactor/metadata", "ringactor/router"}, protoactor, protobuf), nil, "operators reach partitions through requests, and know no type of the app"},
	{"ringactor/router", allow([]string{"internal/pacing/clientsession", "internal/process/lowered", "actors", "actors/consensus", "actors/partition", "actors/live", "ringactor/durable", "ringactor/internal/wire/keymap", "ringactor/internal/sorts/messages", "ringactor/internal/wire/protocol", "ringactor/internal/serving/ordinary", "ringactor/internal/fronts/pubsub", "ringactor/internal/fronts/watch", "ringactor/metadata"}, protoactor, protobuf, zap, xxhash), nil, "the router reaches servers through messages; its calls for callers outside actors wait"},
	{"ringactor/observer", allow([]string{"actors", "actors/consensus", "actors/membership", "ringactor/metadata"}, protoactor, protobuf, zap), nil, "an observer reaches replicas through messages"},
	{"ringactor/internal/storage/tree", nil, nil, "a persistent map is a pure data structure"},
	{"ringactor/metadata", allow([]string{"actors/consensus", "actors/partition", "ringactor/placement", "ringactor/internal/storage/records", "ringactor/internal/storage/tree"}, protobuf), nil, "the replicated state machine depends on nothing that differs between replicas"},
	{"remote", allow(actors, []string{"actors/live"}, protoactor, zap, quic, []string{"golang.org/x/net/ipv4"}, protobuf), nil, "subsystems meet through the messages under actors/, node wires them"},
	{"remote/certs", []string{"remote/internal/shorten"}, nil, "certificates are checked without actors or connections, also by tools"},
	{"remote/transport", allow([]string{"actors", "remote/internal/shorten"}, protobuf), nil, "a simulated network implements the same interface as QUIC, without the rest of the remote"},
	{"remote/internal/wire", allow([]string{"actors", "remote/transport", "remote/internal/shorten"}, protoactor, protobuf), nil, "the wire format knows no connections"},
	{"remote/internal/delivery", allow([]string{"actors", "remote/transport", "remote/internal/wire", "remote/internal/shorten"}, protoactor, zap, protobuf), nil, "queues and inboxes outlive connections and know no sessions"},
	{"remote/internal/session", allow([]string{"actors", "remote/transport", "remote/internal/delivery", "remote/internal/wire", "remote/internal/shorten"}, protoactor, zap, protobuf), nil, "sessions are deterministic and reach the network through the transport interface"},
	{"remote/internal/quictransport", allow([]string{"actors", "remote/certs", "remote/transport", "remote/internal/shorten", "golang.org/x/net/ipv4"}, quic), nil, "QUIC carries frames and knows no actors"},
	{"remote/internal/shorten", nil, nil, "it cuts texts"},
	{"node", anything, []string{"testkit/..."}, "the product never carries its test kit"},
	{"node/config", []string{"actors", "internal/backups/bucket", "internal/backups/packing", "node/internal/wholefile", "remote/certs", "ringactor/metadata", "ringactor/ring", "swimactor/swim", "go.yaml.in/yaml/v4"}, nil, "the configuration knows the limits of the subsystems, but not their actors"},
	{"node/admin/internal/backend", allow(actors, []string{"internal/pacing/clientsession", "actors/live", "node/client", "ringactor/metadata"}, protoactor, protobuf), nil, "the API reaches groups and the partition manager through messages"},
	{"node/admin/internal/streams", []string{"actors", "actors/live", "internal/web/sse"}, nil, "streams know neither the API nor its events"},
	{"node/internal/spool", allow([]string{"actors", "go.opentelemetry.io/otel/trace"}, zap), nil, "a queue knows outputs, but not who writes to them"},
	{"node/access", allow([]string{"actors", "node/internal/spool"}, zap), nil, "tokens and the audit stream know neither the API nor the node"},
	{"node/enroll", []string{"node/client", "remote/certs"}, nil, "certificates are issued without a node"},
	{"node/coord", []string{"node/internal/coordapi"}, nil, "leases and locks are the same in a node and over HTTP"},
	{"node/internal/coordinator", allow(actors, []string{"internal/pacing/clientsession", "actors/live", "node/client", "node/events", "node/internal/configkeys", "node/internal/coordapi", "ringactor/metadata", "ringactor/observer"}, protoactor, protobuf, zap), nil, "the coordinator knows the metadata group by its messages; its service waits"},
	{"node/internal/configkeys", []string{"actors/consensus", "node/client", "node/internal/coordapi", "ringactor/metadata"}, nil, "it knows neither the admin API nor the coordinator"},
	{"node/internal/coordapi", nil, nil, "the client of the HTTP API implements it without linking a node"},
	{"node/internal/coordwire", []string{"node/internal/coordapi"}, nil, "the server and the client share the JSON of coordination"},
	{"node/internal/strictjson", []string{"internal/text/jsonsplit"}, nil, "it decodes JSON"},
	{"node/client", []string{"internal/status/inspectwire", "internal/text/jsonsplit", "node/coord", "node/internal/coordapi", "node/internal/coordwire"}, nil, "programs that only use the HTTP API don't link a node"},
	{"node/internal/plural", nil, nil, "it formats counts"},
	{"node/diagnose", []string{"node/internal/plural", "node/client"}, nil, "the diagnosis is a pure function of facts"},
	{"node/internal/survey", allow(actors, []string{"internal/status/schema", "internal/status/serving", "node/internal/plural", "node/bootstrap", "node/client", "node/diagnose", "raftactor/hosting", "remote", "ringactor", "ringactor/metadata"}, protoactor, protobuf, zap), nil, "the survey knows the subsystems by their messages, and never waits"},
	{"node/events", allow(actors, []string{"node/internal/configkeys", "node/internal/plural", "node/bootstrap", "node/client", "remote", "ringactor/metadata"}, protoactor, protobuf), nil, "the recorder knows the subsystems by their messages"},
	{"node/bootstrap", allow([]string{"actors", "actors/consensus", "actors/live", "raftactor/logstore", "ringactor/metadata"}, protoactor, zap, protobuf), nil, "bootstrap reaches the group and the remote through messages"},
	{"testkit", anything, []string{"node/cli/...", "testkit/versus/..."}, "the kit simulates nodes, not the command line"},
	{"testkit/internal/load", allow([]string{"internal/process/lowered", "internal/disk/stored"}, actors, []string{"actors/live", "ringactor", "ringactor/durable", "ringactor/metadata", "ringactor/router", "testkit/check", "testkit/world"}, protoactor, protobuf), nil, "clients use a cluster through its messages"},
	{"testkit/internal/certificates", allow([]string{"testkit/world"}), nil, "certificates depend on the time of the world alone"},
	{"testkit/world", allow([]string{"actors", "github.com/orcaman/concurrent-map"}, protoactor, xxhash), nil, "the world knows actors alone, so that tests of every package can use it"},
	{"testkit/await", nil, nil, "tests of every package wait with it"},
	{"testkit/network", allow([]string{"actors", "remote/transport", "testkit/world"}), nil, "the network is what lies under the remote"},
	{"testkit/disk", allow([]string{"internal/disk/checkpoint/...", "internal/disk/stored", "actors", "raftactor/logstore/...", "raftactor/snapshots", "testkit/world"}, raftpb, protobuf), nil, "the disk is what lies under the log store's actor"},
	{"testkit/check", allow(actors, []string{"raftactor/logstore", "raftactor/logstore/storetest", "ringactor/metadata", "github.com/anishathalye/porcupine"}, raftpb, protobuf, xxhash), nil, "invariants judge what they are told, and run nothing"},
}

// testsOf is what the tests of single packages import beside that.
var testsOf = map[string][]string{
	// They cut the power of a whole replica.
	"raftactor/logstore":   {"internal/disk/checkpoint", "internal/disk/checkpoint/statefile", "internal/disk/stored", "raftactor", "raftactor/snapshots", "raftactor/ticker", "ringactor/durable"},
	"raftactor":            {"internal/disk/snapshotpb"},                             // they lose messages of transfers
	"node/internal/survey": {"node"},                                                 // they survey whole clusters
	"node/coord":           {"node"},                                                 // its example runs an app
	"testkit/world":        {"actors/live"},                                          // their tasks wait in it
	"ringactor/workflow":   {"actors/consensus", "ringactor/internal/wire/protocol"}, // they pause and purge keys
	"ringactor/observer":   {"node"},                                                 // they observe whole clusters that the test kit simulates

	"node/internal/configkeys":            {"node/events"},                              // its example fills a real log
	"ringactor/internal/values/footprint": {"ringactor/internal/fronts/gateway/testpb"}, // it has a field of every sort
	"internal/disk/checkpoint/statefile":  {"golang.org/x/sys/unix"},                    // they look at the cache of the system

	// They share a handler, plain tables and machines on real state files.
	"ringactor/durable":                      ring("fixture"),
	"ringactor/internal/replication/entry":   ring("fixture"),
	"ringactor/internal/serving/leader":      append(ring("fixture", "settings"), "actors/live"), // their activities wait in it
	"ringactor/internal/replication/replica": append(ring("fixture", "protocol"), "internal/disk/checkpoint", "raftactor/logstore"),
	"ringactor/internal/replication/split":   ring("fixture", "replica"),
	"ringactor/internal/serving/turn":        ring("fixture"),

	// A new table is followed through whole clusters.
	"ringactor/internal/storage/store": append(ring("entry", "fixture", "keystates", "protocol", "turn"), "actors", "actors/consensus", "actors/partition", "node", "ringactor", "ringactor/metadata"),
}

// testOnly is what tests import beside their package's row: testing libraries and the public test kit.
var testOnly = []string{
	"pgregory.net/rapid", "go.uber.org/goleak", "github.com/cockroachdb/datadriven/...", "github.com/anishathalye/porcupine",
	"testkit", "testkit/world", "testkit/await",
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
	for _, goos := range []string{"linux", "darwin", "windows", "freebsd"} { // each has files of its own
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
	cmd := exec.CommandContext(t.Context(), "go", "list", "-e", "-json=ImportPath,Imports,TestImports,XTestImports", "./...")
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
		row, ok := lawOf(from)
		if !ok && from != "." {
			out = append(out, violation{from: from, imported: "anything", reason: "the import law has no row for this package"})
			continue
		}
		tests := slices.Concat(p.TestImports, p.XTestImports)
		for _, imp := range p.Imports {
			if imp = local(imp); !row.allows(imp) {
				chain := append(chainTo(from, importers), imp)
				out = append(out, violation{from: from, imported: imp, reason: row.reason, chain: chain})
			}
		}
		slices.Sort(tests)
		for _, imp := range slices.Compact(tests) {
			if imp = local(imp); !row.allows(imp) && !slices.Contains(testsOf[from], imp) && !slices.ContainsFunc(testOnly, func(p string) bool { return matches(p, imp) }) {
				out = append(out, violation{from: from, imported: imp, test: true, reason: row.reason})
			}
		}
	}
	return out
}

// local strips the module's path, so that its packages are named by their folder.
func local(importPath string) string {
	if importPath == modulePath {
		return "."
	}
	return strings.TrimPrefix(importPath, modulePath+"/")
}

func lawOf(dir string) (law, bool) {
	var best law
	for _, l := range laws {
		if matches(l.dir+"/...", dir) && len(l.dir) > len(best.dir) {
			best = l
		}
	}
	return best, best.dir != ""
}

func (l law) allows(imp string) bool {
	first, _, _ := strings.Cut(imp, "/")
	inModule := slices.ContainsFunc(laws, func(o law) bool { return matches(o.dir+"/...", imp) })
	standard := !inModule && !strings.Contains(first, ".")
	if standard || slices.Contains(everywhere, imp) {
		return true
	}
	for _, pattern := range l.deny {
		if matches(pattern, imp) && imp != l.dir {
			return false
		}
	}
	if l.dir != "" && matches(l.dir+"/...", imp) {
		return true
	}
	return slices.ContainsFunc(l.allow, func(p string) bool { return matches(p, imp) })
}

func matches(pattern, path string) bool {
	prefix, below := strings.CutSuffix(pattern, "...")
	if !below {
		return pattern == path
	}
	return strings.HasPrefix(path+"/", prefix)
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
			{ImportPath: m + "remote", Imports: []string{m + "actors/live", "github.com/quic-go/quic-go"}},
			{ImportPath: m + "node/rivven-node", Imports: []string{m + "node/cli", "github.com/spf13/cobra"}},
		}, nil},
		"subsystems meet": {[]goPackage{
			{ImportPath: m + "swimactor", Imports: []string{m + "raftactor"}},
			{ImportPath: m + "node", Imports: []string{m + "swimactor"}},
			{ImportPath: m + "node/rivven-node", Imports: []string{m + "node"}},
		}, []string{"swimactor imports raftactor: subsystems meet through the messages under actors/, node wires them\n\tchain: node/rivven-node -> node -> swimactor -> raftactor"}},
		"wall clock":     {[]goPackage{{ImportPath: m + "ringactor", TestImports: []string{m + "actors/live"}}}, []string{"ringactor imports in its tests actors/live: "}},
		"impure core":    {[]goPackage{{ImportPath: m + "swimactor/swim", Imports: []string{m + "actors"}}}, []string{"swimactor/swim imports actors: the protocol is a pure state machine"}},
		"vocabularies":   {[]goPackage{{ImportPath: m + "actors/partition", Imports: []string{m + "actors/consensus"}}}, []string{"actors/partition imports actors/consensus: "}},
		"seam":           {[]goPackage{{ImportPath: m + "actors", XTestImports: []string{m + "actors", m + "actors/consensus"}}}, []string{"actors imports in its tests actors/consensus: "}},
		"store of bolt":  {[]goPackage{{ImportPath: m + "raftactor", Imports: []string{"go.etcd.io/bbolt"}}}, []string{"raftactor imports go.etcd.io/bbolt: "}},
		"scheduler":      {[]goPackage{{ImportPath: m + "raftactor", Imports: []string{"github.com/asynkron/protoactor-go/scheduler"}}}, []string{"raftactor imports github.com/asynkron/protoactor-go/scheduler: "}},
		"cobra":          {[]goPackage{{ImportPath: m + "remote", Imports: []string{"github.com/spf13/cobra"}}}, []string{"remote imports github.com/spf13/cobra: "}},
		"kit in product": {[]goPackage{{ImportPath: m + "node", Imports: []string{m + "testkit"}}}, []string{"node imports testkit: the product never carries its test kit"}},
		"kit and cli":    {[]goPackage{{ImportPath: m + "testkit", Imports: []string{m + "node/cli"}}}, []string{"testkit imports node/cli: "}},
		"new folder":     {[]goPackage{{ImportPath: m + "common"}}, []string{"common imports anything: the import law has no row for this package"}},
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
