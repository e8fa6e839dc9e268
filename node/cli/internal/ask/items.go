package ask

import (
	"bytes"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (a kindCommands) items(o *command.Connection) *cobra.Command {
	var limit uint32
	var after string
	c := &cobra.Command{
		Use: "items NAME KEY COLLECTION", Short: "List the items that a key has in a collection", Args: cobra.ExactArgs(3),
		Long: `List the items that a key has in a collection, in the order of their names.
"kinds get" names the collections of a key. "-o json" has the whole values.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			p := newPager[client.Item](limit)
			p.last.Name = after
			all, progress := client.Items{}, a.progress("item")
			defer progress.end()
			for p.needsPage() {
				page, err := c.Durable(args[0]).Items(ctx, args[1], args[2], client.ItemOptions{After: p.last.Name, Limit: p.pageSize()})
				if err != nil {
					return err
				}
				p.add(page.Items, page.More)
				all = client.Items{Collection: page.Collection, Items: p.rows, More: p.more}
				progress.add(len(page.Items))
			}
			progress.end()
			return a.Print(all, func(b *bytes.Buffer) {
				t := command.Table{Header: []string{"NAME", "VALUE"}}
				for _, it := range all.Items {
					t.Row(it.Name, shortValue(it.Value, it.Base64))
				}
				if t.Write(b, a.Color); all.More {
					b.WriteString("more items follow: give the last name to --after, or use --limit 0\n")
				}
			})
		}),
	}
	limitFlag(a.Program, c, &limit, "items")
	c.Flags().StringVar(&after, "after", "", "begin after the item with this name")
	return c
}

func (a kindCommands) writeCollections(b *bytes.Buffer, kind string, all []client.Collection) {
	t := command.Table{Header: []string{"COLLECTION", "ITEMS", "BYTES", "TYPE"}}
	for _, c := range all {
		t.Row(c.Name, c.Count, c.Bytes, c.Type)
	}
	t.Write(b, a.Color)
	fmt.Fprintf(b, "list the items with \"rivven-node kinds items %s KEY COLLECTION\"\n", kind)
}
