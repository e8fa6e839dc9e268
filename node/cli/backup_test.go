package cli_test

import (
	"bytes"
	"errors"
	"hash/crc64"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// backupWithoutPartition has metadata that name the group cart.3.0, and nothing else.
func backupWithoutPartition(t *testing.T) []byte {
	t.Helper()
	var state metadata.State
	var err error
	for i, c := range []proto.Message{
		&metadata.RegisterNode{Node: &metadata.Node{NodeId: 2, Replica: 22, Address: "127.0.0.1:1", Weight: 1, Generation: 1, FeatureLevel: 2}},
		&metadata.CreateKind{Name: "cart", Type: metadata.KindDurable, ReplicationFactor: 1, Partitions: []*metadata.KindReplicas{
			{Replicas: []*metadata.KindReplica{{NodeId: 2, Replica: 22}}},
		}},
	} {
		if state, _, err = state.Apply(uint64(2+i), c); err != nil {
			t.Fatal(err)
		}
	}
	data := bytes.NewBufferString("RVDATA01\x00\x00\x00\x00") // without client sessions
	if _, err := state.WriteTo(data); err != nil {
		t.Fatal(err)
	}
	ref := members.InitialWrite("meta", []raftactor.Peer{{NodeID: 2, Replica: 22}}).Snapshot
	ref.Index, ref.Size, ref.Checksum = 3, uint64(data.Len()), crc64.Checksum(data.Bytes(), crc64.MakeTable(crc64.ECMA))
	var out bytes.Buffer
	w, err := recovery.NewWriter(&out, recovery.Header{NodeID: 1})
	if err == nil {
		err = errors.Join(w.Add(ref, data), w.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// nodeWithoutKeys stands in for a node that has no keys for backups, in a cluster that may encrypt them.
func nodeWithoutKeys(backup []byte, isEncrypted bool) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/backup":
			_, _ = w.Write(backup)
		case "/v1/backup/keys":
			reply(w, http.StatusOK, client.BackupKeys{Encrypted: isEncrypted})
		default:
			reply(w, http.StatusNotFound, client.Error{Code: client.CodeNotFound, Message: "no such path"})
		}
	}))
}

func TestBackupSaveRefusesPlainTextIfANodeCannotNameTheKeys(t *testing.T) {
	server := nodeWithoutKeys(nil, true)
	defer server.Close()
	_, stderr, exit := run(t, "backup", "save", filepath.Join(t.TempDir(), "backup"), "--server", server.URL)
	if exit != cli.ExitUsage || !strings.Contains(stderr, "--encrypt-to") {
		t.Errorf("exit %d: %s", exit, stderr)
	}
}

func TestCommandsNameAMissingPartition(t *testing.T) {
	await.Medium(t)
	backup := backupWithoutPartition(t)
	earlierVersion := nodeWithoutKeys(backup, false)
	defer earlierVersion.Close()
	p := &program{t, t.TempDir()}
	p.must("tls", "ca", "create", "--out", filepath.Join(p.dir, "ca"))
	config, _ := p.config("first")
	file, plan, export := filepath.Join(p.dir, "backup"), filepath.Join(p.dir, "plan"), filepath.Join(p.dir, "export")
	says := func(want int, text string, args ...string) {
		t.Helper()
		if stdout, stderr, exit := run(t, args...); exit != want || !strings.Contains(stdout+stderr, text) {
			t.Fatalf("%v: exit %d, want %d and %q\n%s%s", args, exit, want, text, stdout, stderr)
		}
	}
	says(cli.ExitFailure, "cart.3.0", "backup", "save", file, "--server", earlierVersion.URL)
	if _, err := os.Stat(file); err == nil {
		t.Fatal("a backup that is not whole was saved")
	}
	says(0, "cart.3.0", "backup", "save", file, "--partial", "--server", earlierVersion.URL)
	says(0, "cart.3.0", "backup", "inspect", file)
	says(0, "cart.3.0", "backup", "restore", file, "--config", config)
	says(0, "meta", "recover", "export", export, "--config", config)
	says(cli.ExitFailure, "is of node 1", "recover", "plan", "--config", config, "--from", export)
	says(0, "consumers reset", "recover", "plan", "--config", config)
	says(0, "cart.3.0", "recover", "plan", "--config", config, "--out", plan)
	says(cli.ExitFailure, "cart.3.0", "recover", "apply", "--config", config, "--plan", plan)
	says(0, "repair plan", "recover", "apply", "--config", config, "--plan", plan, "--accept-loss")
}

func TestEveryIdentityCounts(t *testing.T) {
	backup, dir := backupWithoutPartition(t), t.TempDir()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(backup) }))
	defer server.Close()
	file, right, wrong := filepath.Join(dir, "backup"), filepath.Join(dir, "right"), filepath.Join(dir, "wrong")
	public, _, _ := run(t, "backup", "keygen", right)
	run(t, "backup", "keygen", wrong)
	run(t, "backup", "save", file, "--partial", "--encrypt-to", strings.TrimSpace(public), "--server", server.URL)
	for keys, want := range map[[2]string]string{{right, wrong}: "cart.3.0", {wrong, right}: "cart.3.0", {wrong, wrong}: "wrong key"} {
		if stdout, stderr, _ := run(t, "backup", "inspect", file, "--identity", keys[0], "--identity", keys[1]); !strings.Contains(stdout+stderr, want) {
			t.Errorf("%v: want %q in\n%s%s", keys, want, stdout, stderr)
		}
	}
}
