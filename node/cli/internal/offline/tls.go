package offline

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// Names of certificate files, where a node looks for its own by default.
const (
	CAFile    = "ca.pem"
	CAKeyFile = "ca.key"
	certFile  = "node.pem"
	keyFile   = "node.key"
)

const (
	DefaultDataDir     = "rivven-data"
	DefaultClusterName = "rivven"
)

var defaultCADir = filepath.Join(DefaultDataDir, "tls")

func (a program) tls() *cobra.Command {
	return command.Group("tls", "Make the certificates of a cluster",
		command.Group("ca", "The cluster's certificate authority", a.tlsCACreate()),
		command.Group("cert", "Certificates of nodes", a.tlsCertCreate(), a.tlsCertRenew(), a.tlsCertCopy()),
		command.Group("token", "Tokens with which new machines get their certificates", a.tlsTokenCreate()))
}

func (a program) tlsCACreate() *cobra.Command {
	var name, out string
	var validity time.Duration
	c := &cobra.Command{
		Use: "create", Short: "Make a certificate authority: " + CAFile + " and " + CAKeyFile, Args: cobra.NoArgs,
		Long: `Make the certificate authority (CA) of a cluster. Every node needs ca.pem.
ca.key signs certificates: with it anybody can create a certificate for any
node. No node needs it, so keep it elsewhere.

To replace the CA of a running cluster, make a new one in another directory:
  1. Append the old ca.pem to the new one, and copy the result to the ca.pem of
     each node.
  2. Run "rivven-node tls cert renew --ca DIR" with the new directory for all
     nodes.
  3. After an hour, remove the old certificate from all these files.`,
		RunE: func(*cobra.Command, []string) error {
			ca, err := certs.NewCA(name, time.Now(), validity)
			if err != nil {
				return command.Usage("%w", err)
			}
			files, err := CAFiles(ca, out)
			if err != nil {
				return err
			}
			return a.printFiles(files)
		},
	}
	f := c.Flags()
	f.StringVar(&name, "name", DefaultClusterName, "name of the cluster, as in the configuration\nof its nodes")
	f.StringVar(&out, "out", defaultCADir, "directory to write to")
	f.DurationVar(&validity, "validity", certs.DefaultCAValidity, "how long it is valid")
	return c
}

func (a program) tlsCertCreate() *cobra.Command {
	var id uint64
	var name, caDir, out string
	var o CertOptions
	c := &cobra.Command{
		Use: "create --id N", Short: "Make the certificate of a node: " + CAFile + ", " + certFile + " and " + keyFile, Args: cobra.NoArgs,
		Long: `Make the certificate of a node: ca.pem, node.pem and node.key. Files that exist
are kept, and the command fails; with --renew a new certificate and key take
the place of the old ones. A running node uses them for its next connections.`,
		RunE: func(*cobra.Command, []string) error {
			if id == 0 {
				return command.Usage("--id is 0: node ids start at 1")
			}
			ca, err := loadCA(caDir)
			if err != nil {
				return err
			}
			if name != "" && name != ca.TrustDomain {
				return command.Usage("the CA in %s is of cluster %q, not of %q", caDir, ca.TrustDomain, name)
			}
			if out == "" {
				out = nodeTLSDir(id)
			}
			files, err := NodeFiles(ca.CA, id, out, o)
			if err != nil {
				return err
			}
			return a.printFiles(files)
		},
	}
	f := c.Flags()
	f.Uint64Var(&id, "id", 0, "the node's id")
	f.StringVar(&name, "name", "", "name of the cluster; refused if the CA has another")
	f.StringVar(&caDir, "ca", defaultCADir, "directory of "+CAFile+" and "+CAKeyFile+"\n")
	f.StringVar(&out, "out", "", "directory to write to (default\nrivven-data/node<id>/tls, where the node looks)")
	f.StringSliceVar(&o.Hosts, "host", nil, "names and addresses of the node, for clients of its\nadmin API over https; with --renew those of the old\ncertificate by default")
	f.BoolVar(&o.renew, "renew", false, "replace the certificate and key that exist")
	f.DurationVar(&o.validity, "validity", certs.DefaultNodeValidity, "how long it is valid, at most as long as\nthe CA")
	command.Must(c.MarkFlagRequired("id"))
	return c
}

