package offline

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/enroll"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// tokenOptions are the choices for a join token.
type tokenOptions struct {
	id                 uint64
	hosts              []string
	validity, lifetime time.Duration
}

// joinTokenResult is the output of "tls token create".
type joinTokenResult struct {
	Token   string    `json:"token"`
	NodeID  uint64    `json:"node_id"`
	Server  string    `json:"server"`
	Expires time.Time `json:"expires"`
}

func (a program) tlsTokenCreate() *cobra.Command {
	var conn command.Connection
	var caDir string
	var o tokenOptions
	c := &cobra.Command{
		Use: "create --id N", Short: "Make a token with which a new machine gets the certificate of a node", Args: cobra.NoArgs,
		Long: `Make a token with which a new machine gets the certificate of a node, once:
there run "rivven-node join --token TOKEN".

Run this command where the CA's key is; the key stays there. A running node
keeps the certificate for the new machine, in memory and encrypted with the
token, so the new machine must reach the admin API of that node.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.id == 0 {
				return command.Usage("--id is 0: node ids start at 1")
			}
			ca, err := loadCA(caDir)
			if err != nil {
				return err
			}
			token, err := createToken(cmd.Context(), &conn, ca, o)
			if err != nil {
				return err
			}
			if u, err := url.Parse(token.Server); err == nil && loopback.Host(u.Hostname()) {
				_, _ = fmt.Fprintf(a.Err, "warning: the token works only on this machine, because the node's admin API\nis at %s\n", token.Server) // it is advice
			}
			result := joinTokenResult{token.String(), o.id, token.Server, time.Now().Add(o.lifetime).UTC().Truncate(time.Second)}
			return a.Print(result, func(b *bytes.Buffer) { fmt.Fprintln(b, result.Token) })
		},
	}
	conn.FlagsWithCADir(c, &caDir, defaultCADir)
	f := c.Flags()
	f.Uint64Var(&o.id, "id", 0, "the new node's id")
	f.StringSliceVar(&o.hosts, "host", nil, "names and addresses of the new node, for clients of\nits admin API over https")
	f.DurationVar(&o.validity, "validity", certs.DefaultNodeValidity, "how long the certificate is valid, at most as\nlong as the CA")
	f.DurationVar(&o.lifetime, "lifetime", time.Hour, "how long the token is valid, at most a day\n")
	command.Must(c.MarkFlagRequired("id"))
	return c
}

// createToken leaves the sealed certificate with the first node that answers.
func createToken(ctx context.Context, conn *command.Connection, ca *authority, o tokenOptions) (enroll.JoinToken, error) {
	pair, err := ca.IssueNode(o.id, time.Now(), o.validity, o.hosts...)
	if err != nil {
		return enroll.JoinToken{}, err
	}
	bundle := enroll.Bundle{CA: ca.bundle, ClusterName: ca.TrustDomain}
	if bundle.Certificate, bundle.Key, err = certs.EncodeNode(pair); err != nil {
		return enroll.JoinToken{}, err
	}
	var failed []error
	for _, server := range conn.Servers() {
		token, err := leaveBundle(ctx, conn, server, ca, bundle, o)
		if err == nil || !errors.Is(err, client.CodeUnreachable) {
			return token, err
		}
		failed = append(failed, err)
	}
	return enroll.JoinToken{}, errors.Join(failed...)
}

func leaveBundle(ctx context.Context, conn *command.Connection, server string, ca *authority, bundle enroll.Bundle, o tokenOptions) (enroll.JoinToken, error) {
	c, err := conn.OpenOne(server)
	if err != nil {
		return enroll.JoinToken{}, err
	}
	defer c.Close()
	members, err := c.Members(ctx)
	if err != nil {
		return enroll.JoinToken{}, err
	}
	for _, m := range members.Members {
		switch {
		case m.ID == o.id && m.State == client.StateAlive:
			return enroll.JoinToken{}, command.Usage("node %d is a member already, at %s: choose another --id; \"tls cert renew\" renews its certificate", o.id, m.Address)
		case m.ID != o.id && m.State == client.StateAlive:
			bundle.Peers = append(bundle.Peers, m.Address)
		}
	}
	token := enroll.NewJoinToken(o.id, c.Addresses()[0], ca.Certificate)
	sealed, err := token.Seal(bundle)
	if err != nil {
		return enroll.JoinToken{}, err
	}
	return token, c.Certificates().PutBundle(ctx, token.ID(), client.SealedBundle{Bundle: sealed, LifetimeSeconds: uint32(o.lifetime / time.Second)})
}

func (a program) join() *cobra.Command {
	var text, out string
	var renew bool
	c := &cobra.Command{
		Use: "join --token TOKEN", Short: "Fetch the certificate of a new node from a running cluster", Args: cobra.NoArgs,
		Long: `Fetch the certificate of a new node from a running cluster, with a token that
"rivven-node tls token create" made. A token works once. Then start the node
with "rivven-node run".

With --renew, the files of a node whose certificate has expired are replaced.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if text == "-" {
				b, err := io.ReadAll(io.LimitReader(os.Stdin, 4096))
				if err != nil {
					return fmt.Errorf("read the token: %w", err)
				}
				text = string(b)
			}
			token, err := enroll.ParseJoinToken(text)
			if err != nil {
				return command.Usage("%w", err)
			}
			if out == "" {
				out = nodeTLSDir(token.NodeID)
			}
			for _, name := range []string{CAFile, certFile, keyFile} { // before the token is used up
				if _, err := os.Stat(filepath.Join(out, name)); err == nil && !renew {
					return fmt.Errorf("%s exists and is kept: replace it with --renew, or choose another directory with --out; the token is still valid", filepath.Join(out, name))
				}
			}
			owner := datadir.OwnerOf(out)
			if err := checkWritable(out); err != nil {
				return fmt.Errorf("%w; the token is still valid", err)
			}
			bundle, err := fetchBundle(cmd.Context(), token)
			if err != nil {
				return err
			}
			files, err := writeForNode(owner, out, newFile{CAFile, bundle.CA, 0o644, renew}, newFile{certFile, bundle.Certificate, 0o644, renew}, newFile{keyFile, bundle.Key, 0o600, renew})
			if err != nil {
				return err
			}
			return a.printJoined(token.NodeID, bundle, files)
		},
	}
	c.Flags().StringVar(&text, "token", "", "the token, or \"-\" to read it from the standard input")
	c.Flags().StringVar(&out, "out", "", "directory to write to (default rivven-data/node<id>/tls,\nwhere the node looks)")
	c.Flags().BoolVar(&renew, "renew", false, "replace the files that exist")
	command.Must(c.MarkFlagRequired("token"))
	return c
}

