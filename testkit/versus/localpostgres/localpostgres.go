// Package localpostgres runs PostgreSQL on loopback with the promise that three of our nodes give:
// a commit is answered once two of three servers have it on disk.
package localpostgres

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/hupe1980/rivven-cluster/testkit/versus/distance"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	user         = "versus"
	standbys     = 2
	startTimeout = 2 * time.Minute
)

// settings are those of all three servers.
var settings = []string{
	"synchronous_standby_names=ANY 1 (standby1, standby2)",
	"synchronous_commit=on",
	"fsync=on",
	"shared_buffers=64MB", // as large as a node's cache
	// No checkpoint falls into a run, so no page is written to the log in full a second time.
	"max_wal_size=16GB",
	"checkpoint_timeout=1h",
	"wal_buffers=16MB",
	"random_page_cost=1.1", // the usual value for data on an SSD or in memory
	"jit=off",
}

// Settings describes how the servers are set up.
func Settings() string {
	return "a primary and two streaming standbys, without TLS; " + strings.Join(settings, ", ")
}

// Find returns an error if a program is missing.
func Find() error {
	for _, program := range []string{"postgres", "initdb", "pg_basebackup"} {
		if runner.FindProgram(program) == "" {
			return fmt.Errorf("%s is not installed; Debian has it in the package postgresql", program)
		}
	}
	return nil
}

// Version returns the name and the version of the server.
func Version() string { return runner.VersionOf("postgres") }

// Cluster is a primary with its standbys.
type Cluster struct {
	URL string // of the primary
	// NearURL reaches the primary without the delay of a distance.
	NearURL string

	dir     string
	servers []*exec.Cmd // the primary first
}

// Start starts the servers in a new temporary directory, and waits until both standbys stream.
// They run until ctx ends or Stop is called.
func Start(ctx context.Context) (*Cluster, error) {
	dir, err := os.MkdirTemp("", "versus-postgres-*")
	if err != nil {
		return nil, err
	}
	c := &Cluster{dir: dir}
	if err := c.start(ctx); err != nil {
		log, _ := os.ReadFile(c.logFile()) // there may be none yet
		c.Stop()
		return nil, fmt.Errorf("starting PostgreSQL: %w\n%s", err, log)
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context) error {
	addresses, err := runner.FreeAddresses("tcp", 1+standbys)
	if err != nil {
		return err
	}
	const url = "postgres://%s@%s/postgres?sslmode=disable"
	c.URL, c.NearURL = fmt.Sprintf(url, user, addresses[0]), fmt.Sprintf(url, user, distance.Near(addresses[0]))
	if err := c.run(ctx, "initdb", "-D", "primary", "-U", user, "-A", "trust", "-E", "UTF8", "--locale", "C", "--no-sync"); err != nil {
		return err
	}
	if err := c.serve(ctx, "primary", addresses[0]); err != nil {
		return err
	}
	if err := c.awaitStandbys(ctx, 0); err != nil {
		return err
	}
	for i := 1; i <= standbys; i++ {
		name := fmt.Sprint("standby", i)
		err := c.run(ctx, "pg_basebackup", "-D", name, "-d", c.URL+"&application_name="+name,
			"--write-recovery-conf", "--create-slot", "--slot", name, "--checkpoint", "fast", "--no-sync")
		if err != nil {
			return err
		}
		if err := c.serve(ctx, name, addresses[i]); err != nil {
			return err
		}
	}
	return c.awaitStandbys(ctx, standbys)
}

// run runs a program to its end.
func (c *Cluster) run(ctx context.Context, line ...string) error {
	command, err := runner.Command(ctx, c.dir, line)
	if err != nil {
		return err
	}
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", line[0], err, out)
	}
	return nil
}

// serve starts the server of a data directory.
func (c *Cluster) serve(ctx context.Context, name, address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return err
	}
	line := []string{"postgres", "-D", name, "-h", host + "," + distance.NearHost, "-p", port, "-c", "unix_socket_directories=", "-c", "cluster_name=" + name}
	for _, setting := range settings {
		line = append(line, "-c", setting)
	}
	server, err := runner.Command(ctx, c.dir, line)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(c.logFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	server.Stderr = log
	if err = server.Start(); err == nil {
		c.servers = append(c.servers, server)
	}
	return errors.Join(err, log.Close())
}

func (c *Cluster) logFile() string { return filepath.Join(c.dir, "servers.log") }

// awaitStandbys waits until the primary answers, and so many standbys count for its commits.
func (c *Cluster) awaitStandbys(ctx context.Context, want int) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return runner.Until(ctx, func() error {
		conn, err := pgx.Connect(ctx, c.URL)
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close(ctx) }()
		var streaming int
		err = conn.QueryRow(ctx, "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'").Scan(&streaming)
		if err == nil && streaming != want {
			err = fmt.Errorf("%d standbys are streaming, want %d", streaming, want)
		}
		return err
	})
}

// Processes returns the ids of the servers. Their children do the work.
func (c *Cluster) Processes() (ids []int) {
	for _, server := range c.servers {
		ids = append(ids, server.Process.Pid)
	}
	return ids
}

// Stop ends the servers and removes their data.
func (c *Cluster) Stop() {
	for _, server := range c.servers {
		_ = server.Process.Signal(syscall.SIGQUIT) // without a last checkpoint; it may have ended
	}
	for _, server := range c.servers {
		_ = server.Wait()
	}
	_ = os.RemoveAll(c.dir)
}