// nodeTLSDir returns the directory where a node looks for its certificate by default.
func nodeTLSDir(id uint64) string {
	return filepath.Join(DefaultDataDir, fmt.Sprintf("node%d", id), "tls")
}

// printFiles prints the names of the files that were written.
func (a program) printFiles(files []string) error {
	return a.Print(map[string][]string{"written": files}, func(b *bytes.Buffer) {
		for _, f := range files {
			fmt.Fprintf(b, "wrote %s\n", f)
		}
	})
}

// CAFiles writes the certificate and the key of a certificate authority.
func CAFiles(ca *certs.CA, dir string) ([]string, error) {
	key, err := ca.KeyPEM()
	if err != nil {
		return nil, err
	}
	return writeNew(dir, newFile{CAFile, ca.CertificatePEM(), 0o644, false}, newFile{CAKeyFile, key, 0o600, false})
}

// CertOptions are the choices for a node's certificate.
type CertOptions struct {
	Hosts    []string
	validity time.Duration // 0: the default
	renew    bool          // replace the files that exist
}

// NodeFiles writes what a node needs: the CA certificate, its own certificate, and its key.
func NodeFiles(ca *certs.CA, id uint64, dir string, o CertOptions) ([]string, error) {
	if o.renew && o.Hosts == nil {
		o.Hosts = certifiedHosts(dir)
	}
	pair, err := ca.IssueNode(id, time.Now(), o.validity, o.Hosts...)
	if err != nil {
		return nil, err
	}
	certificate, key, err := certs.EncodeNode(pair)
	if err != nil {
		return nil, err
	}
	return writeForNode(datadir.OwnerOf(dir), dir, newFile{CAFile, ca.CertificatePEM(), 0o644, false}, newFile{certFile, certificate, 0o644, o.renew}, newFile{keyFile, key, 0o600, o.renew})
}

// certifiedHosts returns the names and addresses in the certificate of a directory, none where there is no such certificate.
func certifiedHosts(dir string) []string {
	pair, err := keyfile.LoadPair(filepath.Join(dir, certFile), filepath.Join(dir, keyFile))
	if err != nil {
		return nil
	}
	return certs.Hosts(pair.Leaf)
}

type newFile struct {
	name    string
	data    []byte
	mode    fs.FileMode
	replace bool // where the file exists
}

// writeForNode is writeNew for the certificate of a node, which must be able to read it even if root has written it.
func writeForNode(owner datadir.Owner, dir string, files ...newFile) ([]string, error) {
	written, err := writeNew(dir, files...)
	return written, errors.Join(err, owner.Take(written...))
}

// writeNew writes files that must not exist yet, for a key that is overwritten is lost, except those to be replaced. A file that has
// the data already is kept, as is a bundle that holds it among other CA certificates.
func writeNew(dir string, files ...newFile) ([]string, error) {
	if err := wholefile.MakeDir(dir); err != nil {
		return nil, fmt.Errorf("make the directory: %w", err)
	}
	var missing []wholefile.File
	var written []string
	for _, f := range files {
		path := filepath.Join(dir, f.name)
		present, err := wholefile.Read(path)
		switch {
		case err == nil && bytes.Contains(keyfile.Clean(present), keyfile.Clean(f.data)):
		case !errors.Is(err, fs.ErrNotExist) && !f.replace:
			return nil, fmt.Errorf("%s exists and is kept: remove it, or choose another directory with --out", path)
		default:
			missing = append(missing, wholefile.File{Path: path, Data: f.data, Mode: f.mode})
			written = append(written, path)
		}
	}
	if err := wholefile.Replace(missing...); err != nil {
		return nil, fmt.Errorf("write certificates: %w", err)
	}
	return written, nil
}
