package kafkasuite

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	replicas = 3
	// patience limits each wait for a system.
	patience = 2 * time.Minute
)

// A cluster is the servers of one system, whose ids begin with 1.
type cluster struct {
	system  string
	dir     string
	servers [replicas]server
	trust   *tls.Config
	// token is empty if clients don't sign in.
	token string
	// controller returns the id of the server that leads the metadata.
	controller func(context.Context) (int32, error)
	// topics counts those that were created, so that each gets a new name.
	topics int
	// These say which warm-ups a Kafka has had.
	isWarm, isWarmForTransactions, isWarmForQueues bool
}

type server struct {
	// config has the certificates and the folder for data, which Kafka uses too.
	config node.Config
	// A server that lacks one of these listeners has an empty address for it.
	plainAddress, tlsAddress, adminAddress string
	commandLine                            []string
	// running is nil before the start and after a kill.
	running *exec.Cmd
	// life ends with that process.
	life context.Context
}

// newCluster prepares the files of servers, but doesn't start them.
func newCluster(configure func(*cluster) error) (_ *cluster, err error) {
	c := &cluster{}
	if c.dir, err = os.MkdirTemp("", "versus-kafka"); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			c.close()
		}
	}()
	configs, err := localnodes.Configs(c.dir, replicas)
	if err != nil {
		return nil, err
	}
	for i, config := range configs {
		c.servers[i].config = config
	}
	if _, c.trust, err = localnodes.MutualTLS(c.dir, 1); err != nil {
		return nil, err
	}
	return c, configure(c)
}

// start starts the servers that don't run, and waits until each knows all three.
func (c *cluster) start(ctx context.Context) error {
	for i := range c.servers {
		if err := c.servers[i].start(ctx); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client, err := c.connectAny(kgo.RequestRetries(0))
	if err != nil {
		return err
	}
	defer client.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{}
	for i, broker := range client.SeedBrokers() {
		context.AfterFunc(c.servers[i].life, cancel)
		err := runner.Until(ctx, func() error {
			answer, err := request.RequestWith(ctx, broker)
			if err == nil && len(answer.Brokers) < replicas {
				err = fmt.Errorf("it knows only %d brokers", len(answer.Brokers))
			}
			return err
		})
		if err != nil {
			output, _ := os.ReadFile(c.servers[i].file("output")) // it only adds to the error
			return fmt.Errorf("server %d isn't ready: %w; its output ends with: %s", i+1, err, output[max(len(output)-2000, 0):])
		}
	}
	return nil
}

// connect returns a client of the servers that run.
func (c *cluster) connect(hasTLS bool, options ...kgo.Opt) (*kgo.Client, error) {
	var seeds []string
	for _, s := range c.servers {
		switch {
		case s.running == nil:
		case hasTLS:
			seeds = append(seeds, s.tlsAddress)
		default:
			seeds = append(seeds, s.plainAddress)
		}
	}
	// By default, a client that asks a moment too early for a leader would wait five seconds before it asks again.
	common := []kgo.Opt{kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.DisableClientMetrics()}
	if hasTLS {
		common = append(common, kgo.DialTLSConfig(c.trust))
	}
	if c.token != "" {
		common = append(common, kgo.SASL(plain.Auth{User: "versus", Pass: c.token}.AsMechanism()))
	}
	return kgo.NewClient(slices.Concat(common, options)...)
}

// connectAny is for requests that aren't measured.
func (c *cluster) connectAny(options ...kgo.Opt) (*kgo.Client, error) {
	return c.connect(c.servers[0].plainAddress == "", options...)
}

func (c *cluster) processes() (ids []int) {
	for _, s := range c.servers {
		if s.running != nil {
			ids = append(ids, s.running.Process.Pid)
		}
	}
	return ids
}

func (c *cluster) close() {
	for i := range c.servers {
		c.servers[i].kill()
	}
	_ = os.RemoveAll(c.dir)
}

// file returns a path in the server's own folder.
func (s *server) file(name string) string { return filepath.Join(filepath.Dir(s.config.DataDir), name) }

func (s *server) start(ctx context.Context) error {
	if s.running != nil {
		return nil
	}
	output, err := os.Create(s.file("output"))
	if err != nil {
		return err
	}
	defer func() { _ = output.Close() }()
	command := exec.CommandContext(ctx, s.commandLine[0], s.commandLine[1:]...)
	command.Stdout, command.Stderr = output, output
	if err := command.Start(); err != nil {
		return err
	}
	life, end := context.WithCancel(context.Background())
	go func() {
		defer end()
		_ = command.Wait() // its output has the reason
	}()
	s.running = command
	s.life = life
	return nil
}

func (s *server) kill() {
	if s.running == nil {
		return
	}
	_ = s.running.Process.Kill()
	<-s.life.Done()
	s.running = nil
}
