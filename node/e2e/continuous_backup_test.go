//go:build long

package e2e

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/fortests/freeport"
	"github.com/hupe1980/rivven-cluster/node/s3"
)

const (
	storeKey    = "test-access-key"
	storeSecret = "test-secret-3f9a1c77"

	savedAccounts = 20
	savedOpening  = 1_000_000_000
	witnessCents  = 7
)

// useStore gives the processes of a test the credentials for startStore.
func useStore(t testing.TB) {
	if _, err := exec.LookPath("weed"); err != nil { // of SeaweedFS
		skipOutsideCI(t, "%v", err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", storeKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", storeSecret)
	t.Setenv("AWS_SESSION_TOKEN", "")
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "none"))
}

// runStore runs SeaweedFS on loopback with the bucket "backups", and with room for 32 volumes of some size.
func runStore(c *cluster, volumeMB int) (address string) {
	t, dir, ports := c.t, c.t.TempDir(), freeport.Ports(c.t, 8)
	identities := filepath.Join(dir, "s3.json")
	writeFile(t, identities, fmt.Appendf(nil, `{"identities": [{"name": "test", "actions": ["Admin", "Read", "List", "Write"],
		"credentials": [{"accessKey": %q, "secretKey": %q}]}]}`, storeKey, storeSecret))
	args := []string{
		"-logtostderr", "server", "-dir=" + dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-s3", "-s3.ip.bind=127.0.0.1",
		"-s3.config=" + identities, "-s3.port.iceberg=0", fmt.Sprint("-master.volumeSizeLimitMB=", volumeMB), "-volume.max=32", "-volume.minFreeSpace=0",
	}
	for i, server := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%d", server, ports[2*i]), fmt.Sprintf("-%s.port.grpc=%d", server, ports[2*i+1]))
	}
	args = append(args, "-s3.localSocket="+filepath.Join(dir, "s"), "-filer.localSocket="+filepath.Join(dir, "f"))
	(&member{c: c, log: &output{}}).runProgram("weed", []string{"HOME=" + dir}, args...)

	address = fmt.Sprint("127.0.0.1:", ports[0])
	admin := storeClient(c, address)
	c.until("the store has its bucket", patience, func(ctx context.Context) error {
		_ = admin.MakeBucket(ctx, "backups", minio.MakeBucketOptions{}) // it may exist by now
		_, err := admin.PutObject(ctx, "backups", "ready", strings.NewReader("x"), 1, minio.PutObjectOptions{})
		return err
	})
	return address
}

func storeClient(c *cluster, address string) *minio.Client {
	keys := credentials.NewStaticV4(storeKey, storeSecret, "")
	admin, err := minio.New(address, &minio.Options{Creds: keys, Region: "us-east-1", MaxRetries: 1})
	c.must(err)
	return admin
}

// startStore is runStore, and returns the URL of a proxy, which fails while down is set, and answers like S3 for an
// archived object if a path ends with archived.
func startStore(c *cluster, down *atomic.Bool, archived *atomic.Pointer[string]) string {
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: runStore(c, 64)})
	forward.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		if name := archived.Load(); name != nil && r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, *name) {
			http.Error(w, "<Error><Code>InvalidObjectState</Code></Error>", http.StatusForbidden)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	c.t.Cleanup(proxy.Close)
	return proxy.URL
}

// savedBank is the example of the bank with a schedule of backups.
type savedBank struct {
	*example
	to       string
	down     atomic.Bool
	archived atomic.Pointer[string]

	mu     sync.Mutex
	opened []time.Time // when the further accounts were acknowledged
}

