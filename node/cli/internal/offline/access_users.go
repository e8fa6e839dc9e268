package offline

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/recovery"
)

// printChange prints only the token if there is one, so that a script can keep it.
func (a program) printChange(changed *client.UsersChanged, err error) error {
	if err != nil {
		return err
	}
	if len(changed.Skipped) > 0 {
		_, _ = fmt.Fprintf(a.Err, "warning: skipped the revoked lines of %s\n", strings.Join(changed.Skipped, ", "))
	}
	if len(changed.Lagging) > 0 {
		_, _ = fmt.Fprintf(a.Err, "warning: the change hasn't reached %s: a stopped node gets it before it serves clients, "+
			"and one that is cut off goes on with the users that it knows\n", plural.Nodes(changed.Lagging))
	}
	return a.Print(changed, func(b *bytes.Buffer) {
		switch {
		case changed.Token != "":
			fmt.Fprintln(b, changed.Token)
		case len(changed.Changed) > 0:
			fmt.Fprintf(b, "changed %s\n", strings.Join(changed.Changed, ", "))
		default:
			fmt.Fprintln(b, "no user has changed")
		}
	})
}

func (a program) accessList() *cobra.Command {
	var o command.Connection
	c := &cobra.Command{
		Use: "list", Short: "List the users with their credentials and roles", Args: cobra.NoArgs,
		Long: "List the users of the cluster, and those in the token file of the node that is\nasked. It shows no hash.",
		RunE: o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
			all := &client.Users{Users: []client.User{}, More: true}
			for options := (client.ListOptions{}); all.More; {
				page, err := c.Users(ctx, options)
				if err != nil {
					return err
				}
				for _, user := range page.Users {
					options.After = user.Name
				}
				page.Users = append(all.Users, page.Users...)
				all = page
			}
			return a.Print(all, func(b *bytes.Buffer) { a.writeUsers(b, all) })
		}),
	}
	o.Flags(c)
	return c
}

func (a program) writeUsers(b *bytes.Buffer, all *client.Users) {
	t := command.Table{Header: []string{"USER", "CREDENTIAL", "KEPT IN", "ROLE", "AUTHENTICATES WITH"}}
	for _, user := range all.Users {
		for _, c := range user.Credentials {
			place, method := "cluster", "token"
			if c.Line != 0 {
				place = fmt.Sprint("file, line ", c.Line)
			}
			if c.Issuer != "" {
				method = fmt.Sprintf("oauth %s %s", c.Issuer, c.Subject)
			} else if c.Subject != "" {
				method = "cert " + c.Subject
			}
			if !c.Until.IsZero() {
				method += ", until " + c.Until.Format(time.RFC3339)
			}
			t.Row(user.Name, c.ID, place, c.Role, method)
		}
	}
	if t.Empty() {
		b.WriteString("there are no users\n")
	} else {
		t.Write(b, a.Color)
	}
	for _, user := range all.Users {
		if user.ProduceRate != 0 {
			fmt.Fprintf(b, "%s may produce %d bytes a second\n", user.Name, user.ProduceRate)
		}
		if user.ConsumeRate != 0 {
			fmt.Fprintf(b, "%s may consume %d bytes a second\n", user.Name, user.ConsumeRate)
		}
	}
	if !all.Confirmed {
		b.WriteString("these users were restored, and count only after \"access confirm\"\n")
	}
}

const accessUpdateHelp = `Change a user of the cluster. The flags for roles are those of "access create",
and replace the whole role of all the user's credentials, or of the one in
--credential.

--add-token, or the flags for a subject, add a credential. It gets the role in
the flags, or else that of the others, whose roles then stay as they are.

--rotate adds a token or that subject, and revokes the user's other credentials.
With --grace they end after that time, so that the clients can switch without
an error. Lines of token files that weren't imported end at once.

--produce-rate and --consume-rate are quotas for the user's throughput in the whole
cluster. Its clients are slowed down, and lose no record.`

