package cli_test

import (
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// formingCluster is the admin API of a node whose cluster forms step by step with each health request.
type formingCluster struct {
	*http.ServeMux
	mu    sync.Mutex
	step  int
	steps []formingStep
}

type formingStep struct {
	health  int // HTTP status of /readyz
	message string
	nodes   []client.Node
	leader  uint64
	down    []client.Finding
	groups  *client.Redundancy
}

func newFormingCluster(replicas int, steps ...formingStep) *formingCluster {
	f := &formingCluster{ServeMux: http.NewServeMux(), step: -1, steps: steps}
	f.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		f.mu.Lock()
		f.step = min(f.step+1, len(f.steps)-1)
		f.mu.Unlock()
		s := f.current()
		switch s.health {
		case http.StatusOK:
			reply(w, s.health, client.Health{Status: "ok"})
		case http.StatusUnauthorized:
			reply(w, s.health, client.Error{Code: client.CodeUnauthorized, Message: s.message})
		default:
			reply(w, s.health, client.Error{Code: client.CodeNotReady, Message: s.message})
		}
	})
	f.HandleFunc("GET /v1/status", func(w http.ResponseWriter, _ *http.Request) {
		s := f.current()
		reply(w, 200, client.Status{ClusterID: "c0ffee", Leader: s.leader, Nodes: s.nodes, Redundancy: s.groups, Diagnosis: client.Diagnosis{Findings: s.down}})
	})
	f.HandleFunc("GET /v1/raft/meta", func(w http.ResponseWriter, _ *http.Request) {
		group := client.RaftGroup{Group: "meta"}
		for i := range replicas {
			group.Replicas = append(group.Replicas, client.RaftReplica{NodeID: uint64(i) + 1})
		}
		reply(w, 200, group)
	})
	return f
}

func (f *formingCluster) current() formingStep {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.steps[f.step]
}

func nodeInState(id uint64, state client.State, role client.Role) client.Node {
	return client.Node{ID: id, State: state, RaftRole: role}
}

func TestWaitIsCalmUntilTheClusterIsReady(t *testing.T) {
	one, two := nodeInState(1, client.StateAlive, client.RoleFollower), nodeInState(2, client.StateAlive, client.RoleLeader)
	server := httptest.NewServer(newFormingCluster(3,
		formingStep{health: 503, message: "joined: waits for node 3"},
		formingStep{health: 200, nodes: []client.Node{one, two}},
		formingStep{health: 200, nodes: []client.Node{one, two}, leader: 2},
		formingStep{health: 200, nodes: []client.Node{one, two, nodeInState(3, client.StateAlive, client.RoleUnknown)}, leader: 2},
		formingStep{health: 200, nodes: []client.Node{one, two, nodeInState(3, client.StateAlive, client.RoleFollower)}, leader: 2},
	))
	defer server.Close()
	stdout, stderr, exit := run(t, "wait", "--server", server.URL)
	if exit != cli.ExitOK || stdout != "cluster c0ffee is ready: 3 nodes, leader 2\n" || !strings.HasPrefix(stderr, "waiting: the node isn't ready yet\n") {
		t.Errorf("exit %d\n%s%s", exit, stdout, stderr)
	}
}

func TestWaitShowsTheProgressOfGroups(t *testing.T) {
	step := func(missing string) formingStep {
		nodes := []client.Node{nodeInState(1, client.StateAlive, client.RoleLeader)}
		return formingStep{health: 200, nodes: nodes, leader: 1, groups: &client.Redundancy{Missing: missing, Groups: client.GroupCounts{Healthy: 1, UnderReplicated: 2}}}
	}
	server := httptest.NewServer(newFormingCluster(1, step("cart/0 is behind"), step("")))
	defer server.Close()
	if _, stderr, exit := run(t, "wait", "--server", server.URL); exit != cli.ExitOK || stderr != "waiting: 1 of 3 groups are healthy\n" {
		t.Errorf("exit %d\n%s", exit, stderr)
	}
}

func TestWaitForSomeOfTheNodes(t *testing.T) {
	nodes := []client.Node{
		nodeInState(1, client.StateAlive, client.RoleLeader), nodeInState(2, client.StateDead, client.RoleUnknown),
		nodeInState(3, client.StateAlive, client.RoleFollower), nodeInState(4, client.StateLeft, client.RoleUnknown),
	}
	server := httptest.NewServer(newFormingCluster(3, formingStep{health: 200, nodes: nodes, leader: 1}))
	defer server.Close()
	if stdout, stderr, exit := run(t, "wait", "--nodes", "2", "--server", server.URL); exit != cli.ExitOK {
		t.Errorf("exit %d\n%s%s", exit, stdout, stderr)
	}
	for args, missing := range map[string]string{"--nodes=3": "2 of 3 nodes answer, node 2 is dead", "--nodes=0": "node 2 is dead"} {
		_, stderr, exit := run(t, "wait", args, "--timeout", "300ms", "--server", server.URL)
		if exit != cli.ExitUnavailable || !strings.HasSuffix(stderr, "error: the cluster is not ready after 300ms: "+missing+"\n") {
			t.Errorf("%s: exit %d\n%s", args, exit, stderr)
		}
	}
}

