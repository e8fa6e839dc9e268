package deployed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node"
	admin "github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// Load is the case that fills a system.
const Load = "load"

// Age is the case that makes random updates until there have been [Round.Updates] since the load. It measures nothing.
const Age = "age"

const (
	// ready is the line that a process prints once it has started.
	ready        = "ready"
	servers      = 3
	startTimeout = time.Minute
)

// Job is what a process is told when it starts.
type Job struct {
	System   string
	Data     Data
	IsServer bool
	Node     node.Config // of rivven
	Admin    []string    // the addresses of the servers' admin APIs
	Database string      // the URL of PostgreSQL
	Servers  []int       // their processes
}

// Processes returns those whose processor time counts.
func (j Job) Processes() []int { return append(slices.Clone(j.Servers), os.Getpid()) }

// Round is a line to the client, which answers with a runner.Sample.
type Round struct {
	Case  string
	For   time.Duration
	Quick bool
}

// Updates returns how many updates age a number of keys.
func (r Round) Updates(keys int) int {
	if r.Quick {
		return keys / 10
	}
	return keys
}

// Serve is all that a server does. It runs a kind until the suite ends it.
func (j Job) Serve(ctx context.Context, kind ringactor.Kind) error {
	if j.Data.Partitions > 0 {
		kind = kind.With(ringactor.Partitions(j.Data.Partitions))
	}
	if _, err := j.startNode(ctx, kind); err != nil {
		return err
	}
	fmt.Println(ready)
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

func (j Job) startNode(ctx context.Context, kinds ...ringactor.Kind) (*node.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	n, err := node.Start(ctx, localnodes.NewSystem(), j.Node, node.WithLogger(zap.NewNop()), node.WithKinds(kinds...))
	if err != nil {
		return nil, err
	}
	return n, n.WaitReady(ctx)
}

// Join starts the client's node, which has no replica, and waits until a kind has its replicas and leaders.
func (j Job) Join(ctx context.Context, kind string) (*node.Node, admin.Durable, error) {
	n, err := j.startNode(ctx)
	if err != nil {
		return nil, admin.Durable{}, err
	}
	api, err := admin.New(admin.Config{Addresses: j.Admin})
	if err != nil {
		return nil, admin.Durable{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return n, api.Durable(kind), runner.Until(ctx, func() error {
		if _, err := localnodes.SettledKind(ctx, n, kind); err != nil {
			return err
		}
		_, err := api.Durable(kind).Keys(ctx, admin.ListOptions{})
		return err
	})
}

// Connect returns a connection to PostgreSQL for each caller. pgx prepares each statement once.
func (j Job) Connect(ctx context.Context, callers int) ([]*pgx.Conn, error) {
	all := make([]*pgx.Conn, callers)
	return all, runner.Together(callers, func(i int) (err error) {
		all[i], err = pgx.Connect(ctx, j.Database)
		return err
	})
}

// Answer is what a client does once it has started. It measures the rounds that the suite asks for.
func Answer(ctx context.Context, measure func(context.Context, Round) (runner.Sample, error)) error {
	fmt.Println(ready)
	rounds, samples := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var r Round
		if err := rounds.Decode(&r); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		sample, err := measure(ctx, r)
		if err != nil {
			return fmt.Errorf("%s: %w", r.Case, err)
		}
		if err := samples.Encode(sample); err != nil {
			return err
		}
	}
}

// startNodes starts the servers, and tells the client's job how to reach them.
func startNodes(ctx context.Context, r runner.Round, client *Job) (ids []int, _ func(), err error) {
	dir, err := os.MkdirTemp("", "versus-deployed-*")
	if err != nil {
		return nil, nil, err
	}
	var processes []*runner.Process
	stop := func() {
		for _, p := range processes {
			_ = p.Close() // a round has reported its failure
		}
		_ = os.RemoveAll(dir)
	}
	defer func() {
		if err != nil {
			stop()
		}
	}()
	configs, err := localnodes.Configs(dir, servers+1)
	if err != nil {
		return nil, nil, err
	}
	if client.Admin, err = runner.FreeAddresses("tcp", servers); err != nil {
		return nil, nil, err
	}
	client.Node = configs[servers]
	client.Node.Peers = client.Node.Peers[:servers]
	for i, config := range configs[:servers] {
		config.Peers, config.Admin.Bind = client.Node.Peers, client.Admin[i]
		p, err := runner.Start(ctx, r, runner.Job(Job{System: r.System, Data: client.Data, IsServer: true, Node: config}))
		if err != nil {
			return nil, nil, err
		}
		processes, ids = append(processes, p), append(ids, p.ID())
	}
	for i, p := range processes {
		if _, err := p.Line(); err != nil {
			return nil, nil, fmt.Errorf("server %d: %w", i+1, err)
		}
	}
	return ids, stop, nil
}
