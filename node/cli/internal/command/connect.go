package command

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

const defaultServer = "127.0.0.1:9094"

// Environment variables that set the defaults of the flags.
const (
	serverVariable    = "RIVVEN_SERVER"
	tokenVariable     = "RIVVEN_TOKEN" // the token itself; --token-file has precedence
	tokenFileVariable = "RIVVEN_TOKEN_FILE"
	caVariable        = "RIVVEN_CA_FILE"
	traceVariable     = "TRACEPARENT" // the span that the command belongs to, as OpenTelemetry's tools set it
)

// Connection is the flags of a command that asks a cluster.
type Connection struct {
	servers   []string
	tokenFile string
	ca        string
	caDir     *string // of FlagsWithCADir, else nil
	Timeout   time.Duration
}

// Flags adds the flags to a command and its subcommands.
func (o *Connection) Flags(c *cobra.Command) {
	o.ServerFlags(c)
	o.timeoutFlag(c)
}

// Group returns a [Group] whose commands share the flags of this connection.
func (o *Connection) Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	c := Group(use, short, commands...)
	o.Flags(c)
	return c
}

// FlagsWithCADir adds the flags to a command that signs certificates: --ca names the directory with the CA's certificate and key.
func (o *Connection) FlagsWithCADir(c *cobra.Command, dir *string, defaultDir string) {
	o.accessFlags(c)
	o.timeoutFlag(c)
	o.ca, o.caDir = os.Getenv(caVariable), dir
	c.PersistentFlags().StringVar(dir, "ca", defaultDir, "directory of the CA's certificate and key, ca.pem\nand ca.key")
}

func (o *Connection) timeoutFlag(c *cobra.Command) {
	c.PersistentFlags().DurationVar(&o.Timeout, "timeout", 15*time.Second, "how long one node may take to answer")
}

// ServerFlags are those that say whom to ask, and how.
func (o *Connection) ServerFlags(c *cobra.Command) {
	o.accessFlags(c)
	c.PersistentFlags().StringVar(&o.ca, "ca", os.Getenv(caVariable), "CA certificate of the cluster, for servers on https;\n"+caVariable+" sets another default")
}

func (o *Connection) accessFlags(c *cobra.Command) {
	servers := []string{defaultServer}
	if list := os.Getenv(serverVariable); list != "" {
		servers = strings.Fields(strings.ReplaceAll(list, ",", " "))
	}
	f := c.PersistentFlags()
	f.StringSliceVar(&o.servers, "server", servers, "admin address of a node, host:port or URL; of\nseveral, the first that answers is asked;\n"+serverVariable+" sets another default\n")
	f.StringVar(&o.tokenFile, "token-file", os.Getenv(tokenFileVariable), "file that holds the bearer token; "+tokenFileVariable+"\nsets another default, "+tokenVariable+" the token itself")
}

// NamesServer reports whether a flag or the environment names a node, so that the default isn't used.
func (o *Connection) NamesServer(c *cobra.Command) bool {
	return c.Flags().Changed("server") || os.Getenv(serverVariable) != ""
}

// Servers returns the addresses of the nodes.
func (o *Connection) Servers() []string { return o.servers }

// OpenOne makes a client that asks only one of the nodes.
func (o *Connection) OpenOne(server string) (*client.Client, error) {
	one := *o
	one.servers = []string{server}
	return one.Open()
}

// Open makes a client from the flags.
func (o *Connection) Open() (*client.Client, error) {
	cfg := client.Config{Addresses: o.servers, Timeout: o.Timeout, Token: strings.TrimSpace(os.Getenv(tokenVariable))}
	if o.tokenFile != "" {
		source, err := followToken(o.tokenFile)
		if err != nil {
			return nil, err
		}
		cfg.Token = ""
		cfg.TokenSource = source
	}
	ca := o.ca
	if ca == "" && o.caDir != nil && slices.ContainsFunc(o.servers, func(s string) bool { return strings.HasPrefix(s, "https:") }) {
		ca = filepath.Join(*o.caDir, "ca.pem")
	}
	if ca != "" {
		b, err := wholefile.Read(ca)
		if err != nil {
			return nil, Usage("read the CA certificate: %w", err)
		}
		cfg.TLS = &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: x509.NewCertPool()}
		if !cfg.TLS.RootCAs.AppendCertsFromPEM(keyfile.Clean(b)) {
			return nil, Usage("%s has no certificate in PEM", ca)
		}
	}
	if parent := os.Getenv(traceVariable); parent != "" {
		cfg.AddHeaders = func(_ context.Context, h http.Header) { h.Set("traceparent", parent) }
	}
	c, err := client.New(cfg)
	if err != nil {
		return nil, Usage("%w", err)
	}
	return c, nil
}

// Asking makes a command's body from one that has a client.
func (o *Connection) Asking(run func(ctx context.Context, c *client.Client, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := o.Open()
		if err != nil {
			return err
		}
		defer c.Close()
		err = run(cmd.Context(), c, args)
		if step := o.nextStep(err); step != "" {
			return fmt.Errorf("%w\n%s", err, step)
		}
		return err
	}
}

// nextStep says what to do if a node couldn't be reached or has refused the connection. It returns "" for other errors.
func (o *Connection) nextStep(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "name the certificate of the cluster's CA with --ca or " + caVariable
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		return `ask the node by a name in its certificate, or make one for this address with "rivven-node tls cert create --renew --host ADDRESS"`
	}
	dial, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, client.CodeUnauthorized) && o.tokenFile == "" && os.Getenv(tokenVariable) == "":
		return "no token was sent: give one in " + tokenVariable + " or with --token-file"
	case !errors.Is(err, client.CodeUnreachable):
		return ""
	case errors.Is(err, context.DeadlineExceeded) && (dial == nil || dial.Op != "dial"):
		return `the node may be waiting for others: see "rivven-node status", or raise --timeout`
	case errors.Is(err, io.EOF):
		return "the node has just stopped, or this is not its admin port: check --server or " + serverVariable
	}
	return "start the node, or name another one with --server or " + serverVariable
}

// CompleteTopics offers the names of topics to the shell.
func (o *Connection) CompleteTopics(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return o.complete(cmd, args, func(ctx context.Context, c *client.Client) ([]string, error) {
		topics, err := c.Topics(ctx, client.ListOptions{Prefix: prefix, Stale: true})
		if err != nil {
			return nil, err
		}
		var names []string
		for _, t := range topics.Topics {
			names = append(names, fmt.Sprintf("%s\t%s", t.Name, plural.Of(len(t.Partitions), "partition")))
		}
		return names, nil
	})
}

// CompleteKeys offers the keys of the configuration to the shell.
func (o *Connection) CompleteKeys(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
	return o.complete(cmd, args, func(ctx context.Context, c *client.Client) ([]string, error) {
		list, err := c.ListConfig(ctx, client.ListOptions{Prefix: prefix, Stale: true})
		if err != nil {
			return nil, err
		}
		var keys []string
		for _, e := range list.Entries {
			if Escape(e.Key) == e.Key { // the shell shows them as they are
				keys = append(keys, e.Key)
			}
		}
		return keys, nil
	})
}

// complete offers what list returns for the first argument.
func (o *Connection) complete(cmd *cobra.Command, args []string, list func(context.Context, *client.Client) ([]string, error)) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	c, err := o.Open()
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), 2*time.Second)
	defer cancel()
	names, err := list(ctx, c)
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}
