package cli_test

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func init() { time.Local = time.UTC } // the expected output has times

// run executes one command line and returns its output and exit code.
func run(t *testing.T, args ...string) (stdout, stderr string, exit int) {
	t.Helper()
	var out, err bytes.Buffer
	exit = cli.Main(t.Context(), args, &out, &err)
	return out.String(), err.String(), exit
}

// TestCommands runs the command lines in testdata with an admin API that always gives the same answers. -rewrite updates the expected
// output.
func TestCommands(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		if !strings.HasSuffix(path, ".txt") {
			return
		}
		server := httptest.NewServer(newStandIn())
		defer server.Close()
		dir := t.TempDir()
		testdata, err := filepath.Abs("testdata")
		if err != nil {
			t.Fatal(err)
		}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.SplitSeq(strings.TrimSpace(d.Input), "\n") {
				args := strings.Fields(strings.NewReplacer("SERVER", server.URL, "DIR", dir, "TESTDATA", testdata).Replace(line))
				stdout, stderr, exit := run(t, args...)
				out.WriteString(stdout + stderr)
				fmt.Fprintf(&out, "exit %d\n", exit)
			}
			return strings.NewReplacer(server.URL, "SERVER", dir, "DIR", testdata, "TESTDATA", string(filepath.Separator), "/").Replace(out.String())
		})
	})
}

// standIn is an admin API with a fixed state, except for the configuration, which can be changed.
type standIn struct {
	*http.ServeMux
	revision uint64
	entries  []client.ConfigEntry
}

