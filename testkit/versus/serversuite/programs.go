package serversuite

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const nodes = 3

// program is a server that runs as a cluster of three.
type program struct {
	pkg string // the Go package of its main function; empty: it must be installed
	// arguments returns those of each node. The directory is empty. Clients use the first three addresses, and the nodes the other three.
	arguments func(dir string, addresses []string) ([nodes][]string, error)
	ready     string // the path that answers 200 OK on the address for clients; empty: the address accepts connections
}

var programs = map[string]program{
	rivven:    {pkg: "github.com/hupe1980/rivven-cluster/node/rivven-node", arguments: rivvenArguments, ready: "/readyz"},
	etcd:      {pkg: "github.com/hupe1980/rivven-cluster/testkit/versus/serversuite/etcdserver", arguments: etcdArguments, ready: "/readyz"},
	hashicorp: {pkg: "github.com/hupe1980/rivven-cluster/testkit/versus/serversuite/hashicorpserver", arguments: hashicorpArguments},
	consul:    {arguments: consulArguments, ready: "/v1/status/leader"},
}

func rivvenArguments(dir string, addresses []string) (out [nodes][]string, err error) {
	configs, err := localnodes.Configs(dir, nodes)
	if err != nil {
		return out, err
	}
	for i, cfg := range configs {
		cfg.Admin = config.Admin{Bind: addresses[i]}
		cfg.EnsureDefaults()
		file := filepath.Join(dir, fmt.Sprintf("node%d.yaml", i+1))
		f, err := os.Create(file)
		if err != nil {
			return out, err
		}
		if err := errors.Join(config.Print(f, cfg), f.Close()); err != nil {
			return out, err
		}
		out[i] = []string{"run", "--config", file}
	}
	return out, nil
}

func etcdArguments(dir string, addresses []string) (out [nodes][]string, err error) {
	var members []string
	for i := range nodes {
		members = append(members, fmt.Sprintf("m%d=http://%s", i, addresses[nodes+i]))
	}
	for i := range nodes {
		client, peer := "http://"+addresses[i], "http://"+addresses[nodes+i]
		out[i] = []string{
			"--name", fmt.Sprintf("m%d", i), "--data-dir", filepath.Join(dir, fmt.Sprintf("m%d", i)), "--listen-client-urls", client, "--advertise-client-urls", client,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", strings.Join(members, ","), "--log-level", "error",
		}
	}
	return out, nil
}

func hashicorpArguments(dir string, addresses []string) (out [nodes][]string, err error) {
	for i := range nodes {
		out[i] = append([]string{filepath.Join(dir, fmt.Sprintf("node%d", i)), addresses[i]}, addresses[:nodes]...)
	}
	return out, nil
}

func consulArguments(dir string, addresses []string) (out [nodes][]string, err error) {
	free, err := runner.FreeAddresses("tcp", nodes)
	if err != nil {
		return out, err
	}
	port := func(address string) string { return address[strings.LastIndexByte(address, ':')+1:] }
	for i := range nodes {
		out[i] = []string{
			"agent", "-server", "-bootstrap-expect=3", "-bind=127.0.0.1", "-client=127.0.0.1", fmt.Sprintf("-node=n%d", i), "-data-dir=" + filepath.Join(dir, fmt.Sprintf("n%d", i)),
			"-http-port=" + port(addresses[i]), "-server-port=" + port(addresses[nodes+i]), "-serf-lan-port=" + port(free[i]), "-serf-wan-port=-1", "-dns-port=-1", "-grpc-port=-1",
			"-grpc-tls-port=-1", "-log-level=err", "-retry-join=127.0.0.1:" + port(free[0]),
		}
	}
	return out, nil
}

// find returns the path of a program. It builds the program if it is not one that must be installed; Go's build cache makes that fast from the second time on.
// For a round of another build, it builds the program in that build's folder.
func find(ctx context.Context, r runner.Round) (string, error) {
	name, p := r.System, programs[r.System]
	if p.pkg == "" {
		return exec.LookPath(name)
	}
	if r.Program != "" {
		return runner.Build(ctx, filepath.Dir(r.Program), p.pkg, name+"-before")
	}
	return runner.Build(ctx, ".", p.pkg, name)
}

// servers are the processes of one cluster.
type servers struct {
	addresses []string // for clients
	commands  []*exec.Cmd
	dir       string
}

// start runs a cluster and waits until it is ready.
func start(ctx context.Context, r runner.Round) (s *servers, err error) {
	s = &servers{}
	defer func() {
		if err != nil {
			s.stop()
		}
	}()
	if s.dir, err = os.MkdirTemp("", "versus-servers-*"); err != nil {
		return s, err
	}
	path, err := find(ctx, r)
	if err != nil {
		return s, err
	}
	addresses, err := runner.FreeAddresses("tcp", 2*nodes)
	if err != nil {
		return s, err
	}
	s.addresses = addresses[:nodes]
	arguments, err := programs[r.System].arguments(s.dir, addresses)
	if err != nil {
		return s, err
	}
	for _, args := range arguments {
		c := exec.CommandContext(ctx, path, args...)
		c.Dir = s.dir
		if err := c.Start(); err != nil {
			return s, err
		}
		s.commands = append(s.commands, c)
	}
	for _, address := range s.addresses {
		if err := awaitReady(ctx, address, programs[r.System].ready); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (s *servers) stop() {
	for _, c := range s.commands {
		_ = c.Process.Kill()
		_ = c.Wait()
	}
	_ = os.RemoveAll(s.dir)
}

const readyTimeout = time.Minute

func awaitReady(ctx context.Context, address, path string) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		if path == "" {
			if c, err := net.Dial("tcp", address); err == nil {
				return c.Close()
			}
			continue
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
		if err != nil {
			return err
		}
		if response, err := http.DefaultClient.Do(request); err == nil {
			_ = response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
	}
	return fmt.Errorf("the server at %s is not ready after %v", address, readyTimeout)
}
