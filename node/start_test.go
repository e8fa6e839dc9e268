package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/ring"
)

func manyKinds(count, nameLength int) []ringactor.Kind {
	kinds := make([]ringactor.Kind, count)
	for i := range kinds {
		kinds[i] = sumKind(fmt.Sprintf("%0*d", nameLength, i), ringactor.Partitions(1))
	}
	return kinds
}

// What a node can't run is refused before it forms a cluster, and not once it belongs to one.
func TestPropsRefuseWhatCannotRun(t *testing.T) {
	one := func(name string, option ringactor.KindOption) []ringactor.Kind {
		return []ringactor.Kind{sumKind(name, option)}
	}
	for name, c := range map[string]struct {
		kinds []ringactor.Kind
		tag   int // bytes of a tag's value
		fault string
	}{
		"longest name":        {kinds: manyKinds(1, 64)},
		"name too long":       {kinds: manyKinds(1, 65), fault: "kind 0"},
		"name with a dot":     {kinds: one("a.b", ringactor.Partitions(1)), fault: "kind 0"},
		"no partitions":       {kinds: one("a", ringactor.Partitions(0)), fault: "kind 0"},
		"most partitions":     {kinds: one("a", ringactor.Partitions(1024))},
		"too many partitions": {kinds: one("a", ringactor.Partitions(1025)), fault: "kind 0"},
		"no replicas":         {kinds: one("a", ringactor.Replicas(0)), fault: "kind 0"},
		"most replicas":       {kinds: one("a", ringactor.Replicas(16))},
		"too many replicas":   {kinds: one("a", ringactor.Replicas(17)), fault: "kind 0"},
		"shortest retention":  {kinds: one("a", ringactor.RequestIDRetention(time.Second))},
		"retention too short": {kinds: one("a", ringactor.RequestIDRetention(time.Second-1)), fault: "1s"},
		"a kind twice":        {kinds: append(manyKinds(1, 1), manyKinds(1, 1)...), fault: "twice"},
		"most kinds":          {kinds: append(manyKinds(1000, 64), sumKind("rivven-hidden"))},
		"too many kinds":      {kinds: manyKinds(1001, 4), fault: "1001 kinds: want at most 1000"},
		"large tag":           {tag: 1900},
		"no room beside tags": {tag: 2047, fault: "at most 2048"},
	} {
		cfg := node.Config{ID: 1, Bind: "127.0.0.1:0"}
		if c.tag > 0 {
			cfg.Tags = map[string]string{"x": strings.Repeat("x", c.tag)}
		}
		_, err := node.Props(cfg, node.WithKinds(c.kinds...))
		if (err == nil) != (c.fault == "") || !strings.Contains(fmt.Sprint(err), c.fault) {
			t.Errorf("%s: got %v, want %q", name, err, c.fault)
		}
	}
}

func TestStartRaftRefusesAWrongNameBeforeItStoresIt(t *testing.T) {
	t.Parallel()
	cfg := newFleet(t, 1).config(0)
	_, err := node.StartRaft(t.Context(), node.RaftConfig{
		Node: cfg, Group: "a/b", Machine: func() consensus.Machine { return &counter{} },
	})
	if files, _ := os.ReadDir(cfg.DataDir); err == nil || len(files) != 1 {
		t.Errorf("got %v and %v, want an error and only the certificates", err, files)
	}
}

