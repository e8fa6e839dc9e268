// Package deploycheck finds out what deploying a program would do to the data of a running cluster. It only
// reads, and keeps one page of the cluster's data in memory at a time.
package deploycheck

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/messages/sharekind"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// Severity says what a finding means for the deployment.
type Severity string

// The severities.
const (
	Error     Severity = "error" // data would be lost or misread, or work would be stranded
	Warning   Severity = "warning"
	Unchecked Severity = "unchecked"
)

// Finding is one result of a check.
type Finding struct {
	Severity Severity `json:"severity"`
	Kind     string   `json:"kind,omitempty"`
	Message  string   `json:"message"`
	// Loss is set for an error that a deployment may accept.
	Loss Loss `json:"loss,omitempty"`
}

func (f Finding) String() string {
	if f.Kind == "" {
		return f.Message
	}
	return f.Kind + ": " + f.Message
}

// Report is the outcome of [Run].
type Report struct {
	OK       bool      `json:"ok"` // Err returns nil
	Kinds    int       `json:"kinds"`
	OpenRuns int       `json:"open_runs"`
	Findings []Finding `json:"findings"`

	failure error // of the first request that failed
}

// Count returns the number of findings with a severity.
func (r *Report) Count(s Severity) (n int) {
	for _, f := range r.Findings {
		if f.Severity == s {
			n++
		}
	}
	return n
}

// Err returns nil if the program may be deployed.
func (r *Report) Err() error {
	switch {
	case r.Count(Error) > 0:
		return &client.Error{Code: client.CodeRefused, Message: "deploying this program would lose data or strand work"}
	case r.failure != nil:
		return fmt.Errorf("the check is incomplete: %w", r.failure)
	}
	return nil
}

func (r *Report) add(f Finding) {
	if !slices.Contains(r.Findings, f) { // the cluster may run several programs
		r.Findings = append(r.Findings, f)
	}
}

type check struct {
	Report
	api      *client.Client
	own      []schema.Kind
	only     []string
	running  schema.Programs
	progress func(kind string, records int)
}

// Run compares the kinds and topics of a program with those of a cluster. If only isn't empty, it looks at just these kinds.
// It calls progress with the number of records that it has read since the last call.
func Run(ctx context.Context, api *client.Client, program []ringactor.Kind, only []string, progress func(kind string, records int)) (*Report, error) {
	c := &check{Report: Report{Findings: []Finding{}}, api: api, own: ringactor.InspectProgram(program), only: only, progress: progress}
	kinds, err := c.listKinds(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.readPrograms(ctx); err != nil {
		return nil, err
	}
	for i := range kinds {
		c.forKind(kinds[i].Name).run(ctx, kinds[i].Type)
	}
	if len(only) == 0 {
		c.checkTopics(ctx, program)
	}
	c.Kinds, c.OK = len(kinds), c.Err() == nil
	return &c.Report, ctx.Err()
}

func (c *check) covers(kind string) bool { return len(c.only) == 0 || slices.Contains(c.only, kind) }

func (c *check) listKinds(ctx context.Context) (all []client.KindStatus, _ error) {
	for after := ""; ; after = all[len(all)-1].Name {
		page, err := c.api.Kinds(ctx, client.ListOptions{After: after})
		if err != nil {
			return nil, err
		}
		all = append(all, page.Kinds...)
		if !page.More || len(page.Kinds) == 0 {
			break
		}
	}
	for _, name := range c.only {
		if schema.Find(c.own, name) == nil && !slices.ContainsFunc(all, func(k client.KindStatus) bool { return k.Name == name }) {
			return nil, &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("neither the cluster nor this program has a kind %.100q", name)}
		}
	}
	// The kinds of Kafka's groups come with a node's configuration, and the ledger with its topics, so no program declares them.
	isBuiltIn := func(name string) bool {
		return name == kafkagroups.KindName || name == kafkagroups.KeeperName || name == sharekind.Name || name == ledger.KindName
	}
	return slices.DeleteFunc(all, func(k client.KindStatus) bool { return !c.covers(k.Name) || isBuiltIn(k.Name) }), nil
}

func (c *check) readPrograms(ctx context.Context) error {
	encoded, err := c.api.Programs(ctx)
	if errors.Is(err, client.CodeNotFound) {
		c.add(Finding{Severity: Unchecked, Message: "the types were not compared, because the node is too old to describe them. Use CheckSchema in a test."})
		return nil
	}
	if err == nil {
		err = json.Unmarshal(encoded, &c.running)
	}
	if len(c.running.Unknown) > 0 {
		c.add(Finding{Severity: Unchecked, Message: fmt.Sprintf("the types of %s are unknown. Nodes that are down or too old don't describe them.", plural.Nodes(c.running.Unknown))})
	}
	return err
}

// kindCheck checks one kind of the cluster.
type kindCheck struct {
	*check
	name string
	data client.Durable
	next *schema.Kind   // nil if the program lacks it
	old  []*schema.Kind // in the running programs that may serve it

	accepted schema.Accepted
}

func (c *check) forKind(name string) *kindCheck {
	k := &kindCheck{check: c, name: name, data: c.api.Durable(name), next: schema.Find(c.own, name)}
	for _, stored := range c.running.Accepted {
		if stored.Kind == name {
			var err error
			k.accepted, err = schema.DecodeAccepted(stored.Types)
			k.tried("accepted types", err)
		}
	}
	for _, p := range c.running.Programs {
		if old := schema.Find(p.Kinds, name); old != nil && len(k.accepted.Conflicts(old)) == 0 {
			k.old = append(k.old, old)
		}
	}
	return k
}

func (k *kindCheck) say(s Severity, format string, args ...any) {
	k.add(Finding{Severity: s, Kind: k.name, Message: fmt.Sprintf(format, args...)})
}

// tried notes a part that could not be read. The other parts are still checked.
func (k *kindCheck) tried(what string, err error) {
	if err != nil {
		k.say(Unchecked, "its %s could not be read: %v", what, err)
		k.failure = cmp.Or(k.failure, err)
	}
}

func (k *kindCheck) run(ctx context.Context, kindType string) {
	isUnserved := len(k.old)+len(k.running.Unknown) == 0 && len(k.running.Programs) > 0 // as after a rollback
	switch isDurable := kindType == "durable"; {
	case isDurable && isUnserved && k.next == nil:
		k.say(Warning, "neither this program nor a running one has the kind. Delete it if you no longer need its data.")
	case isDurable && isUnserved && k.next.Durable:
		k.checkAccepted()
		k.say(Unchecked, "no node runs the kind at the moment, so its data can't be read.")
	case k.next == nil && isDurable:
		k.tried("figures", k.checkGone(ctx))
	case k.next == nil:
		k.say(Warning, "this program lacks the kind, so its requests will fail.")
	case isDurable != k.next.Durable:
		k.say(Error, "the kind has the type %s in the cluster, and another one in this program. Give the new kind another name.", kindType)
	case kindType == "machine":
		k.say(Unchecked, "a state machine doesn't describe its commands and snapshots.")
	case isDurable:
		k.checkAccepted()
		k.checkTypes()
		k.checkData(ctx)
	}
}

func (k *kindCheck) checkData(ctx context.Context) {
	k.tried("states", k.checkVersions(ctx))
	k.tried("indexes", k.checkIndexes(ctx))
	k.tried("pending work", k.checkPending(ctx))
	k.tried("runs", k.checkRuns(ctx))
}
