package ask

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/api/strictjson"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (a kvCommands) txn(o *command.Connection) *cobra.Command {
	return &cobra.Command{
		Use: "txn FILE", Short: `Apply a transaction; FILE "-" reads the standard input`, Args: cobra.ExactArgs(1),
		Long: `Apply all operations of a transaction if all its conditions are true. Otherwise
nothing changes, and the exit code is 4. FILE "-" reads the standard input.
This has every sort of condition and operation:

  {"if": [{"key": "a", "revision": 7}, {"key": "b", "value": "on"},
          {"key": "c", "exists": false}, {"lock": "reports", "token": 42}],
   "then": [{"put": "a", "value": "1"}, {"put": "c", "value": "", "lease": 9},
            {"delete": "b"}, {"delete_prefix": "old/"}]}

Bytes that are not UTF-8 go into "value_base64" in place of "value".`,
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := readTxn(cmd.InOrStdin(), args[0])
			if err != nil {
				return command.Usage("%w", err)
			}
			return o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
				return a.applyTxn(ctx, c, t)
			})(cmd, args)
		},
	}
}

func readTxn(in io.Reader, file string) (coord.Txn, error) {
	what := "the transaction"
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return coord.Txn{}, err
		}
		defer func() { _ = f.Close() }() // it was only read
		in, what = f, file
	}
	b, err := io.ReadAll(io.LimitReader(in, coordwire.MaxTxnBytes+1))
	switch {
	case err != nil:
		return coord.Txn{}, err
	case len(b) > coordwire.MaxTxnBytes:
		return coord.Txn{}, fmt.Errorf("%s has more than %d bytes", what, coordwire.MaxTxnBytes)
	}
	var t coordwire.Txn
	if err := strictjson.Decode(what, textfile.Decode(b), &t); err != nil {
		return coord.Txn{}, err
	}
	return t.Decode()
}

func (a kvCommands) applyTxn(ctx context.Context, c *client.Client, t coord.Txn) error {
	result, err := c.Coordination().Txn(ctx, t)
	if err != nil {
		return err
	}
	return a.Print(coordwire.TxnResult(result), func(b *bytes.Buffer) {
		fmt.Fprintf(b, "applied at revision %d", result.Revision)
		if result.Deleted > 0 {
			fmt.Fprintf(b, ", %s deleted", plural.Of(result.Deleted, "key"))
		}
		fmt.Fprintln(b)
	})
}
