package routesuite

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/redis/go-redis/v9"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// database is a program that the suite runs for grains.
type database struct {
	programs  []string // the server first
	pkg       string   // Debian's package
	arguments func(dir, port string) []string
	// initialize prepares the directory; nil if there is nothing to do.
	initialize func(dir string) []string
	open       func(ctx context.Context, address string) (store, error)
}

var databases = map[string]database{
	grainRedis: {programs: []string{"redis-server"}, pkg: "redis-server", open: openRedis,
		arguments: func(dir, port string) []string {
			return []string{"redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", dir, "--save", "", "--appendonly", "yes", "--appendfsync", "always"}
		}},
	grainPostgres: {programs: []string{"postgres", "initdb"}, pkg: "postgresql", open: openPostgres,
		initialize: func(dir string) []string {
			return []string{"initdb", "-D", dir, "-U", postgresUser, "-A", "trust", "-E", "UTF8", "--locale", "C"}
		},
		arguments: func(dir, port string) []string {
			return []string{"postgres", "-D", dir, "-p", port, "-c", "listen_addresses=127.0.0.1", "-c", "unix_socket_directories=",
				"-c", "fsync=on", "-c", "synchronous_commit=on", "-c", fmt.Sprintf("max_connections=%d", servers*postgresConnections+10)}
		}},
}

// find returns an error if a program is missing.
func (d database) find() error {
	for _, program := range d.programs {
		if runner.FindProgram(program) == "" {
			return fmt.Errorf("%s is not installed; Debian has it in the package %s", program, d.pkg)
		}
	}
	return nil
}

func (d database) version() string { return runner.VersionOf(d.programs[0]) }

// start runs the server in a new directory until stop is called.
func (d database) start(ctx context.Context) (address string, stop func(), err error) {
	dir, err := os.MkdirTemp("", "versus-database-*")
	if err != nil {
		return "", nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	var server *exec.Cmd
	stop = func() {
		cancel()
		if server != nil {
			_ = server.Wait()
		}
		_ = os.RemoveAll(dir)
	}
	defer func() {
		if err != nil {
			stop()
		}
	}()
	addresses, err := runner.FreeAddresses("tcp", 1)
	if err != nil {
		return "", nil, err
	}
	_, port, err := net.SplitHostPort(addresses[0])
	if err != nil {
		return "", nil, err
	}
	if d.initialize != nil {
		initialize, err := runner.Command(ctx, dir, d.initialize(dir))
		if err != nil {
			return "", nil, err
		}
		if out, err := initialize.CombinedOutput(); err != nil {
			return "", nil, fmt.Errorf("%w: %s", err, out)
		}
	}
	c, err := runner.Command(ctx, dir, d.arguments(dir, port))
	if err != nil {
		return "", nil, err
	}
	if err := c.Start(); err != nil {
		return "", nil, err
	}
	server = c
	return addresses[0], stop, d.await(ctx, addresses[0])
}

// await waits until the server answers.
func (d database) await(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return runner.Until(ctx, func() error {
		s, err := d.open(ctx, address)
		if err == nil {
			_, err = s.load(ctx, "")
			s.close()
		}
		return err
	})
}

type redisStore struct{ client *redis.Client }

func openRedis(_ context.Context, address string) (store, error) {
	return redisStore{redis.NewClient(&redis.Options{Addr: address})}, nil
}

func (s redisStore) load(ctx context.Context, key string) ([]byte, error) {
	state, err := s.client.Get(ctx, key).Bytes()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	return state, err
}

func (s redisStore) save(ctx context.Context, key string, state []byte) error {
	return s.client.Set(ctx, key, state, 0).Err()
}

func (s redisStore) close() { _ = s.client.Close() }

const (
	postgresUser        = "versus"
	postgresConnections = 64 // of each server: one for each caller
)

type postgresStore struct{ pool *pgxpool.Pool }

func openPostgres(ctx context.Context, address string) (store, error) {
	pool, err := pgxpool.New(ctx, fmt.Sprintf("postgres://%s@%s/postgres?pool_max_conns=%d", postgresUser, address, postgresConnections))
	if err != nil {
		return nil, err
	}
	if _, err := pool.Exec(ctx, "CREATE TABLE IF NOT EXISTS states (key text PRIMARY KEY, state bytea NOT NULL)"); err != nil {
		pool.Close()
		return nil, err
	}
	return postgresStore{pool}, nil
}

func (s postgresStore) load(ctx context.Context, key string) (state []byte, err error) {
	err = s.pool.QueryRow(ctx, "SELECT state FROM states WHERE key = $1", key).Scan(&state)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	return state, err
}

func (s postgresStore) save(ctx context.Context, key string, state []byte) error {
	_, err := s.pool.Exec(ctx, "INSERT INTO states (key, state) VALUES ($1, $2) ON CONFLICT (key) DO UPDATE SET state = excluded.state", key, state)
	return err
}

func (s postgresStore) close() { s.pool.Close() }