func newStandIn() *standIn {
	s := &standIn{ServeMux: http.NewServeMux(), revision: 6, entries: []client.ConfigEntry{
		{Key: "greeting", Value: []byte("hello"), Revision: 5},
		{Key: "picture", Value: []byte{0xff, 0xd8}, Revision: 6},
	}}
	partitions := []client.Partition{
		{Partition: 0, Leader: 1, LeaderEpoch: 1, Replicas: []uint64{1, 2, 3}, ISR: []uint64{1, 2, 3}},
		{Partition: 1, Leader: 0, LeaderEpoch: 4, Replicas: []uint64{2, 1, 3}, ISR: []uint64{2, 3}},
	}
	topic := client.Topic{Name: "demo", ID: "00ff", ReplicationFactor: 3, Partitions: partitions}
	cart := client.KindStatus{Name: "cart", Type: "durable", ReplicationFactor: 3, Partitions: 2, Moving: 1}
	s.answer("GET /v1/status", 200, client.Status{
		ClusterID: "c0ffee", Leader: 2, Term: 7,
		Nodes: []client.Node{
			{ID: 1, Name: "node1", Address: "node1:9093", GossipAddress: "node1:7946", State: client.StateAlive, RaftRole: client.RoleFollower, AppliedIndex: 41},
			{ID: 2, Name: "node2", Address: "node2:9093", GossipAddress: "node2:7946", State: client.StateAlive, RaftRole: client.RoleLeader, AppliedIndex: 42},
			{ID: 3, Name: "node3", Address: "node3:9093", GossipAddress: "node3:7946", State: client.StateDead, RaftRole: client.RoleUnknown},
		},
		Topics: []client.TopicStatus{{Name: "demo", Partitions: partitions}}, Kinds: []client.KindStatus{cart},
		Diagnosis: client.Diagnosis{Verdict: client.VerdictDegraded, Findings: []client.Finding{{
			Cause: client.CauseNodeDown, Nodes: []uint64{3}, Message: "node 3 at node3:9093 does not answer any more", NextStep: `start it, or remove it for good with "rivven-node members remove 3"`,
		}}},
	})
	s.answer("PUT /v1/members/3/drain", 200, client.DrainStatus{Node: 3, Draining: true, Done: true})
	s.answer("PUT /v1/members/2/drain", 200, client.DrainStatus{Node: 2, Draining: true, Replicas: 4, Blocked: "4 partitions can't leave node 2: add a node"})
	s.answer("DELETE /v1/members/3/drain", 200, client.DrainStatus{Node: 3})
	s.answer("DELETE /v1/members/3", 204, nil)
	s.answer("DELETE /v1/members/2", 409, client.Error{Code: client.CodeRefused, Message: "node 2 runs"})
	s.answer("GET /v1/kinds", 200, client.Kinds{Kinds: []client.KindStatus{cart}})
	s.answer("GET /v1/kinds/cart", 200, client.Kind{KindStatus: cart, PartitionList: []client.KindPartition{
		{Partition: 0, Leader: 1, Replicas: []uint64{1, 2, 4}, Voters: []uint64{1, 2, 3}, Moving: true, Reason: "node drains", State: client.GroupUnknown},
		{Partition: 1, Replicas: []uint64{1, 2, 3}, Down: []uint64{2, 3}, State: client.GroupUnknown},
	}})
	s.HandleFunc("GET /v1/plan", func(w http.ResponseWriter, r *http.Request) {
		plan := client.Plan{Moves: []client.ReplicaMove{}}
		if r.URL.Query().Get("drain") == "3" {
			plan = client.Plan{Moves: []client.ReplicaMove{{Name: "cart", Before: []uint64{1, 2, 3}, After: []uint64{1, 2, 4}, Reason: "node drains"}}, More: 5}
		}
		reply(w, 200, plan)
	})
	s.answer("GET /v1/explain/cart", 200, client.Explanation{
		Name: "cart", ReplicationFactor: 3, Nodes: []client.NodeExplanation{{ID: 1, Zone: "a", Weight: 1, Replicas: 2, All: 9, Reason: "has its share: weight 1 of 4"}, {ID: 3, Replicas: 1, All: 2, Reason: "drains: its replicas move away"}},
		Partitions: []client.PartitionExplanation{{Replicas: []uint64{1, 2, 4}, Moved: "node drains", Moving: true}, {Partition: 1, Replicas: []uint64{1, 2, 3}, Next: []uint64{1, 2, 4}, Reason: "node drains"}},
	})
	s.answer("GET /v1/log/level", 200, client.LogLevel{Level: "info"})
	s.answer("PUT /v1/log/level", 200, client.LogLevel{Level: "debug"})
	s.answer("POST /v1/performance", 200, client.Performance{
		Node: 1, Disk: client.Latencies{Count: 40, MedianMicro: 900, P99Micro: 30_000, WorstMicro: 30_000}, Peers: []client.PeerPerformance{{Node: 2, Latencies: client.Latencies{Count: 100, MedianMicro: 210, P99Micro: 400, WorstMicro: 900}}},
		Commits: client.Latencies{Count: 300, MedianMicro: 3000, P99Micro: 9000, WorstMicro: 12_000}, CommitsPerSecond: 2100, Problems: []string{"the disk takes 30ms for an fsync (p99), more than 25ms: use an SSD"},
	})
	s.answer("DELETE /v1/kinds/cart", 409, client.Error{Code: client.CodeRefused, Message: "node 1 runs kind cart"})
	s.answer("GET /v1/members", 200, client.Members{Self: 1, Members: []client.Member{
		{ID: 1, Name: "node1", Address: "node1:9093", GossipAddress: "node1:7946", State: client.StateAlive, Generation: 10, Tags: map[string]string{"zone": "a", "disk": "ssd"}},
		{ID: 2, Name: "node2", Address: "node2:9093", GossipAddress: "node2:7946", State: client.StateSuspect, Generation: 11, Incarnation: 2, RTTMicros: 1500},
	}})
	s.HandleFunc("GET /v1/ring/owner", func(w http.ResponseWriter, r *http.Request) {
		reply(w, 200, client.Member{ID: 2, Name: "node2 of " + r.URL.Query().Get("key"), Address: "node2:9093", State: client.StateAlive})
	})
	s.answer("GET /v1/peers", 200, client.Peers{Self: 1, Connections: 5, HalfOpen: 1, Peers: []client.Peer{
		{ID: 2, Name: "node2", Address: "node2:9093", Generation: 11, State: client.PeerConnected, Reconnects: 1, RTTMicros: 450, PacketsSent: 1000, PacketsLost: 7,
			WatchesOut: 3, Classes: map[string]client.PeerClass{
				"default": {SentMessages: 10, SentBytes: 900, ReceivedMessages: 12, ReceivedBytes: 1000, QueuedBytes: 64, QueuedBytesMax: 4096, Dropped: map[string]uint64{"queue_full": 2}},
				"control": {SentMessages: 30, SentBytes: 700, ReceivedMessages: 31, ReceivedBytes: 750, QueuedBytesMax: 1024, Dropped: map[string]uint64{"unreachable": 1, "queue_full": 1}},
			}},
		{Address: "node3:9093", State: client.PeerDown, Failures: 4, LastError: "timeout: no recent network activity", Classes: map[string]client.PeerClass{}},
	}})
	s.answer("GET /v1/blocked", 200, client.Blocked{Nodes: []client.BlockedNode{{ID: 3, Reason: "disk was sold"}}})
	s.answer("PUT /v1/blocked/3", 200, client.BlockedNode{ID: 3, Reason: "disk was sold"})
	s.answer("DELETE /v1/blocked/3", 204, nil)
	s.answer("GET /v1/raft", 200, client.RaftNode{NodeID: 1, Groups: []string{"kv", "meta"}, Disk: client.RaftDisk{
		FileBytes: 8 << 20, LiveBytes: 5000, Batches: 12, MedianMicro: 300, P99Micro: 1500, WorstMicro: 20_000,
	}})
	s.answer("GET /v1/raft/meta", 200, client.RaftGroup{Group: "meta", Leader: 2, Term: 7, Replicas: []client.RaftReplica{
		{NodeID: 1, Replica: "11", Role: client.RoleFollower, Voter: true, Term: 7, Commit: 41, Applied: 37, ApplyLagMs: 1500, FirstIndex: 2, LastIndex: 42, LogBytes: 900,
			SnapshotIndex: 1, SnapshotAgeMs: -1, WriteMs: 250, Lag: &client.RaftLag{Match: 41, Entries: 1, Ms: 250, Active: true}},
		{NodeID: 2, Replica: "22", Role: client.RoleLeader, Voter: true, Term: 7, Commit: 42, Applied: 42, FirstIndex: 2, LastIndex: 42, LogBytes: 900,
			SnapshotIndex: 30, SnapshotBytes: 70, SnapshotAgeMs: 61_000},
		{NodeID: 3, Replica: "33", Role: client.RoleUnknown, Voter: true, SnapshotAgeMs: -1, Lag: &client.RaftLag{Match: 1, Entries: 41, Ms: 90_000, Snapshotting: true, SnapshotPercent: 37}},
	}})
	s.answer("POST /v1/raft/meta/transfer", 200, client.RaftTransferred{Leader: 1, Term: 8})
	s.answer("POST /v1/raft/meta/members", 200, client.RaftMembers{Index: 43, Voters: []uint64{1, 2}, Learners: []uint64{3}})
	s.answer("POST /v1/raft/meta/snapshot", 200, client.RaftSnapshot{Index: 42})
	s.answer("GET /v1/topics", 200, client.Topics{Topics: []client.Topic{topic}})
	s.answer("GET /v1/topics/demo", 200, topic)
	s.answer("DELETE /v1/topics/demo", 504, client.Error{Code: client.CodeUnknownOutcome, Message: "no answer came in time"})
	s.answer("POST /v1/topics", 409, client.Error{Code: client.CodeAlreadyExists, Message: `topic "demo" already exists`})
	s.answer("/", 404, client.Error{Code: client.CodeNotFound, Message: "it does not exist"})
	s.HandleFunc("GET /v1/config", func(w http.ResponseWriter, r *http.Request) { // a page has one entry
		list := client.ConfigList{Entries: []client.ConfigEntry{}}
		for _, e := range s.entries {
			if strings.HasPrefix(e.Key, r.URL.Query().Get("prefix")) && e.Key > r.URL.Query().Get("after") {
				if list.More = len(list.Entries) > 0; list.More {
					break
				}
				list.Entries = append(list.Entries, e)
			}
		}
		reply(w, 200, list)
	})
	s.HandleFunc("GET /v1/config/{key}", func(w http.ResponseWriter, r *http.Request) {
		for _, e := range s.entries {
			if e.Key == r.PathValue("key") {
				reply(w, 200, e)
				return
			}
		}
		reply(w, 404, client.Error{Code: client.CodeNotFound, Message: "no such key"})
	})
	at := time.Date(2026, 12, 1, 14, 3, 11, 0, time.Local)
	s.stream("GET /v1/events", client.Event{ID: "0-a-1", Time: at, Type: client.EventReset, Message: "events may be missing"},
		client.Event{ID: "1-a-1", Time: at, Type: client.EventMemberDied, Node: 3, Message: "node 3 (node3) is dead"},
		client.Event{ID: "2-a-1", Time: at, Type: client.EventLeaderElected, Node: 2, Message: "node 2 leads group meta"})
	s.stream("GET /v1/watch", client.ConfigEvent{Type: client.ConfigReset}, client.ConfigEvent{Type: client.ConfigPut, Key: "greeting", Value: []byte("hello"), Revision: 5},
		client.ConfigEvent{Type: client.ConfigCurrent, Revision: 6}, client.ConfigEvent{Type: client.ConfigDelete, Key: "greeting", Revision: 8})
	s.HandleFunc("PUT /v1/config/{key}", s.put)
	s.HandleFunc("DELETE /v1/config/{key}", func(w http.ResponseWriter, r *http.Request) {
		if revision := r.URL.Query().Get("revision"); revision != "" && revision != fmt.Sprint(s.revision) {
			reply(w, 412, client.Error{Code: client.CodeRevisionMismatch, Message: "it has another revision"})
			return
		}
		reply(w, 200, client.ConfigChanged{Key: r.PathValue("key")})
	})
	return s
}

