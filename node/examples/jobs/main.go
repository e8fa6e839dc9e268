// Command jobs is a job scheduler. Each node is a worker that registers with a lease, and one node
// is elected to assign the jobs. See docs/examples.md.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/cli"
	"github.com/hupe1980/rivven-cluster/node/coord"
)

func main() {
	cli.MainWith(cli.App{Serve: func(ctx context.Context, n *cli.Node) error {
		m := member{cluster: n.Coordination(), name: fmt.Sprint("node", n.Config().ID), log: n.Log, run: shout}
		var roles sync.WaitGroup
		roles.Go(func() { m.keep(ctx, m.schedule) })
		roles.Go(func() { m.keep(ctx, m.work) })
		roles.Wait()
		return nil
	}})
}

// shout is the work of this example. Work that writes elsewhere would pass a token along.
func shout(ctx context.Context, input string) (string, error) {
	return strings.ToUpper(input), live.Sleep(ctx, nil, time.Second)
}

const (
	ttl        = 10 * time.Second
	retryDelay = time.Second
)

// member is one node's part of the scheduler.
type member struct {
	cluster *coord.Client
	name    string
	log     *slog.Logger
	run     func(ctx context.Context, input string) (string, error)
}

// keep runs a role with a lease until ctx ends. After any error it gives the lease up, and with it
// all that the role had, and begins again. So no role has to find out whether a write took effect.
func (m member) keep(ctx context.Context, role func(context.Context, *coord.Lease) error) {
	for {
		err := m.withLease(ctx, role)
		if live.Sleep(ctx, nil, retryDelay) != nil {
			return
		}
		m.log.Warn("beginning again with a new lease", "error", err)
	}
}

func (m member) withLease(ctx context.Context, role func(context.Context, *coord.Lease) error) error {
	lease, err := m.cluster.Lease(ctx, ttl, m.name)
	if err != nil {
		return err
	}
	// The request gives up by itself, and then the lease expires.
	defer func() { _ = lease.Close(context.WithoutCancel(ctx)) }()
	// The role stops with the node, and when its lease may have ended.
	held, stop := context.WithCancel(lease.Context())
	defer stop()
	defer context.AfterFunc(ctx, stop)()
	return role(held, lease)
}