// TestContinuousBackup lets the bank write encrypted restore points to an S3 store, while its nodes are
// killed and partitions split. Each point that is kept has all the money, and all that was acknowledged.
func TestContinuousBackup(t *testing.T) {
	useStore(t)
	bank := filepath.Join(t.TempDir(), "bank")
	if _, err := stdoutOf("go", "build", "-o", bank, "-overlay", slowSplits(t), modulePath+"/node/examples/bank"); err != nil {
		t.Fatal(err)
	}

	b := &savedBank{example: newExampleOf(t, bank)}
	b.to = "s3://backups/bank?region=us-east-1&endpoint=" + startStore(b.cluster, &b.down, &b.archived)
	public := strings.TrimSpace(b.offline("backup", "keygen", "key"))
	for _, m := range b.members {
		m.environment = []string{"RIVVEN_BACKUP_TO=" + b.to, "RIVVEN_BACKUP_EVERY=1s", "RIVVEN_BACKUP_KEEP=5s", "RIVVEN_BACKUP_ENCRYPT_TO=" + public}
		b.run(m)
	}
	b.wait(b.members[0], 3)
	for i := range savedAccounts {
		b.mustPost("account", fmt.Sprint("a-", i), "Open", "open", fmt.Sprintf(`{"cents": %d}`, savedOpening))
	}
	b.mustPost("account", "witness", "Open", "open", fmt.Sprintf(`{"cents": %d}`, witnessCents))
	b.command(b.members[0], "kinds", "split", "account") // so that messages cross partitions
	b.wait(b.members[0], 3)
	b.awaitPoint(b.members[0])
	b.outage()
	b.archiveSnapshot()
	b.hidesSecrets()
	b.savesFile(public)
	b.underKills(b.transferAndOpen)
	b.splitForLong(10)
	b.awaitPoint(b.members[0])
	for _, m := range b.members {
		m.kill()
	}

	b.restoreAll()
	witness := b.offline("backup", "extract", b.to, "--identity", "key", "--kind", "account", "--key", "witness")
	writeFile(t, filepath.Join(b.dir, "witness.jsonl"), []byte(witness))
	b.refusals()

	for _, m := range b.members {
		b.run(m)
	}
	b.wait(b.members[0], 3)
	b.mustPost("account", "witness", "Transfer", "mistake", fmt.Sprintf(`{"to": "a-0", "cents": %d}`, witnessCents))
	b.hasTotal(b.ports[0], 0, witnessCents)
	b.command(b.members[0], "kinds", "import", "account", "witness.jsonl", "--existing", "overwrite")
	b.hasTotal(b.ports[0], 0, 2*witnessCents)
	b.repair()
	b.noPanics()
}

// tryOffline runs a command that asks no node. Its error has what the command has printed about it.
func (b *savedBank) tryOffline(environment []string, args ...string) (string, error) {
	var out, messages bytes.Buffer
	cmd := exec.CommandContext(b.t.Context(), b.programs.node, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = b.dir, append(os.Environ(), environment...), &out, &messages
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w: %s%s", strings.Join(args, " "), err, &out, &messages)
	}
	return out.String(), nil
}

func (b *savedBank) offline(args ...string) string {
	b.t.Helper()
	out, err := b.tryOffline(nil, args...)
	if err != nil {
		b.t.Fatal(err)
	}
	return out
}

func (b *savedBank) transfer(random *rand.Rand) error {
	body := fmt.Sprintf(`{"to": "a-%d", "cents": %d}`, random.IntN(savedAccounts+2), 1+random.IntN(10_000))
	return b.post("account", fmt.Sprint("a-", random.IntN(savedAccounts)), "Transfer", fmt.Sprint(random.Uint64()), body, &struct{}{})
}

func (b *savedBank) transferAndOpen(number int64, random *rand.Rand) error {
	if err := b.transfer(random); err != nil {
		return err
	}
	err := b.post("account", fmt.Sprint("b-", number), "Open", "open", "{}", &struct{}{})
	b.mu.Lock()
	defer b.mu.Unlock()
	b.opened = append(b.opened, time.Now())
	return err
}

// awaitPoint waits for a point that has all that was acknowledged until now.
func (b *savedBank) awaitPoint(m *member) {
	b.t.Helper()
	now, api := time.Now(), m.client()
	b.until("there is a new point", patience, func(ctx context.Context) error {
		s, err := api.Status(ctx)
		if err == nil && (s.Backup == nil || !s.Backup.Time.After(now) || s.Backup.Error != "") {
			return fmt.Errorf("the status of the backups is %+v", s.Backup)
		}
		return err
	})
}

// outage checks that the cluster serves without its store, says so, and goes on by itself.
func (b *savedBank) outage() {
	b.down.Store(true)
	b.until("the status shows the outage", patience, func(ctx context.Context) error {
		out, _ := b.try(b.members[1], "status")
		if !bytes.Contains(out, []byte("503")) || b.members[1].metric(ctx, "rivven_backup_failing") != 1 {
			return fmt.Errorf("it is\n%s", out)
		}
		return nil
	})
	b.mustPost("account", "a-0", "Transfer", "outage", `{"to": "a-1", "cents": 1}`)
	b.down.Store(false)
	b.awaitPoint(b.members[0])
}