// A root actor that keeps failing is stopped by its supervisor, and frees its files and ports for new Props.
func TestNewPropsFollowANodeThatHasFailed(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	system := live.NewSystem(actors.WithLogger(zap.NewNop()))
	started := make(chan *node.Node, 100)
	kind := sumKind("sum", ringactor.Partitions(1))
	propsWith := func(then func()) *actor.Props {
		props, err := node.Props(f.config(0), node.WithLimits(node.Limits{FormAloneAfter: time.Millisecond}),
			node.WithKinds(kind), node.WithStarted(func(n *node.Node) {
				started <- n
				then()
			}))
		if err != nil {
			t.Fatal(err)
		}
		return props
	}
	// run spawns props, and returns a channel that is closed when their actor has ended.
	run := func(props *actor.Props) <-chan struct{} {
		ended := make(chan struct{})
		system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch ctx.Message().(type) {
			case *actor.Started:
				ctx.Spawn(props)
			case *actor.Terminated:
				close(ended)
			}
		}, actor.WithSupervisor(actor.NewOneForOneStrategy(2, time.Hour, actor.DefaultDecider))))
		return ended
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	failing := propsWith(func() { panic("in the app") })
	for _, what := range []string{"after a panic", "when it is spawned again"} {
		select {
		case <-run(failing):
		case <-ctx.Done():
			t.Fatalf("the actor doesn't end %s", what)
		}
	}
	for len(started) > 0 {
		if err := (<-started).Err(); err == nil {
			t.Error("a node that failed has no error")
		}
	}

	select {
	case <-run(propsWith(func() {})):
		t.Fatal("the next node does not start")
	case n := <-started:
		wantSum(t, n, kind, "a", 1, 1)
		if err := n.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	}
}

func TestNodeBeforeAndAfterItIsReady(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f := newFleet(t, 3)
	start := func(i int) *node.Node {
		cfg := f.config(i)
		cfg.Peers = cfg.Peers[:2]
		n, err := f.tryStart(cfg)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	first := start(0)
	_, err := first.KeyOwner("a")
	if !errors.Is(err, ring.ErrEmptyRing) || first.HashRing().Points() > 0 || len(first.Peers()) > 0 || first.ClusterID() != "" {
		t.Errorf("a node that waits has %v, the voters %v and cluster %q", err, first.Peers(), first.ClusterID())
	}
	for i, wantPeers := range []int{2, 0} { // the third node joins later
		n := start(i + 1)
		f.ready(n)
		if _, err := n.KeyOwner("a"); err != nil {
			t.Errorf("node %d is ready: %v", i+2, err)
		}
		if len(n.Peers()) != wantPeers {
			t.Errorf("node %d has the first voters %v, want %d", i+2, n.Peers(), wantPeers)
		}
	}
}

func TestOptionsReplaceCertificatesAndMetrics(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	cfg := f.config(0)
	files := cfg.DataDir + "/tls/"
	cfg.DataDir, cfg.Admin.HealthBind = t.TempDir(), "127.0.0.1:0"
	n, err := f.tryStart(cfg, node.WithInstruments(actors.NoMetrics),
		node.WithCertificates(certs.FromFiles(files+"ca.pem", files+"node.pem", files+"node.key")))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	if _, _, err := n.Reload(cfg); err != nil {
		t.Errorf("Reload needs the files that were replaced: %v", err)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.HealthAddress()+"/metrics", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if body, err := io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK || len(body) > 0 {
		t.Errorf("got %s, %v: %.200s", res.Status, err, body)
	}
}

func TestNodeWithActorsOnlyServesNoKind(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	n := f.start(0, node.WithActorsOnly())
	f.ready(n)
	_, err := ringactor.Request[*wrapperspb.Int64Value](t.Context(), n, sumKind("sum"), "a", wrapperspb.Int64(1))
	if !errors.Is(err, ringactor.ErrUnavailable) || len(n.Store().Reader.Groups()) > 0 {
		t.Errorf("got %v, and the groups %v", err, n.Store().Reader.Groups())
	}
}

func TestStartEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	hanging := node.WithStorage(func(node.Config, actors.Env) (node.Storage, error) {
		cancel()
		<-t.Context().Done()
		return node.Storage{}, errors.New("the disk hangs")
	})
	system := live.NewSystem(actors.WithLogger(zap.NewNop())).ActorSystem
	if _, err := node.Start(ctx, system, node.Config{ID: 1, Bind: "127.0.0.1:0"}, hanging); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}
