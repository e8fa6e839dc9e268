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
	var options client.ItemOptions
	c := &cobra.Command{
		Use: "items NAME KEY COLLECTION", Short: "List the items that a key has in a collection", Args: cobra.ExactArgs(3),
		Long: `List the items that a key has in a collection, in the order of their names.
"kinds get" names the collections of a key. "-o json" has the whole values.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			all, progress := client.Items{Items: []client.Item{}, More: true}, a.progress("item")
			defer progress.end()
			for all.More && rowsLeft(limit, len(all.Items)) > 0 {
				options.Limit = rowsLeft(limit, len(all.Items))
				page, err := c.Durable(args[0]).Items(ctx, args[1], args[2], options)
				if err != nil {
					return err
				}
				if all.More = page.More && len(page.Items) > 0; all.More {
					options.After = page.Items[len(page.Items)-1].Name
				}
				all.Collection, all.Items = page.Collection, append(all.Items, page.Items...)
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
	c.Flags().Uint32Var(&limit, "limit", defaultRows, "the most items to list; 0: all")
	c.Flags().StringVar(&options.After, "after", "", "begin after the item with this name")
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
