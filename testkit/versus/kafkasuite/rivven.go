package kafkasuite

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/testkit/versus/distance"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// nodeSettings names only what is needed, because an earlier build refuses settings that it doesn't know.
const nodeSettings = `cluster:
  node_id: %d
  bind_address: %q
  data_dir: %q
  raft: {peers: ["%s"]}
  gossip: {bind_port: -1}
  tls: {ca: %q, cert: %q, key: %q}
  admin: {bind_address: %q, token_file: %q}
  kafka: {bind_address: %q, advertise_address: %q}
`

// configureNodes makes the servers run a build of rivven-node, or that of this tree if program is empty.
func (c *cluster) configureNodes(ctx context.Context, program string, b build) (err error) {
	if program == "" {
		if program, err = runner.Build(ctx, ".", "github.com/hupe1980/rivven-cluster/node/rivven-node", rivven); err != nil {
			return err
		}
	}
	tokenFile := ""
	if b.hasOnlyTLS {
		c.token = rand.Text() + rand.Text()
		tokenFile = filepath.Join(c.dir, "tokens")
		if err := os.WriteFile(tokenFile, []byte(c.token), 0o600); err != nil {
			return err
		}
	}
	addresses, err := runner.FreeAddresses("tcp", 2*replicas)
	if err != nil {
		return err
	}
	for i := range c.servers {
		s := &c.servers[i]
		s.adminAddress = addresses[replicas+i]
		if b.hasZones {
			addresses[i] = distance.Near(addresses[i])
		}
		bind := addresses[i]
		if b.hasOnlyTLS {
			s.tlsAddress = addresses[i]
			bind = strings.Replace(bind, "127.0.0.1", "0.0.0.0", 1) // a listener on loopback has no TLS
		} else {
			s.plainAddress = addresses[i]
		}
		cfg := s.config
		settings := fmt.Appendf(nil, nodeSettings, cfg.ID, cfg.Bind, cfg.DataDir, strings.Join(cfg.Peers, `", "`),
			cfg.TLS.CA, cfg.TLS.Cert, cfg.TLS.Key, s.adminAddress, tokenFile, bind, addresses[i])
		if b.hasZones {
			settings = fmt.Appendf(settings, "  zone: %s\n", zoneOf(cfg.ID))
		}
		if b.hasTCP {
			settings = append(settings, "  remote: {tcp: true}\n"...)
		}
		if err := os.WriteFile(s.file("node.yaml"), settings, 0o600); err != nil {
			return err
		}
		s.commandLine = []string{program, "run", "--config", s.file("node.yaml")}
	}
	c.controller = c.metadataLeader
	return nil
}

func zoneOf(node uint64) string { return fmt.Sprint("zone-", node) }

func (c *cluster) metadataLeader(ctx context.Context) (int32, error) {
	admin, err := client.New(client.Config{Addresses: []string{c.servers[0].adminAddress}, Token: c.token})
	if err != nil {
		return 0, err
	}
	group, err := admin.Group(actors.GroupMeta).Status(ctx)
	if err != nil {
		return 0, err
	}
	return int32(group.Leader), nil
}

// profile begins the profiles of our nodes, if the round asks for them. The function that it returns waits for their files.
func (c *cluster) profile(ctx context.Context, r runner.Round) (await func() error) {
	if r.Profile == "" || r.System != rivven || r.Program != "" {
		return func() error { return nil }
	}
	done := make(chan error, 1)
	go func() {
		done <- runner.Together(replicas, func(i int) error {
			name := fmt.Sprintf("kafka-%s-%d-node%d.pprof", strings.ReplaceAll(r.Case, "/", "_"), r.Number, i+1)
			if r.TCP {
				name = "tcp-" + name
			}
			return runner.Together(2, func(sort int) error {
				url := fmt.Sprintf("http://%s/debug/pprof/%s?seconds=%d",
					c.servers[i].adminAddress, []string{"profile", "allocs"}[sort], max(r.For/time.Second, 1))
				return c.download(ctx, url, filepath.Join(r.Profile, []string{"", "allocs-"}[sort]+name))
			})
		})
	}()
	return func() error { return <-done }
}

func (c *cluster) download(ctx context.Context, url, file string) error {
	content, err := c.get(ctx, url)
	if err != nil {
		return err
	}
	return os.WriteFile(file, content, 0o600)
}

func (c *cluster) get(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s answers with %s", url, response.Status)
	}
	return io.ReadAll(response.Body)
}
