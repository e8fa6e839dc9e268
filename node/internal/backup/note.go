package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/backups/policy"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// noteKey is a stored format: the configuration key whose value is the note, as JSON.
const noteKey = actors.ReservedPrefix + "backup/schedule"

// claimsMax is how many attempts without a point the note remembers.
const claimsMax = 64

// conflictsMax is how often a change of the note begins again because another has come first.
const conflictsMax = 4

// note is what the metadata know of the schedule. It orders the attempts, also those of a node that no
// longer leads, and lets each node show the status.
type note struct {
	// Cluster is the id of the cluster that wrote it. A restore brings along the note of another.
	Cluster string `json:"cluster"`
	// Series is the folder in the bucket.
	Series string `json:"series"`
	// Ticket is that of the latest attempt, which alone may change the note, except by taking the next.
	Ticket uint64 `json:"ticket"`
	// Claims has the tokens of the attempts since Point. Their manifests may exist.
	Claims []uint64 `json:"claims,omitempty"`
	// Point is the name of the newest point that all later attempts see.
	Point string `json:"point,omitempty"`
	// Unswept says that a sweep is due or has failed. Incomplete is how feature level 4 says that
	// Point lacks an object.
	Unswept    bool `json:"unswept,omitempty"`
	Incomplete bool `json:"incomplete,omitempty"`
	// Error says why there is no newer point, or why the last sweep has failed.
	Error string `json:"error,omitempty"`

	// The oldest notes lack the following fields. The next attempt and check fill them in.

	Policy policy.Settings `json:"policy,omitzero"`
	// Encrypted says that the latest attempt encrypts. A restored cluster inherits it.
	Encrypted bool `json:"encrypted,omitempty"`
	// Waived says that an operator lets the next point be unencrypted.
	Waived bool `json:"waived,omitempty"`
	// Renew is the highest ticket of the points whose chains must not be continued.
	Renew  uint64 `json:"renew,omitempty"`
	Losses losses `json:"losses,omitzero"`
	Checks checks `json:"checks,omitzero"`

	Wiped wiped    `json:"wiped,omitzero"`
	Logs  logsNote `json:"logs,omitzero"`
}

func (n *note) encryption() policy.Encryption {
	switch {
	case n.Waived:
		return policy.Waived
	case n.Encrypted:
		return policy.Required
	}
	return policy.Preferred
}

// claim takes the next ticket for an attempt under a policy.
func (n *note) claim(token uint64, p policy.Settings, encrypts bool) {
	if n.Incomplete {
		n.Incomplete, n.Renew = false, n.Ticket
	}
	n.Ticket++
	n.Logs.Upload = client.BackupUpload{}
	n.Claims = append(n.Claims[max(len(n.Claims)+1-claimsMax, 0):], token)
	switch {
	case !n.Policy.IsZero() && n.Policy.To != p.To:
		n.moveOn()
	case n.Losses.Since == 0:
		n.Losses.Since, n.Checks.Wanted = cmp.Or(n.newest().Ticket, n.Ticket), true
	}
	n.Policy, n.Encrypted = p, encrypts
}

// newest returns the zero Name if there is no point.
func (n *note) newest() points.Name {
	if name, ok := points.ParseName(n.Point); ok {
		return name
	}
	return points.Name{}
}

// noteQuery is answered with what [decodeNote] reads.
func noteQuery() *metadata.GetConfig { return &metadata.GetConfig{Key: noteKey} }

// decodeNote returns the note with the revision of its key. One that can't be used counts as none. The
// points in the bucket then look like those of another cluster, and are left alone.
func decodeNote(answer *consensus.Answer, err error, clusterID string) (_ *note, revision uint64, _ error) {
	entry, err := consensus.Reply[*metadata.ConfigEntry](answer, err)
	if err != nil && !isRefusedAs(err, metadata.ReasonNotFound) {
		return nil, 0, fmt.Errorf("read the metadata: %w", err)
	}
	n := &note{}
	if json.Unmarshal(entry.GetValue(), n) != nil || n.Cluster != clusterID || n.Series == "" {
		n = &note{Cluster: clusterID, Series: clusterID, Encrypted: n.Encrypted}
	}
	return n, entry.GetRevision(), nil
}

func isRefusedAs(err error, reason string) bool {
	refusal, ok := errors.AsType[*consensus.Error](err)
	return ok && refusal.Reason == reason
}

func (c *cluster) readNote(ctx context.Context) (_ *note, revision uint64, _ error) {
	answer, err := ask[*consensus.Answer](ctx, c, c.self.replica(c.own), consensus.NewQuery(noteQuery()), answerTimeout)
	return decodeNote(answer, err, c.cfg.ClusterID())
}

// changeNote writes what change makes of the note. It calls change again if somebody else has written in between.
func (c *cluster) changeNote(ctx context.Context, change func(*note) error) (*note, error) {
	for conflicts := 0; ; conflicts++ {
		n, revision, err := c.readNote(ctx)
		if err == nil {
			err = change(n)
		}
		if err != nil {
			return nil, err
		}
		n.Losses.tidy(n.newest().Oldest)
		n.Logs.tidy(n.newest().Oldest)
		value, _ := json.Marshal(n) // it has only strings, numbers and truth values
		write := consensus.NewPropose(&metadata.SetConfig{Key: noteKey, Value: value, ExpectedRevision: &revision})
		_, err = ask[*consensus.Proposed](ctx, c, c.self.replica(c.own), write, answerTimeout)
		if err == nil {
			return n, nil
		}
		if !isRefusedAs(err, metadata.ReasonRevisionMismatch) || conflicts == conflictsMax {
			return nil, fmt.Errorf("write to the metadata: %w", err)
		}
	}
}