func (s *standIn) put(w http.ResponseWriter, r *http.Request) {
	var in client.ConfigWrite
	body, _ := io.ReadAll(r.Body)
	if err := json.Unmarshal(body, &in); err != nil {
		reply(w, 400, client.Error{Code: client.CodeInvalid, Message: err.Error()})
		return
	}
	if in.Revision != nil && *in.Revision != s.revision {
		reply(w, 412, client.Error{Code: client.CodeRevisionMismatch, Message: "it has another revision"})
		return
	}
	s.revision++
	s.entries = append(s.entries, client.ConfigEntry{Key: r.PathValue("key"), Value: in.Value, Revision: s.revision})
	reply(w, 200, client.ConfigChanged{Key: r.PathValue("key"), Revision: s.revision})
}

func (s *standIn) answer(pattern string, status int, body any) {
	s.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { reply(w, status, body) })
}

// stream answers the first request with server-sent events, and refuses to continue.
func (s *standIn) stream(pattern string, events ...any) {
	s.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("after") == "end" {
			reply(w, 401, client.Error{Code: client.CodeUnauthorized, Message: "the token is wrong"})
			return
		}
		for _, e := range events {
			b, _ := json.Marshal(e)
			_, _ = fmt.Fprintf(w, "data: %s\n\n", b)
		}
		_, _ = io.WriteString(w, "id: end\n\n")
	})
}

