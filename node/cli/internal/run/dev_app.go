package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localuser"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

const devAppHelp = `Run the app on a cluster of full nodes in this process, on loopback, with certificates made on the spot and state on
disk. It prints the addresses of each node. The admin API of node 1 is at 127.0.0.1:9094, where the other commands look by default,
and is also a page for browsers. A port that is taken is replaced by a free one.

It prints what "deploy check" would find since the program that last used the directory, and the app's panics and failing work.

With -o json it prints the status once all nodes are alive and all partitions have their replicas. It fails where that takes longer
than --exit-after and 15 s.`

// withHistory returns copies of the kinds that keep a history, unless they have said otherwise.
func withHistory(kinds []ringactor.Kind) []ringactor.Kind {
	kinds = slices.Clone(kinds)
	for i := range kinds {
		kinds[i] = kinds[i].With(ringactor.DefaultHistory())
	}
	return kinds
}

// checkAppPort checks the port at which the app listens on node 1.
func (a program) checkAppPort(o devOptions) error {
	if a.app.Listen == "" {
		return nil
	}
	if highest := 65536 - o.nodes; o.port < 0 || o.port > highest {
		return command.Usage("--port is %d, want 0 to %d", o.port, highest)
	}
	_, err := listenPort(a.app.Listen)
	return err
}

// devAppFlags adds what differs between the demo and an app.
func (a program) devAppFlags(c *cobra.Command, o *devOptions) {
	topic := "demo"
	if !a.app.empty() {
		c.Long = devAppHelp
		topic = ""
	}
	c.Flags().StringVar(&o.topic, "topic", topic, "name of the demo topic")
	if a.app.Listen != "" {
		port, _ := listenPort(a.app.Listen) // checkAppPort reports it
		c.Flags().IntVar(&o.port, "port", port, "port of the app on node 1; the other nodes take the next ones. 0: any free ports")
	}
}

// runApp serves the app on all nodes until ctx ends or something fails.
func (c *cluster) runApp(ctx context.Context, a program) error {
	out, follow := a.Out, c.reportReady
	if a.Output == command.FormatJSON {
		out, follow = a.Err, c.printOnce
	}
	if _, err := io.WriteString(out, c.addresses()); err != nil {
		return err
	}
	if err := c.compareProgram(); err != nil {
		return err
	}
	c.open()
	err := follow(ctx, a)
	c.endChanges()
	running := c.running()
	faults := make([]error, len(running))
	var all sync.WaitGroup
	for i, g := range running {
		all.Go(func() { faults[i] = g.service.stop(defaultDrainTimeout) })
	}
	all.Wait()
	if failure, ok := errors.AsType[*serveError](err); ok && errors.Is(errors.Join(faults...), failure) {
		err = nil // its service has returned it again
	}
	return errors.Join(err, errors.Join(faults...))
}

func (c *cluster) addresses() string {
	var b strings.Builder
	for _, n := range c.nodes {
		fmt.Fprintf(&b, "node %d%s\n", n.config.ID, n.last.Load().addresses())
	}
	fmt.Fprintf(&b, "stop: Ctrl-C  state and logs: %s\n", command.Escape(c.options.dataDir))
	return b.String()
}

// consoleLink has the local secret if the system may not tell the node whose browser is calling.
func consoleLink(address string, cfg node.Config) string {
	link := "http://" + address
	if cfg.Admin.TokenFile != "" || localuser.IsReliable() {
		return link
	}
	secrets, err := localsecret.Open(cfg.DataDir)
	if err != nil { // the node has logged that
		return link
	}
	return link + "/#token=" + secrets.Lasting
}

// addresses returns the end of the line that names a node.
func (g *generation) addresses() string {
	console := "  console: " + consoleLink(g.AdminAddress(), g.Config())
	advertised := g.Config().Kafka
	if advertised.SecondAdvertise != "" {
		console = "  mapped: " + advertised.SecondAdvertise + console
	}
	if kafka := cmp.Or(advertised.Advertise, g.KafkaAddress()); kafka != "" {
		console = "  kafka: " + kafka + console
	}
	if g.Listener == nil {
		return console
	}
	return fmt.Sprintf("  app: %s%s", g.Listener.Addr(), console)
}

// reportReady prints one line when the cluster has settled, and returns when ctx ends or something
// fails. A live table would hide what the app prints.
func (c *cluster) reportReady(ctx context.Context, a program) error {
	forming, cancel := context.WithTimeout(ctx, devFormTimeout)
	defer cancel()
	err := c.createTopic(forming)
	if err == nil {
		_, err = c.waitSettled(forming)
	}
	switch {
	case err == nil:
		_, err = fmt.Fprintln(a.Out, "the cluster is ready")
		c.checkData(forming)
	case ctx.Err() == nil && forming.Err() != nil: // it keeps running, so that it can be examined
		_, err = fmt.Fprintf(a.Err, "warning: the cluster has not settled: %v%s\n", err, c.hint())
	}
	if err == nil {
		err = c.wait(ctx, 1<<62)
	}
	if ctx.Err() != nil {
		return c.checkAtEnd(ctx)
	}
	return fmt.Errorf("%w%s", err, c.hint())
}

// checkKinds returns an error until the app's kinds exist and have their replicas.
func (c *cluster) checkKinds(s *client.Status) error {
	for _, k := range c.kinds {
		if !k.IsForTopics() && !slices.ContainsFunc(s.Kinds, func(have client.KindStatus) bool { return have.Name == k.Name }) {
			return fmt.Errorf("kind %s is not created", k.Name)
		}
	}
	if len(c.kinds) > 0 && s.Redundancy != nil && s.Redundancy.MissingOnRunningNodes != "" {
		return errors.New(s.Redundancy.MissingOnRunningNodes)
	}
	return nil
}
