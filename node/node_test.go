package node_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func writeCertificate(t testing.TB, dir string, ca *certs.CA, certificate *tls.Certificate) {
	t.Helper()
	cert, key, err := certs.EncodeNode(certificate)
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "ca.pem"), ca.CertificatePEM())
	writeFile(t, filepath.Join(dir, "node.pem"), cert)
	writeFile(t, filepath.Join(dir, "node.key"), key)
}

func put(n *node.Node, key, value string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_, err := consensus.Reply[*metadata.ConfigChanged](live.Ask(ctx, n.System(), n.Group(), consensus.NewPropose(&metadata.SetConfig{Key: key, Value: []byte(value)})))
	return err
}

func get(n *node.Node, key string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	entry, err := consensus.Reply[*metadata.ConfigEntry](live.Ask(ctx, n.System(), n.Group(), consensus.NewQuery(&metadata.GetConfig{Key: key})))
	return string(entry.GetValue()), err
}

func seesAlive(n *node.Node, want int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	res, err := live.Ask(ctx, n.System(), n.Swim(), &membership.GetMembers{})
	if err != nil {
		return err
	}
	alive := 0
	for _, m := range res.(*membership.Members).GetMembers() {
		if m.GetState() == membership.StateAlive {
			alive++
		}
	}
	if alive != want {
		return fmt.Errorf("%d alive, want %d", alive, want)
	}
	return nil
}

// agreeOnKeys returns an error if the hash rings of the nodes differ or don't have the wanted number of owners.
func agreeOnKeys(want int, nodes ...*node.Node) error {
	owners := map[uint64]bool{}
	for i := range 200 {
		key := fmt.Sprint("user-", i)
		first, err := nodes[0].KeyOwner(key)
		if err != nil {
			return err
		}
		owners[first.GetNodeId()] = true
		for _, n := range nodes[1:] {
			if m, err := n.KeyOwner(key); err != nil || m.GetAddress() != first.GetAddress() {
				return fmt.Errorf("%s belongs to %v, elsewhere to %v, %w", key, first, m, err)
			}
		}
	}
	if points := nodes[0].HashRing().Points(); len(owners) != want || points != want*nodes[0].Config().Partitioning.VirtualNodes {
		return fmt.Errorf("%d owners and %d points, want %d nodes", len(owners), points, want)
	}
	return nil
}

func TestThreeNodesFormAndAgreeAndRestart(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	for i := range 3 {
		f.start(i)
	}
	f.ready(f.nodes...)
	until(t, "a write", 10*time.Second, func() error { return put(f.nodes[0], "a", "1") })
	for i, n := range f.nodes {
		if v, err := get(n, "a"); err != nil || v != "1" {
			t.Fatalf("node %d reads %q, %v", i+1, v, err)
		}
		until(t, "three alive", 10*time.Second, func() error { return seesAlive(n, 3) })
	}
	until(t, "the same owner of each key everywhere", 10*time.Second, func() error { return agreeOnKeys(3, f.nodes...) })
	if a, b := f.nodes[0].ClusterID(), f.nodes[2].ClusterID(); a == "" || a != b {
		t.Fatalf("clusters %q and %q", a, b)
	}

	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := f.nodes[1].Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	until(t, "a write without node 2", 10*time.Second, func() error { return put(f.nodes[0], "b", "2") })
	until(t, "no key on the node that left", 10*time.Second, func() error { return agreeOnKeys(2, f.nodes[0], f.nodes[2]) })
	n := f.start(1)
	f.ready(n)
	until(t, "a read from the restarted node", 10*time.Second, func() error {
		v, err := get(n, "b")
		if err == nil && v != "2" {
			err = fmt.Errorf("%q", v)
		}
		return err
	})
	until(t, "three alive again", 10*time.Second, func() error { return seesAlive(n, 3) })
}

func TestDataDirectoryOfAnotherNodeIsRefused(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	n := f.start(0)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	f.ready(n)
	if err := n.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	cfg := f.config(0)
	cfg.ID = 7
	_, err := f.tryStart(cfg)
	if err == nil {
		t.Fatal("node 7 started on node 1's directory")
	}
	t.Log(err)
}

func TestSecondProcessOnOneDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	f.start(0)
	cfg := f.config(0)
	cfg.Bind = "127.0.0.1:0"
	_, err := f.tryStart(cfg)
	if err == nil {
		t.Fatal("two nodes on one directory")
	}
	t.Log(err)
}

func TestErrIsNilWhileRunningAndAfterShutdown(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	n := f.start(0)
	if n.Err() != nil {
		t.Fatal(n.Err())
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := errors.Join(n.Shutdown(ctx), n.Err()); err != nil {
		t.Fatal(err)
	}
	await.Value(t, n.Done())
}

// The error of WaitReady names the peers that don't answer, with the reason.
func TestWaitReadyNamesThePeersThatAreMissing(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	n := f.start(0)
	f.start(1)
	missing := fmt.Sprintf("127.0.0.1:%d: ", f.ports[2])
	until(t, "the error names node 3 alone", 20*time.Second, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		err := n.WaitReady(ctx)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("ready without node 3: %v", err)
		}
		_, why, named := strings.Cut(err.Error(), missing)
		if !named || !strings.HasPrefix(why, "no answer within") && !strings.Contains(why, "the peer does not run") || strings.Contains(err.Error(), f.nodes[1].Address()) {
			return err
		}
		t.Log(err)
		return nil
	})
}