// The membership lists a dead node for a day, also after it was removed from the cluster.
func TestWaitIgnoresADeadNodeOnceItIsRemoved(t *testing.T) {
	await.Medium(t)
	nodes := []client.Node{nodeInState(1, client.StateAlive, client.RoleLeader), nodeInState(2, client.StateDead, client.RoleUnknown)}
	down := []client.Finding{{Cause: client.CauseNodeDown, Nodes: []uint64{2}}}
	for name, c := range map[string]struct {
		replicas int
		down     []client.Finding
		groups   *client.Redundancy
		ready    bool
	}{
		"removed":        {replicas: 1, groups: &client.Redundancy{}, ready: true},
		"registered":     {replicas: 1, groups: &client.Redundancy{}, down: down},
		"with a replica": {replicas: 2, groups: &client.Redundancy{}},
	} {
		server := httptest.NewServer(newFormingCluster(c.replicas, formingStep{health: 200, nodes: nodes, leader: 1, down: c.down, groups: c.groups}))
		_, stderr, exit := run(t, "wait", "--timeout", "2s", "--server", server.URL)
		server.Close()
		if (exit == cli.ExitOK) != c.ready || strings.HasSuffix(stderr, "node 2 is dead\n") == c.ready {
			t.Errorf("%s: exit %d\n%s", name, exit, stderr)
		}
	}
}

// Between the restarts of two nodes, the first one has to be back before the second one stops.
func TestWaitForANodeThatWasStopped(t *testing.T) {
	one, two := nodeInState(1, client.StateAlive, client.RoleLeader), nodeInState(2, client.StateAlive, client.RoleFollower)
	stopped := []client.Finding{{Cause: client.CauseNodeDown, Nodes: []uint64{3}, Message: "node 3 at c:1 was stopped"}}
	server := httptest.NewServer(newFormingCluster(3,
		formingStep{health: 200, nodes: []client.Node{one, two, nodeInState(3, client.StateLeft, client.RoleUnknown)}, leader: 1, down: stopped},
		formingStep{health: 200, nodes: []client.Node{one, two, nodeInState(3, client.StateAlive, client.RoleFollower)}, leader: 1},
	))
	defer server.Close()
	stdout, stderr, exit := run(t, "wait", "--server", server.URL)
	if exit != cli.ExitOK || stdout != "cluster c0ffee is ready: 3 nodes, leader 1\n" || stderr != "waiting: 2 of 3 nodes are up\n" {
		t.Errorf("exit %d\n%s%s", exit, stdout, stderr)
	}
}

func TestWaitEndsAtOnceWhereWaitingCannotHelp(t *testing.T) {
	server := httptest.NewServer(newFormingCluster(1, formingStep{health: 401, message: "the token is wrong"}))
	defer server.Close()
	if _, stderr, exit := run(t, "wait", "--server", server.URL); exit != cli.ExitUnauthorized || !strings.Contains(stderr, "the token is wrong") {
		t.Errorf("exit %d\n%s", exit, stderr)
	}
}

func TestWaitForANodeThatDoesNotRun(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows tries a closed port for longer than this test waits, and has other words for it")
	}
	_, stderr, exit := run(t, "wait", "--server", "127.0.0.1:1", "--timeout", "300ms")
	if exit != cli.ExitUnavailable || stderr != "waiting: the node doesn't answer yet\n"+
		"error: the cluster is not ready after 300ms: dial tcp 127.0.0.1:1: connect: connection refused\n" {
		t.Errorf("exit %d\n%s", exit, stderr)
	}
}

func TestServerVariableIsTheDefault(t *testing.T) {
	server := httptest.NewServer(newStandIn())
	defer server.Close()
	t.Setenv("RIVVEN_SERVER", "127.0.0.1:1,"+server.URL)
	if stdout, stderr, exit := run(t, "members"); exit != cli.ExitOK || !strings.Contains(stdout, "node1") {
		t.Errorf("exit %d\n%s%s", exit, stdout, stderr)
	}
}

func TestErrorsOfHTTPSSayWhatToDo(t *testing.T) {
	server := httptest.NewTLSServer(newStandIn())
	defer server.Close()
	for address, want := range map[string]string{server.URL: "with --ca", server.Listener.Addr().String(): "expects https"} {
		if _, stderr, exit := run(t, "members", "--server", address); exit == cli.ExitOK || !strings.Contains(stderr, want) {
			t.Errorf("exit %d\n%s", exit, stderr)
		}
	}
}
