//go:build unix

package cli_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
)

// expectOf runs a command whose arguments are separated by "|" or, without that, by spaces.
func expectOf(t *testing.T, line string, wantExit int, parts ...string) string {
	t.Helper()
	args := strings.Fields(line)
	if strings.Contains(line, "|") {
		args = strings.Split(line, "|")
	}
	stdout, stderr, exit := run(t, args...)
	if exit != wantExit {
		t.Errorf("%s: exit code %d, want %d: %s%s", line, exit, wantExit, stdout, stderr)
	}
	for _, part := range parts {
		if !strings.Contains(stdout+stderr, part) {
			t.Errorf("%s lacks %q:\n%s%s", line, part, stdout, stderr)
		}
	}
	return strings.TrimSpace(stdout)
}

// holding runs "lock" with a script, and returns the first line that this prints.
func holding(ctx context.Context, t *testing.T, flags, script string) (line string, rest io.Reader, exit <-chan int) {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	code := make(chan int, 1)
	go func() {
		defer w.Close()
		code <- cli.Main(ctx, append(strings.Fields("lock "+flags), "--", "sh", "-c", script), w, w)
	}()
	out := bufio.NewReader(r)
	line, _ = out.ReadString('\n')
	return strings.TrimSpace(line), out, code
}

func TestCommandsOfCoordination(t *testing.T) {
	shop := shoptest.Start(t)
	shop.Lease("ready")
	t.Setenv("RIVVEN_SERVER", shop.AdminAddress())
	t.Setenv("RIVVEN_TOKEN", shoptest.AdminToken)
	t.Run("leases and keys", testLeasesAndKeys)
	t.Run("lock", testLock)
	t.Run("revoked", testLockIsRevoked)
	t.Run("cut off", func(t *testing.T) { testLockIsCutOff(t, shop) })
}

func testLeasesAndKeys(t *testing.T) {
	id := expectOf(t, "leases grant worker --ttl 1h", 0)
	expectOf(t, "leases grant --ttl 10ms", 2)
	expectOf(t, "kv put w/1 here --lease "+id, 0, "w/1 changed at revision")
	expectOf(t, "kv put w/2 here --lease 1", 3, "lease 1")
	expectOf(t, "kv put w/2 here --lease 0", 2)
	expectOf(t, "leases keep-alive --once "+id, 0, "renewed for 1h")
	expectOf(t, "leases list", 0, id, "alice", "worker")
	expectOf(t, "leases describe "+id, 0, "w/1")
	expectOf(t, "leases revoke "+id, 0)
	expectOf(t, "leases keep-alive "+id, 3)
	expectOf(t, "leases describe two", 2)
	expectOf(t, "kv get w/1", 3)

	file := filepath.Join(t.TempDir(), "txn.json")
	txn := func(text string, wantExit int, parts ...string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		expectOf(t, "kv|txn|"+file, wantExit, parts...)
	}
	const create = "\ufeff" + `{"if": [{"key": "w/1", "exists": false}],` + "\r\n" + `"then": [{"put": "w/1", "value": "a"}, {"put": "w/2", "value": "b"}]}`
	txn(create, 0, "applied at revision")
	txn(create, 4, "w/1")
	txn(`{"then": [{"delete": "w/1"}],`+"\n}", 2, "line 2")
	txn(`{"then": [{"delete": "w/1"}, {"put": "w/3"}]}`, 2, "then[1]")
	listed := regexp.MustCompile(`"revision": (\d+),\s+"cluster"`).FindStringSubmatch(expectOf(t, "kv list w/ -o json", 0, "w/1", "w/2"))
	expectOf(t, "kv|delete|--prefix|", 2)
	expectOf(t, "kv delete --prefix w/", 0, "2 keys deleted")

	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	done := make(chan int)
	go func() { done <- cli.Main(ctx, []string{"kv", "watch", "--prefix", "w/", "--after", listed[1]}, w, w) }()
	if line, _ := bufio.NewReader(r).ReadString('\n'); !strings.HasSuffix(line, "w/1  deleted\n") {
		t.Errorf("the watch begins with %q", line)
	}
	cancel()
	r.Close()
	await.Value(t, done)
}

func testLock(t *testing.T) {
	expectOf(t, `lock|a|--ttl=1h|--|sh|-c|printf '%s\033' "$RIVVEN_LOCK_NAME" >&2; exit 42`, 42, "a\x1b")
	expectOf(t, "lock a true", 2, `"--"`)
	expectOf(t, "lock a -- no-such-program", 127)
	expectOf(t, "lock a --limit 0 --ttl 1h -- true", 2)
	expectOf(t, "locks leader a", 3, "nobody holds")

	ctx, stop := context.WithCancel(t.Context())
	token, _, exit := holding(ctx, t, "a --ttl 1h --value here", `trap 'exit 9' TERM; echo $RIVVEN_LOCK_TOKEN; sleep 600 & wait`)
	expectOf(t, "locks leader a", 0, "token "+token, `"here"`)
	expectOf(t, "locks list", 0, "1 of 1", token)
	expectOf(t, "locks describe a", 0, "holds", token)
	expectOf(t, "lock a --try --ttl 1h -- true", 4)
	expectOf(t, "lock a --wait 50ms --ttl 1h -- true", 4, "not granted within 50ms")
	stop()
	if code := await.Value(t, exit); code != 9 {
		t.Errorf("exit code %d", code)
	}
	expectOf(t, "locks describe a", 0, "nobody holds a")

	expectOf(t, "locks raise-tokens 4000000000000000", 0)
	expectOf(t, `lock|a|--limit=2|--ttl=1h|--|sh|-c|[ $RIVVEN_LOCK_TOKEN -gt 4000000000000000 ]`, 0)
}

// stubborn reports SIGTERM, and doesn't exit.
const stubborn = `trap 'echo asked' TERM; echo $RIVVEN_LOCK_LEASE; while :; do sleep 600 & wait; done`

// expectLost reads the output to its end, which needs all processes of the command to have ended.
func expectLost(t *testing.T, rest io.Reader, exit <-chan int) {
	t.Helper()
	out, _ := io.ReadAll(rest)
	if code := await.Value(t, exit); code != 125 || !strings.Contains(string(out), "was lost") {
		t.Errorf("exit code %d: %s", code, out)
	}
}

// holdingBriefly begins again if the machine is too busy for a short time to live.
func holdingBriefly(t *testing.T, flags string) (lease string, rest io.Reader, exit <-chan int) {
	t.Helper()
	for ttl := 2; ttl < 60; ttl *= 2 {
		if lease, rest, exit = holding(t.Context(), t, fmt.Sprintf("%s --ttl %ds", flags, ttl), stubborn); regexp.MustCompile(`^\d+$`).MatchString(lease) {
			return lease, rest, exit
		}
	}
	t.Fatal(lease)
	return "", nil, nil
}

func testLockIsRevoked(t *testing.T) {
	lease, rest, exit := holdingBriefly(t, "b")
	run(t, "leases", "revoke", lease)
	expectLost(t, rest, exit)
}

func testLockIsCutOff(t *testing.T, shop *shoptest.Shop) {
	var cut atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: shop.AdminAddress()})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cut.Load() {
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	defer server.Close()
	_, rest, exit := holdingBriefly(t, "c --server "+server.URL)
	cut.Store(true)
	expectOf(t, "lock c --ttl 1h -- true", 0) // once the lease has expired
	expectLost(t, rest, exit)
}
