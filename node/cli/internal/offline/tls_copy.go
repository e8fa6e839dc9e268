package offline

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/internal/text/keyfile"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
	"github.com/hupe1980/rivven-cluster/node/internal/wholefile"
)

func (a program) tlsCertCopy() *cobra.Command {
	var every time.Duration
	c := &cobra.Command{
		Use: "copy CA CERT KEY DIR", Short: "Copy the files of one node into a directory", Args: cobra.ExactArgs(4),
		Long: `Copy the CA's certificate, a node's certificate and its key into DIR, under
their names, if they have changed and the key fits the certificate. In
Kubernetes this keeps the keys of other nodes out of a node's container.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			for {
				written, err := copyCertificate([3]string(args), args[3])
				for _, path := range written {
					err = errors.Join(err, a.PrintLine(map[string]string{"file": path}, "wrote "+path))
				}
				if every == 0 {
					return err
				}
				if err != nil {
					_, _ = fmt.Fprintf(a.Err, "warning: %v\n", err) // the node keeps its files
				}
				if !realtime.Sleep(cmd.Context(), every) {
					return nil
				}
			}
		},
	}
	c.Flags().DurationVar(&every, "every", 0, "repeat at this interval until interrupted")
	return c
}

// copyCertificate copies a CA, a certificate and its key, and returns the paths that have changed.
func copyCertificate(sources [3]string, dir string) (written []string, err error) {
	var data [3][]byte
	var changed []wholefile.File
	for i, source := range sources {
		if data[i], err = wholefile.Read(source); err != nil {
			return nil, err
		}
		path := filepath.Join(dir, filepath.Base(source))
		if present, err := wholefile.Read(path); err != nil || !bytes.Equal(present, data[i]) {
			changed = append(changed, wholefile.File{Path: path, Data: data[i], Mode: 0o600})
			written = append(written, path)
		}
	}
	if _, err := keyfile.Pair(data[1], data[2]); err != nil {
		return nil, fmt.Errorf("%s with %s: %w", sources[1], sources[2], err)
	}
	owner := datadir.OwnerOf(dir)
	if err := wholefile.MakeDir(dir); err != nil {
		return nil, err
	}
	if err := wholefile.Replace(changed...); err != nil {
		return nil, err
	}
	return written, owner.Take(written...)
}