func (a program) accessUpdate() *cobra.Command {
	var o command.Connection
	var roles roleFlags
	var subject subjectFlags
	var update client.UserUpdate
	var addsToken, isAdmin bool
	var grace time.Duration
	var produceRate, consumeRate uint64
	c := &cobra.Command{
		Use: "update NAME", Short: "Change a user's role or rates, or add or rotate a credential", Args: cobra.ExactArgs(1),
		Long: accessUpdateHelp,
		PreRun: func(c *cobra.Command, _ []string) {
			if c.Flags().Changed("produce-rate") {
				update.ProduceRate = &produceRate
			}
			if c.Flags().Changed("consume-rate") {
				update.ConsumeRate = &consumeRate
			}
		},
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			role, err := roles.role()
			hasSubject := subject != subjectFlags{}
			adds := addsToken || update.Rotate || hasSubject
			switch {
			case err != nil:
				return command.Usage("%w", err)
			case isAdmin && role != access.Admin:
				return command.Usage("--admin can't be combined with limits")
			case grace != 0 && !update.Rotate, adds && update.Only != "", addsToken && hasSubject:
				return command.Usage("--grace needs --rotate, --credential goes only with a role, and --add-token takes no subject")
			case !isAdmin && role == access.Admin && !adds && update.ProduceRate == nil && update.ConsumeRate == nil:
				return command.Usage("name a role, a rate, --add-token, --rotate or a subject")
			case !isAdmin && role == access.Admin: // no flag has named a role
				role = ""
			}
			if adds {
				added, err := subject.credential(role)
				if err != nil {
					return command.Usage("%w", err)
				}
				update.Add = &added
				update.GraceMs = uint64(grace.Milliseconds())
			} else {
				update.Role = string(role)
			}
			return a.printChange(c.UpdateUser(ctx, args[0], update))
		}),
	}
	o.Flags(c)
	roles.addTo(c)
	subject.addTo(c)
	f := c.Flags()
	f.BoolVar(&isAdmin, "admin", false, "allow everything")
	f.StringVar(&update.Only, "credential", "", "change only the role of the credential with this `id`")
	f.Uint64Var(&produceRate, "produce-rate", 0, "quota for producing, in `bytes` per second; 0 removes\nthe limit")
	f.Uint64Var(&consumeRate, "consume-rate", 0, "quota for consuming, in `bytes` per second")
	f.BoolVar(&addsToken, "add-token", false, "make a further token, and print it")
	f.BoolVar(&update.Rotate, "rotate", false, "replace the user's credentials by a new one")
	f.DurationVar(&grace, "grace", 0, "with --rotate: how long the old ones stay valid")
	return c
}

func (a program) accessRevoke() *cobra.Command {
	var o command.Connection
	var id string
	var force bool
	c := &cobra.Command{
		Use: "revoke NAME", Short: "Revoke a user, or one of its credentials", Args: cobra.ExactArgs(1),
		Long: `Revoke all credentials of a user, in the cluster and in the token file of every
node. No line with this name counts any more, even on a node that is stopped now.
The user's topics, offsets and keys stay.`,
	}
	c.RunE = o.Asking(func(ctx context.Context, cluster *client.Client, args []string) error {
		switch {
		case !c.Flags().Changed("credential"):
			return a.printChange(cluster.RevokeUser(ctx, args[0], force))
		case id == "" || force:
			return command.Usage(`--credential needs an id from "access list", and takes no --force`)
		}
		return a.printChange(cluster.RevokeCredential(ctx, args[0], id))
	})
	o.Flags(c)
	c.Flags().StringVar(&id, "credential", "", "revoke only the credential with this `id`")
	c.Flags().BoolVar(&force, "force", false, "accept a name that only another node's token file\nmay have")
	return c
}