// archiveSnapshot checks that the cluster reports a snapshot that a lifecycle rule has taken away, and replaces it.
func (b *savedBank) archiveSnapshot() {
	store, err := s3.Open(b.to)
	if err != nil {
		b.t.Fatal(err)
	}
	b.until("a snapshot is archived", patience, func(ctx context.Context) error {
		all, err := points.List(ctx, store)
		if err != nil {
			return err
		}
		r, err := points.Open(ctx, store, all[len(all)-1])
		if err == nil {
			b.archived.Store(&r.Chains[1].Snapshot.Extents[0].Object)
		}
		return err
	})
	b.until("the status shows the loss", patience, func(context.Context) error {
		if out, _ := b.try(b.members[1], "status"); !bytes.Contains(out, []byte("archive class")) {
			return fmt.Errorf("it is\n%s", out)
		}
		return nil
	})
	b.awaitPoint(b.members[0]) // its attempt may have begun before the loss was found
	b.awaitPoint(b.members[0])
	b.offline("backup", "verify", b.to, "--identity", "key")
	b.command(b.members[1], "backup", "accept")
	b.command(b.members[2], "backup", "renew")
	b.archived.Store(nil)
}

func (b *savedBank) hidesSecrets() {
	m := b.members[0]
	shown, err := b.tryOffline(m.environment, "config", "check", m.config, "--backup")
	if err != nil {
		b.t.Fatal(err)
	}
	b.command(m, "debug", "bundle", "bundle.tar.gz")
	packed, err := os.ReadFile(filepath.Join(b.dir, "bundle.tar.gz"))
	if err != nil {
		b.t.Fatal(err)
	}
	in, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		b.t.Fatal(err)
	}
	for files := tar.NewReader(in); err == nil; _, err = files.Next() {
		text, _ := io.ReadAll(files)
		shown += string(text)
	}
	for _, m := range b.members {
		shown += m.log.String()
	}
	if strings.Contains(shown, storeSecret) || strings.Contains(shown, storeKey) {
		b.t.Fatal("a log, the configuration or the bundle has the credentials")
	}
}

func (b *savedBank) savesFile(public string) {
	b.until("a file is saved", patience, func(context.Context) error { // it fails while replicas move
		if out, err := b.try(b.members[0], "backup", "save", "packed", "--compress", "--encrypt-to", public); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	b.refuses("--identity", nil, "backup", "inspect", "packed")
	b.restores(0, "packed")
}

// hasTotal waits until at least so many further accounts exist, and no money is on its way.
func (b *savedBank) hasTotal(port, further int, extra int64) {
	b.t.Helper()
	b.until("the bank has all its money", patience, func(ctx context.Context) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/total", port), http.NoBody)
		if err != nil {
			return err
		}
		res, err := b.http.Do(request)
		if err != nil {
			return err
		}
		defer func() { _ = res.Body.Close() }()
		text, _ := io.ReadAll(res.Body)
		count, rest, _ := strings.Cut(string(text), " ")
		want := fmt.Sprintf("accounts have %d cents, and 0 are pending\n", savedAccounts*savedOpening+extra)
		if n, _ := strconv.Atoi(count); n < savedAccounts+1+further || rest != want {
			return fmt.Errorf("%q, want at least %d %q", text, savedAccounts+1+further, want)
		}
		return nil
	})
}

// newNode returns the only node of another cluster.
func (b *savedBank) newNode() *member {
	m := newCluster(b.t, 1).members[0]
	writeFile(b.t, m.config, []byte(m.yaml()))
	return m
}

func (b *savedBank) restores(further int, from ...string) {
	b.t.Helper()
	m, port := b.newNode(), freeport.Ports(b.t, 1)[0]
	b.offline(slices.Concat([]string{"backup", "restore", "--config", m.config, "--identity", "key"}, from)...)
	m.runProgram(b.programs.node, nil, "run", "--config", m.config, "--listen", fmt.Sprint("127.0.0.1:", port))
	b.hasTotal(port, further, witnessCents)
	m.kill()
}

func (b *savedBank) restoreAll() {
	var listed struct {
		Points []struct {
			Point uint64
			Time  time.Time
		}
	}
	if err := json.Unmarshal([]byte(b.offline("backup", "list", b.to, "-o", "json")), &listed); err != nil || len(listed.Points) < 2 {
		b.t.Fatalf("the points are %v: %v", listed.Points, err)
	}
	b.t.Logf("the points are %v", listed.Points)
	for _, p := range listed.Points {
		b.offline("backup", "verify", b.to, "--identity", "key", "--point", fmt.Sprint(p.Point))
		before, _ := slices.BinarySearchFunc(b.opened, p.Time, time.Time.Compare)
		b.restores(before, b.to, "--at", p.Time.Format(time.RFC3339Nano))
	}
}

func (b *savedBank) refuses(text string, environment []string, args ...string) {
	b.t.Helper()
	if _, err := b.tryOffline(environment, args...); err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), storeSecret) {
		b.t.Errorf("%v: the error is %v, want one with %q and without the secret", args, err, text)
	}
}

