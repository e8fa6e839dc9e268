package offline

import (
	"bytes"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

// accessReport is the output of "access check".
type accessReport struct {
	Refused []refusedName `json:"refused"`
	// WithoutKeys names the read-only tokens that may not read the keys, locks and leases of the cluster.
	WithoutKeys []string `json:"without_keys"`
}

// refusedName is a name that a token may not use, although it begins with a name in the token's role.
type refusedName struct {
	Token string `json:"token"`
	List  string `json:"list"` // of the role, such as consume
	Sort  string `json:"sort"` // topic, group or transactional id
	Name  string `json:"name"`
	// Add is the entry that would allow the name.
	Add string `json:"add"`
}

// clusterNames are the names that Kafka's clients use in a cluster.
type clusterNames struct {
	topics, groups, transactionalIDs []string
}

func (a program) accessCheck() *cobra.Command {
	var o command.Connection
	var file string
	c := &cobra.Command{
		Use: "check --file FILE", Short: "List the names that Kafka's tokens begin but don't cover", Args: cobra.NoArgs,
		Long: `Compare a token file with the topics, groups and transactional ids of a running
cluster. It lists each name that a token may not use although it begins with a
name in the token's role, such as orders-eu for consume=orders, and what to add
to the role if the token should have it. It then exits with 1.

It changes nothing, and applies this program's rules whichever version the
cluster runs. It can't know the names that clients will only use later.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			if file == "" {
				return command.Usage("name the token file of the nodes with --file")
			}
			tokens, err := access.OpenTokens(file, zap.NewNop())
			if err != nil {
				return command.Usage("%w", err)
			}
			names, err := readClusterNames(ctx, c)
			if err != nil {
				return err
			}
			report := names.check(tokens.Principals())
			if err := a.Print(report, func(b *bytes.Buffer) { a.writeAccessReport(b, report) }); err != nil {
				return err
			}
			if len(report.Refused) > 0 {
				return &command.ExitError{Code: 1}
			}
			return nil
		}),
	}
	o.Flags(c)
	c.Flags().StringVar(&file, "file", "", "the token file of the nodes")
	return c
}

func readClusterNames(ctx context.Context, c *client.Client) (names clusterNames, _ error) {
	for options := (client.ListOptions{}); ; {
		page, err := c.Topics(ctx, options)
		if err != nil {
			return names, fmt.Errorf("list the topics: %w", err)
		}
		for _, t := range page.Topics {
			options.After = t.Name
			if t.Tracked { // Kafka's clients see no others
				names.topics = append(names.topics, t.Name)
			}
		}
		if !page.More {
			break
		}
	}
	groups, err := c.KafkaGroups(ctx)
	if err != nil {
		return names, fmt.Errorf("list the groups: %w", err)
	}
	for _, g := range groups.Groups {
		names.groups = append(names.groups, g.Name)
	}
	for options := (client.TransactionalIDOptions{All: true}); ; {
		page, err := c.TransactionalIDs(ctx, options)
		if err != nil {
			return names, fmt.Errorf("list the transactional ids: %w", err)
		}
		for _, id := range page.IDs {
			if !strings.HasPrefix(id.ID, ledger.ReservedPrefix) { // no client may use those
				names.transactionalIDs = append(names.transactionalIDs, id.ID)
			}
		}
		if page.Next == "" {
			return names, nil
		}
		options.From = page.Next
	}
}

func (n clusterNames) check(principals []access.Principal) accessReport {
	report := accessReport{Refused: []refusedName{}, WithoutKeys: []string{}}
	for _, p := range principals {
		if p.Role == access.ReadOnly {
			report.WithoutKeys = append(report.WithoutKeys, p.Name)
		}
		entries := p.Role.KafkaNames()
		for _, right := range []struct {
			list, sort     string
			entries, names []string
			allows         func(name string) bool
		}{
			{"produce", "topic", entries.Produce, n.topics, p.Role.MayProduce},
			{"consume", "topic", entries.Consume, n.topics, p.Role.MayConsume},
			{"manage", "topic", entries.Manage, n.topics, p.Role.MayManage},
			{"groups", "group", entries.Groups, n.groups, p.Role.MayUseGroup},
			{"groups", "transactional id", entries.Groups, n.transactionalIDs, p.Role.MayUseTransactionalID},
		} {
			for _, name := range right.names {
				add := entryFor(name, right.entries)
				if add != "" && !right.allows(name) {
					refused := refusedName{Token: p.Name, List: right.list, Sort: right.sort, Name: name, Add: add}
					report.Refused = append(report.Refused, refused)
				}
			}
		}
	}
	return report
}

// entryFor returns an entry that covers a name which is longer than one of the entries, or "" if it begins with none.
// After "orders" that is "orders-" for "orders-eu", and the whole name for "orders2". It never contains a "*", which
// older nodes refuse.
func entryFor(name string, entries []string) string {
	longest := 0
	for _, entry := range entries {
		if len(name) > len(entry) && strings.HasPrefix(name, entry) {
			longest = max(longest, len(entry))
		}
	}
	switch {
	case longest == 0:
		return ""
	case strings.ContainsRune("-._", rune(name[longest])):
		return name[:longest+1]
	}
	return name
}

func (a program) writeAccessReport(b *bytes.Buffer, report accessReport) {
	t := command.Table{Header: []string{"TOKEN", "LIST", "MAY NOT USE", "NAME", "TO ALLOW IT, ADD"}}
	for _, r := range report.Refused {
		t.Row(r.Token, r.List, r.Sort, r.Name, r.Add)
	}
	if t.Empty() {
		b.WriteString("each token for Kafka's clients covers all present names that begin with its own\n")
	} else {
		t.Write(b, a.Color)
	}
	for _, name := range report.WithoutKeys {
		fmt.Fprintf(b, "%s may not read keys, locks and leases: if it has to, change its role to read-only+states\n", name)
	}
}