func (a program) accessImport() *cobra.Command {
	var o command.Connection
	c := &cobra.Command{
		Use: "import FILE", Short: "Copy the lines of a token file into the cluster", Args: cobra.ExactArgs(1),
		Long: `Add the lines of a token file to the cluster's users, with the content of their
CA files. Their clients notice nothing. It skips revoked lines, and changes no
credential that the cluster has. Afterwards you can remove the lines from the
nodes' files, except those of issuers and of one admin for repairs.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			lines, err := readLines(args[0])
			if err != nil {
				return err
			}
			return a.printChange(c.ImportUsers(ctx, lines))
		}),
	}
	o.Flags(c)
	return c
}

func (a program) accessApply() *cobra.Command {
	var o command.Connection
	var prune bool
	c := &cobra.Command{
		Use: "apply FILE", Short: "Make the cluster's users match a file", Args: cobra.ExactArgs(1),
		Long: `Give each user in FILE exactly the credentials and roles of its lines, and revoke
its other credentials in the cluster. FILE has the format of a token file, and
"access create --file" writes it. All lines take effect together, or none: a
wrong or revoked line stops the command.`,
		RunE: o.Asking(func(ctx context.Context, c *client.Client, args []string) error {
			lines, err := readLines(args[0])
			if err != nil {
				return err
			}
			return a.printChange(c.ApplyUsers(ctx, client.UserLines{Lines: lines, Prune: prune}))
		}),
	}
	o.Flags(c)
	c.Flags().BoolVar(&prune, "prune", false, "also revoke the cluster's users that FILE doesn't name")
	return c
}

// readLines refuses a file with any wrong line, because leaving a line out could revoke its credential.
func readLines(file string) (lines []client.NewUser, _ error) {
	tokens, err := access.OpenTokens(file, zap.NewNop())
	if err != nil {
		return nil, command.Usage("%w", err)
	}
	for _, l := range tokens.Lines() {
		c := client.NewCredential{Role: string(l.Role), Hash: l.Hash, CAs: l.CAs, Issuer: l.Issuer, Subject: l.Subject}
		lines = append(lines, client.NewUser{Name: l.Name, Credential: c})
	}
	return lines, nil
}

func (a program) accessConfirm() *cobra.Command {
	var o command.Connection
	var revoke []string
	var configFile string
	c := &cobra.Command{
		Use: "confirm", Short: "Let the users count after a restore or a recovery", Args: cobra.NoArgs,
		Long: `A restore or a recovery goes back in time, and may bring back credentials that
were revoked or rotated since. So the new cluster serves only the admins of
token files, until one of them has checked "access list" and run this command.

With --config it needs no token, and works on the data directory of the stopped
first node. That node confirms the users when it starts.`,
		RunE: func(c *cobra.Command, args []string) error {
			if configFile != "" {
				return a.confirmOffline(configFile, atCommas(revoke))
			}
			return o.Asking(func(ctx context.Context, c *client.Client, _ []string) error {
				changed, err := c.ConfirmUsers(ctx, atCommas(revoke)...)
				if err == nil && a.Output != command.FormatJSON {
					_, _ = fmt.Fprintln(a.Out, "the users are confirmed")
				}
				return a.printChange(changed, err)
			})(c, args)
		},
	}
	o.Flags(c)
	c.Flags().StringArrayVar(&revoke, "revoke", nil, "revoke these `users` first, separated by commas")
	c.Flags().StringVar(&configFile, "config", "", "configuration `file` of the stopped node")
	return c
}

func (a program) confirmOffline(configFile string, revoke []string) error {
	target, err := targetOf(configFile)
	if err != nil {
		return err
	}
	if err := recovery.ConfirmUsers(target, revoke); err != nil {
		return err
	}
	result := struct {
		NodeID uint64 `json:"node_id"`
	}{target.NodeID}
	return a.Print(result, func(b *bytes.Buffer) { fmt.Fprintf(b, "node %d confirms the users when it starts\n", target.NodeID) })
}