// refusals checks that a restore that fails says why, and leaves the data directory as it was.
func (b *savedBank) refusals() {
	m := b.newNode()
	files := func() (names []string) {
		_ = filepath.WalkDir(m.dataDir(), func(path string, _ fs.DirEntry, err error) error {
			names = append(names, path)
			return err
		})
		return names
	}
	before := files()
	refuses := func(text string, environment []string, args ...string) {
		b.t.Helper()
		b.refuses(text, environment, slices.Concat([]string{"backup", "restore", "--config", m.config}, args)...)
		if after := files(); !slices.Equal(before, after) {
			b.t.Fatalf("%v: the data directory has %v, and had %v", args, after, before)
		}
	}
	b.offline("backup", "keygen", "other")
	refuses("refuses the credentials", []string{"AWS_SECRET_ACCESS_KEY=wrong"}, b.to)
	refuses("no credentials", []string{"AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY="}, b.to)
	refuses("does not exist", nil, strings.Replace(b.to, "backups", "absent", 1))
	refuses("--identity", nil, b.to)
	refuses("wrong key", nil, b.to, "--identity", "other")
	refuses("before the oldest point", nil, b.to, "--identity", "key", "--at", "2020-01-01T00:00:00Z")

	damaged, lacking := b.t.TempDir(), b.t.TempDir()
	b.eachObject(func(name string, data []byte) {
		if bytes.Contains(data, []byte("witness")) {
			b.t.Errorf("%s has a key in plain text", name)
		}
		if strings.Contains(name, "/points/") {
			writeFile(b.t, filepath.Join(lacking, name), data)
		} else {
			clear(data)
		}
		writeFile(b.t, filepath.Join(damaged, name), data)
	})
	refuses("is damaged", nil, damaged, "--identity", "key")
	refuses("is missing", nil, lacking, "--identity", "key")
	b.refuses("is damaged", nil, "backup", "verify", damaged, "--identity", "key")
}

func (b *savedBank) eachObject(visit func(name string, data []byte)) {
	store, err := s3.Open(b.to)
	var walk func(folder string)
	walk = func(folder string) {
		var objects []bucket.Object
		objects, err = store.List(b.t.Context(), folder, "")
		for _, o := range objects {
			var data []byte
			if err != nil {
				return
			}
			if strings.HasSuffix(o.Name, "/") {
				walk(folder + o.Name)
			} else if data, err = store.Get(b.t.Context(), folder+o.Name, 0, o.Size); err == nil {
				visit(folder+o.Name, data)
			}
		}
	}
	if err == nil {
		walk("")
	}
	if err != nil {
		b.t.Fatal(err)
	}
}

// repair loses the only replicas of some partitions, and takes them from the store.
func (b *savedBank) repair() {
	b.command(b.members[0], "kinds", "update", "account", "--replicas", "1")
	var lost uint64
	api := b.members[0].client()
	b.until("a partition has one replica", patience, func(ctx context.Context) error {
		kind, err := api.Kind(ctx, "account")
		if err == nil && (kind.Moving > 0 || len(kind.PartitionList[0].Voters) != 1) {
			err = fmt.Errorf("the kind is %+v", kind)
		}
		if err == nil {
			lost = kind.PartitionList[0].Voters[0]
		}
		return err
	})
	first := b.members[lost%3]
	b.wait(first, 3)
	b.awaitPoint(first)
	b.members[lost-1].kill()
	b.until("the repair succeeds", patience, func(context.Context) error {
		if out, err := b.try(first, "repair", "apply", "--lost", fmt.Sprint(lost), "--confirm-stopped", "--backup", b.to, "--identity", "key"); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	b.hasTotal(b.ports[first.id-1], len(b.opened), 2*witnessCents)
	b.awaitPoint(first)
}