func reply(w http.ResponseWriter, status int, body any) {
	encoded, _ := json.Marshal(body)
	var failure struct{ Code string }
	if json.Unmarshal(encoded, &failure) == nil && failure.Code != "" {
		w.Header().Set("Rivven-Code", failure.Code)
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}

func TestAProxyCannotSayThatACommandHadNoEffect(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"code":"unavailable"}`, http.StatusServiceUnavailable)
	}))
	defer proxy.Close()
	if _, stderr, exit := run(t, "topics", "create", "t", "--server", proxy.URL); exit != cli.ExitUnknownOutcome {
		t.Errorf("exit %d: %s", exit, stderr)
	}
}

func TestAnErrorSaysWhatToCheck(t *testing.T) {
	t.Setenv("RIVVEN_TOKEN", "")
	for want, handler := range map[string]http.HandlerFunc{
		"this is not its admin port": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"no token was sent": func(w http.ResponseWriter, _ *http.Request) {
			reply(w, 401, client.Error{Code: client.CodeUnauthorized, Message: "the bearer token is missing or wrong"})
		},
	} {
		server := httptest.NewServer(handler)
		if _, stderr, _ := run(t, "topics", "list", "--server", server.URL); !strings.Contains(stderr, want) {
			t.Errorf("got %q, want %q in it", stderr, want)
		}
		server.Close()
	}
}

func TestNobodyListens(t *testing.T) {
	_, stderr, exit := run(t, "status", "--server", "127.0.0.1:1")
	if exit != cli.ExitUnavailable || !strings.Contains(stderr, "127.0.0.1:1") || !strings.Contains(stderr, "name another one with --server") {
		t.Fatal(exit, stderr)
	}
}

func TestRunWithoutAConfigurationNamesTheFlag(t *testing.T) {
	if _, stderr, exit := run(t, "run"); exit != cli.ExitUsage || !strings.Contains(stderr, "--config") {
		t.Fatal(exit, stderr)
	}
}

func TestEveryCommandHasHelpAndTheShellsHaveCompletion(t *testing.T) {
	for _, command := range []string{
		"dev", "dev kill", "run", "config check", "config print", "tls ca create", "tls cert create", "wait", "status", "members", "members drain", "members undrain", "members remove", "peers", "ring owner",
		"partitions explain", "partitions plan", "partitions prefer-zone", "partitions pause-balance", "partitions resume-balance",
		"log level", "check perf", "debug bundle", "topics create", "topics list", "topics describe", "topics delete",
		"topics watch", "topics update", "topics add-partitions", "topics reassign", "topics cancel-move", "topics unpin", "topics elect", "topics track",
		"kv get", "kv put", "kv cas", "kv delete", "kv list", "kv watch", "events",
	} {
		stdout, stderr, exit := run(t, append(strings.Fields(command), "--help")...)
		if exit != 0 || !strings.Contains(stdout, "rivven-node "+command) {
			t.Errorf("%s: %d %s%s", command, exit, stdout, stderr)
		}
	}
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		if stdout, _, exit := run(t, "completion", shell); exit != 0 || !strings.Contains(stdout, "rivven-node") {
			t.Errorf("%s: %d", shell, exit)
		}
	}
}

func TestRingOwner(t *testing.T) {
	server := httptest.NewServer(newStandIn())
	defer server.Close()
	stdout, stderr, exit := run(t, "ring", "owner", "user 42", "--server", server.URL)
	if exit != 0 || !strings.Contains(stdout, "node2 of user 42") || !strings.Contains(stdout, "node2:9093") {
		t.Fatal(exit, stdout, stderr)
	}
}

func TestCompletionOfTopics(t *testing.T) {
	server := httptest.NewServer(newStandIn())
	defer server.Close()
	stdout, _, exit := run(t, "__complete", "topics", "describe", "--server", server.URL, "d")
	if exit != 0 || !strings.HasPrefix(stdout, "demo\t2 partitions\n") {
		t.Fatal(exit, stdout)
	}
}

func TestCertificatesAreNotOverwritten(t *testing.T) {
	dir := t.TempDir()
	ca, out := filepath.Join(dir, "ca"), filepath.Join(dir, "node1")
	if _, stderr, exit := run(t, "tls", "ca", "create", "--out", ca); exit != 0 {
		t.Fatal(stderr)
	}
	if _, stderr, exit := run(t, "tls", "cert", "create", "--id", "1", "--ca", ca, "--out", out); exit != 0 {
		t.Fatal(stderr)
	}
	key, err := os.ReadFile(filepath.Join(out, "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"tls", "ca", "create", "--out", ca}, {"tls", "cert", "create", "--id", "1", "--ca", ca, "--out", out}} {
		if _, stderr, exit := run(t, args...); exit != cli.ExitFailure || !strings.Contains(stderr, "exists and is kept") {
			t.Errorf("%v: %d %s", args, exit, stderr)
		}
	}
	if again, err := os.ReadFile(filepath.Join(out, "node.key")); err != nil || !bytes.Equal(key, again) {
		t.Fatal("the key changed", err)
	}
	if info, err := os.Stat(filepath.Join(out, "node.key")); err != nil || info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" { // Windows has no such modes
		t.Fatal("others may read the key", info.Mode(), err)
	}
}

func TestExpiredCertificateIsRefusedAndRenewed(t *testing.T) {
	dir := t.TempDir()
	ca, tls, file := filepath.Join(dir, "ca"), filepath.Join(dir, "data", "tls"), filepath.Join(dir, "node.yaml")
	must := func(args ...string) {
		t.Helper()
		if _, stderr, exit := run(t, args...); exit != cli.ExitOK {
			t.Fatalf("%v: exit %d\n%s", args, exit, stderr)
		}
	}
	must("tls", "ca", "create", "--out", ca)
	must("tls", "cert", "create", "--id", "1", "--ca", ca, "--out", tls, "--host", "example.org", "--validity", "1ns")
	yaml := fmt.Sprintf("cluster: {node_id: 1, bind_address: \"127.0.0.1:0\", data_dir: %q}\n", filepath.Join(dir, "data"))
	if err := os.WriteFile(file, []byte(yaml), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"config", "check", file}, {"run", "--config", file}} {
		_, stderr, exit := run(t, args...)
		if exit != cli.ExitUsage || !strings.Contains(stderr, "expired at") || !strings.Contains(stderr, "rivven-node tls cert create --id 1 --out "+tls+" --renew") {
			t.Fatalf("%v: exit %d\n%s", args, exit, stderr)
		}
	}
	must("tls", "cert", "create", "--id", "1", "--ca", ca, "--out", tls, "--renew")
	must("config", "check", file)
	b, err := os.ReadFile(filepath.Join(tls, "node.pem"))
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(b)
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil || len(certificate.DNSNames) != 1 || certificate.DNSNames[0] != "example.org" {
		t.Errorf("the new certificate is not for the hosts of the old one: %+v, %v", certificate, err)
	}
}
