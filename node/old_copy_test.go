package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/raftnode"
)

// The simulations of package raftnode replace the code that opens the data directory, so this test uses real files.
func TestRaftnodeRefusesAnOldDataDirectory(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f, ctx, dirs := newFleet(t, 2), t.Context(), t.TempDir()
	start := func(i int, dir string) (*raftnode.Node, error) {
		cfg := f.config(i)
		return raftnode.Start(ctx, quietSystem(), raftnode.Config{
			Address: cfg.Bind, Peers: cfg.Peers, TLS: f.tlsOf(i), DataDir: filepath.Join(dirs, dir), Group: "sum", Machine: newCounter,
		})
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	witness, err := start(0, "witness")
	stopAtEnd(t, witness, err)
	addOne := func() {
		n, err := start(1, "present")
		stopAtEnd(t, n, err)
		until(t, "the node has written", time.Minute, func() error {
			_, err := n.Propose(ctx, wrapperspb.Int64(1))
			return err
		})
		must(n.Shutdown(ctx))
	}
	addOne()
	must(os.CopyFS(filepath.Join(dirs, "old"), os.DirFS(filepath.Join(dirs, "present"))))
	addOne()

	must(witness.Shutdown(ctx)) // it must remember in its files
	witness, err = start(0, "witness")
	stopAtEnd(t, witness, err)
	n, err := start(1, "old")
	if err == nil {
		await.Next(t, n.Done())
		err = n.Err()
	}
	if !strings.Contains(fmt.Sprint(err), "old copy") {
		t.Fatalf("got %v, want a refusal by the peer", err)
	}
	if _, err := start(1, "old"); !strings.Contains(fmt.Sprint(err), "old copy") {
		t.Errorf("at the next start: got %v, want a refusal before it listens", err)
	}
}
