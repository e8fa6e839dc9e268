package manual

// table is one run of a suite. Its first column is ours, and withTCP may be the second.
type table struct {
	name, command string
	columns       []column
	lines         []line
}

type column struct{ system, title string }

// line is a case. bar is its name in the chart, and delays and syncs are the titles of further lines with its p50 and p99
// and with its syncs. These three are optional.
type line struct {
	name, title, bar, delays, syncs string
	// against has the peers that each get a bar. By default only the table's first peer does.
	against []column
}

var (
	ours        = column{"rivven", "rivven"}
	withTCP     = column{"rivven-tcp", "rivven with TCP"}
	jetStream   = column{"nats", "JetStream"}
	compressing = column{"nats-s2", "JetStream, with callers that compress"}
	kafkas      = []column{{"kafka-sync", "Kafka with syncs"}, {"kafka", "Kafka's defaults"}}
	etcd        = column{"etcd", "etcd"}
	// dragonboat needs a separate build. Without it, its column stays empty.
	dragonboat = column{"dragonboat", "dragonboat"}
)

var tables = []table{
	{"kafka-rates", "kafka --warm-up 4m", append([]column{ours, withTCP}, kafkas...), []line{
		{name: "large", title: "large batches of random bytes", bar: "large batches", against: kafkas},
		{name: "compressed", title: "large batches with lz4"},
		{name: "one", title: "one caller", bar: "one caller", against: kafkas},
		{name: "batches/random", title: "batches of 16 KiB with random bytes"},
		{name: "batches", title: "batches of 16 KiB with lz4", bar: "small batches", against: kafkas},
		{name: "batches/tls", title: "the same with TLS for the clients"},
		{name: "batches/1k", title: "the same in 1,000 partitions, without TLS", bar: "1,000 partitions", against: kafkas},
		{name: "backlog", title: "reading a backlog with zstd", bar: "reading a backlog", against: kafkas},
		{name: "backlog/random", title: "reading a backlog of random bytes"},
		{name: "groups", title: "small records through three groups"},
		{name: "keyed", title: "median time to a group, at 2,000 keyed records a second", delays: "its p50 and p99"},
	}},
	{"partitions", "kafka", []column{ours}, []line{
		{name: "batches", title: "batches of 16 KiB with lz4, in 16 partitions"},
		{name: "batches/1k", title: "in 1,000 partitions"},
		{name: "batches/3k", title: "in 3,000 partitions"},
		{name: "batches/random/allocated", title: "bytes allocated for each byte in batches of 16 KiB"},
		{name: "large/allocated", title: "for each byte in large batches"},
		{name: "backlog/random/allocated", title: "for each byte of a backlog"},
	}},
	{"sparse", "kafka --for 1s --warm-up 2m", append([]column{ours}, kafkas...), []line{
		{name: "sparse/30", title: "median write latency at 1,000 records a second, in 30 partitions", delays: "its p50 and p99"},
		{name: "sparse/3k", title: "the same in 3,000 partitions", delays: "its p50 and p99"},
		{name: "burst/3k", title: "a burst of 24,000 records into 3,000 idle partitions"},
	}},
	{"share-groups", "kafka --for 1s --warm-up 2m", []column{ours, kafkas[1]}, []line{
		{name: "queue/backlog", title: "three members work off a backlog", bar: "a share group"},
		{name: "queue/single", title: "12 members take one record for each poll"},
		{name: "queue/slow", title: "they get 240 jobs of 200 ms"},
		{name: "queue/slow/defaults", title: "the same with the client's defaults"},
		{name: "queue/held", title: "how many of 9,999 jobs end while another one is held"},
		{name: "queue/idle", title: "the servers' CPU use with 200 idle members and partitions"},
		{name: "queue/kill", title: "the pause after a server is killed"},
	}},
	{"queues", "queue --for 1s", []column{ours, jetStream}, []line{
		{name: "backlog", title: "768 workers work off a backlog", bar: "a queue"},
		{name: "single", title: "12 workers do so, and prefetch nothing"},
		{name: "slow", title: "they get 240 jobs of 200 ms"},
		{name: "held", title: "how many of 9,999 jobs end while another one is held"},
		{name: "idle", title: "the servers' CPU use with 1,000 idle workers and partitions"},
		{name: "kill", title: "the pause after a server is killed"},
	}},
	{"racks", "kafka --for 1s --distance cities", []column{ours}, []line{
		{name: "backlog/240", title: "a backlog in 240 partitions, from their leaders"},
		{name: "backlog/240/rack", title: "the same from one zone, with `client.rack`"},
	}},
	{"kafka-failover", "kafka --for 1s --warm-up 5s --failures 3", []column{ours, kafkas[1], {"kafka-fast", "Kafka with short timers"}}, []line{
		{name: "kill", title: "the pause after a server is killed"},
		{name: "cut", title: "the pause after a server goes silent"},
	}},
	{"transactions", "kafka --for 1s --warm-up 2m30s", []column{ours, kafkas[1], {"kafka-fast", "Kafka with short backoffs"}}, []line{
		{name: "transactions/1", title: "transactions of one producer"},
		{name: "transactions/1/tuned", title: "the same with a backoff of 1 ms in the client"},
		{name: "transactions/16", title: "transactions of 16 producers"},
		{name: "transactions/read", title: "reading committed records"},
		{name: "transactions/read/ratio", title: "that rate, divided by the one with `read_uncommitted`"},
		{name: "ledger/rate", title: "commits of 128 producers without records"},
	}},
	{"json", "topic --quick", []column{ours, withTCP, jetStream, compressing}, []line{
		{name: "append/1x512/json", title: "one caller, batches of 512", bar: "JSON from one caller", against: []column{compressing}},
		{name: "append/64x64/json", title: "64 callers, batches of 64", bar: "JSON from 64 callers", against: []column{compressing}},
		{name: "append/64x64/1k/json", title: "the same in 1,000 partitions", bar: "JSON in 1,000 partitions", against: []column{compressing}},
		{name: "read/1x64/json", title: "one reader", bar: "reading JSON", against: []column{compressing}},
	}},
	{"random", "topic --for 1s", []column{ours, withTCP, jetStream}, []line{
		{name: "append/1x1", title: "one caller, single events"},
		{name: "append/1x512", title: "one caller, batches of 512"},
		{name: "append/64x1", title: "64 callers, single events", bar: "appending single events"},
		{name: "append/64x1/100", title: "the same in 100 partitions, against 100 streams"},
		{name: "append/64x1/1k", title: "the same in 1,000 partitions, against one stream", bar: "single events in 1,000 partitions"},
		{name: "append/64x64", title: "64 callers, batches of 64", bar: "appending random bytes"},
		{name: "append/64x64/1k", title: "the same in 1,000 partitions, against one stream", bar: "random bytes in 1,000 partitions"},
		{name: "read/1x64", title: "one reader", bar: "reading random bytes"},
		{name: "read/1x64/local", title: "one reader inside a server with a replica"},
		{name: "read/64x64/1k", title: "64 readers of 1,000 partitions", bar: "reading 1,000 partitions"},
	}},
	{"zones", "topic --for 1s --distance zones", []column{ours, jetStream}, []line{
		{name: "append/1x1", title: "one caller, single events"},
		{name: "append/64x1", title: "64 callers, single events"},
		{name: "append/64x64/json", title: "64 callers, batches of 64, JSON"},
	}},
	{"streams", "topic --for 1s", []column{ours, jetStream}, []line{
		{name: "produce/1", title: "one producer of single events", bar: "a producer"},
		{name: "consume/16", title: "a consumer of 16 partitions, inside the servers", delays: "from an append to its handler, p50 and p99"},
		{name: "consume/16/remote", title: "the same in another process", delays: "from an append to its handler, p50 and p99"},
	}},
	{"keyed", "topic --for 1s", []column{ours, {"nats-batch", "JetStream, publishing in batches"}}, []line{
		{name: "keyed/16/16k", title: "events through 16 partitions"},
		{name: "keyed/256/16k", title: "events through 256 partitions"},
		{name: "keyed/256/default", title: "the same with 4,000 open events, and a commit for each page"},
		{name: "keyed/16/steady", title: "median time to the handler, with 16 partitions"},
		{name: "keyed/256/steady", title: "median time to the handler, with 256 partitions", syncs: "syncs of logs for 1,000 of those events"},
	}},
	{"franz-go", "topic --for 1s", []column{ours, {"rivven-kafka", "franz-go through our server"}, {"nats-batch", "JetStream, publishing in batches"}}, []line{
		{name: "keyed/16/16k/remote", title: "events through 16 partitions"},
		{name: "keyed/256/16k/remote", title: "events through 256 partitions"},
	}},
	{"proposals", "raft --quick", []column{ours, withTCP, dragonboat, {"hashicorp", "hashicorp/raft"}, etcd}, []line{
		{name: "propose/1", title: "one proposer", bar: "Raft with one proposer"},
		{name: "propose/64", title: "64 proposers", bar: "Raft with 64 proposers"},
		{name: "propose/1024", title: "1,024 proposers", bar: "Raft with 1,024 proposers"},
		{name: "propose/1024/100k", title: "the same with 100,000 stored keys"},
	}},
	{"raft-failures", "raft --quick", []column{ours, dragonboat, {"hashicorp", "hashicorp/raft"}, etcd}, []line{
		{name: "failover", title: "the leader is killed"},
		{name: "failover/cut", title: "the leader goes silent"},
		{name: "catchup/100MB", title: "catching up 100 MB"},
	}},
	{"kv", "kv --for 1s", []column{ours, etcd}, []line{
		{name: "put/64", title: "64 callers write keys"},
	}},
	{"swim", "swim --quick", []column{ours, {"memberlist", "memberlist"}, {"rivven-equal-timers", "rivven with memberlist's timers"}}, []line{
		{name: "detect-first/N=100", title: "the first member notices a death"},
		{name: "detect-all/N=100", title: "all members know of it"},
		{name: "bytes/N=100", title: "bytes that a member sends in a second"},
	}},
	{"remote", "remote --quick", []column{ours, withTCP, {"grpc-tls", "gRPC"}, {"raw-quic", "quic-go alone"}}, []line{
		{name: "oneway/16B", title: "small messages", bar: "small messages"},
		{name: "oneway/1KiB", title: "medium messages"},
		{name: "oneway/64KiB", title: "large messages", bar: "large messages"},
		{name: "rtt", title: "a round trip, p50"},
		{name: "control-under-bulk", title: "a control message beside a transfer, p99"},
		{name: "idle-peer", title: "memory of an idle peer"},
	}},
	{"failover", "topic", []column{ours, jetStream}, []line{
		{name: "kill/controller", title: "the leader is killed"},
		{name: "cut/controller", title: "the leader goes silent"},
	}},
	{"actors", "route --for 1s", []column{ours, {"grain+postgres", "a grain with PostgreSQL"}, {"protoactor-cluster", "protoactor's cluster"}}, []line{
		{name: "durable/1", title: "one caller of a durable actor, p50"},
		{name: "durable/64", title: "64 callers of durable actors", bar: "durable actors"},
		{name: "request/64", title: "64 callers of ordinary actors"},
	}},
}