func checkWritable(dir string) error {
	if err := wholefile.MakeDir(dir); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, ".join")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

func (a program) printJoined(id uint64, bundle enroll.Bundle, files []string) error {
	result := map[string]any{"node_id": id, "cluster_name": bundle.ClusterName, "peers": bundle.Peers, "written": files}
	return a.Print(result, func(b *bytes.Buffer) {
		for _, f := range files {
			fmt.Fprintf(b, "wrote %s\n", f)
		}
		fmt.Fprintf(b, "\nNow start the node, with a configuration file or like this:\n\n  export RIVVEN_NODE_ID=%d RIVVEN_NAME=%s\n  export RIVVEN_RAFT_PEERS=%s\n  rivven-node run\n",
			id, bundle.ClusterName, strings.Join(bundle.Peers, ","))
	})
}

// fetchBundle takes the sealed certificate from the node that the token names.
func fetchBundle(ctx context.Context, token enroll.JoinToken) (enroll.Bundle, error) {
	cfg := client.Config{Addresses: []string{token.Server}}
	if strings.HasPrefix(token.Server, "https:") {
		// This machine doesn't know the CA yet. The bundle is encrypted and authenticated with the token, and names the CA.
		cfg.TLS = &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true} //nolint:gosec // see above
	}
	c, err := client.New(cfg)
	if err != nil {
		return enroll.Bundle{}, err
	}
	defer c.Close()
	sealed, err := c.Certificates().TakeBundle(ctx, token.ID())
	if err != nil {
		return enroll.Bundle{}, err
	}
	return token.Open(sealed.Bundle)
}
