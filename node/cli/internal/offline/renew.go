package offline

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/enroll"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

func (a program) tlsCertRenew() *cobra.Command {
	var o command.Connection
	var caDir string
	var validity time.Duration
	c := &cobra.Command{
		Use: "renew", Short: "Renew the certificates of running nodes", Args: cobra.NoArgs,
		Long: `Renew the certificate of each node that --server or RIVVEN_SERVER names. The
nodes use the new certificates at once, without a restart.

Run this command where the CA's key is. The key does not leave this machine,
and the private keys of the nodes do not leave them.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ca, err := loadCA(caDir)
			if err != nil {
				return err
			}
			var renewed []client.CertificateInstalled
			var failed []error
			for _, server := range o.Servers() {
				one, err := ca.renew(cmd.Context(), &o, server, validity)
				if err != nil {
					failed = append(failed, fmt.Errorf("%s: %w", server, err))
					continue
				}
				renewed = append(renewed, *one)
			}
			err = a.Print(map[string]any{"renewed": renewed}, func(b *bytes.Buffer) {
				for _, r := range renewed {
					fmt.Fprintf(b, "node %d has a new certificate, valid until %s\n", r.NodeID, r.NotAfter.Local().Format(time.DateTime))
				}
			})
			return errors.Join(append(failed, err)...)
		},
	}
	o.FlagsWithCADir(c, &caDir, defaultCADir)
	c.PersistentFlags().Lookup("server").Usage = "admin addresses of the nodes, host:port or URL;\nRIVVEN_SERVER sets another default\n"
	c.Flags().DurationVar(&validity, "validity", certs.DefaultNodeValidity, "how long they are valid, at most as long\nas the CA")
	return c
}

func (ca *authority) renew(ctx context.Context, o *command.Connection, server string, validity time.Duration) (*client.CertificateInstalled, error) {
	c, err := o.OpenOne(server)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	request, err := c.Certificates().Request(ctx)
	if err != nil {
		return nil, err
	}
	der, err := enroll.Sign(ca.CA, ca.roots, request, time.Now(), validity)
	if err != nil {
		return nil, err
	}
	return c.Certificates().Install(ctx, der)
}

// authority is the CA in a directory. While a CA is replaced, the file with its certificate also has that of its predecessor.
type authority struct {
	*certs.CA
	bundle []byte // all certificates in the file, in PEM
	roots  *x509.CertPool
}

// loadCA reads the CA's certificate and key. The error says how to make them.
func loadCA(dir string) (*authority, error) {
	file := filepath.Join(dir, CAFile)
	ca, err := certs.LoadCA(file, filepath.Join(dir, CAKeyFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w\nmake it with \"rivven-node tls ca create\", or name its directory with --ca", err)
	}
	if err != nil {
		return nil, err
	}
	out := &authority{CA: ca, roots: x509.NewCertPool()}
	if out.bundle, err = os.ReadFile(file); err != nil { //nolint:gosec // a path of the caller's own
		return nil, fmt.Errorf("read the CA: %w", err)
	}
	out.bundle = keyfile.Clean(out.bundle)
	out.roots.AppendCertsFromPEM(out.bundle)
	return out, nil
}
