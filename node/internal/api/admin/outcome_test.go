package admin_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// closingAfterOneChange lets the metadata group take one change, and shut down then.
func closingAfterOneChange() func(any) any {
	hasChanged := false
	return func(m any) any {
		if hasChanged {
			return closing(m)
		}
		switch m.(type) {
		case *consensus.Propose, *consensus.ChangeMembership:
			hasChanged = true
		}
		return nil
	}
}

// losingChanges leaves the outcome of each change to a group unknown.
func losingChanges(m any) any {
	switch m.(type) {
	case *consensus.Propose, *consensus.ChangeMembership:
		return consensus.NewFailed(consensus.CodeUnknownOutcome, "", nil)
	}
	return nil
}

func TestOnlyAWriteWithoutEffectIsReportedAsSuch(t *testing.T) {
	for _, c := range []struct {
		request string
		fault   func(any) any
		want    client.Code
	}{
		{"PUT /v1/blocked/2", closingAfterOneChange(), client.CodeUnknownOutcome},
		{"PUT /v1/blocked/9", closing, client.CodeShuttingDown}, // it is no member of the group
		{"PUT /v1/members/2/drain", closingAfterOneChange(), client.CodeUnknownOutcome},
		{"PUT /v1/members/2/drain", closing, client.CodeShuttingDown},
		{"POST /v1/wipe", closingAfterOneChange(), client.CodeUnknownOutcome},
		{"POST /v1/wipe", closing, client.CodeShuttingDown},
		{"POST /v1/raft/meta/members?change=demote&node=1", losingChanges, client.CodeUnknownOutcome},
		{"POST /v1/backup/renew", losingChanges, client.CodeUnknownOutcome},
	} {
		w := newWorld(t)
		schedule := fmt.Appendf(nil, `{"cluster":%q,"series":"s","ticket":1}`, w.cfg.Self.ClusterID())
		w.setUp(t, &metadata.SetConfig{Key: "cluster$backup/schedule", Value: schedule})
		w.on(c.fault)
		method, path, _ := strings.Cut(c.request, " ")
		_, body := request{method: method, path: path}.do(t, w.url)
		var got client.Error
		if json.Unmarshal([]byte(body), &got) != nil || got.Code != c.want {
			t.Errorf("%s: got %s, want the code %s", c.request, body, c.want)
		}
	}
}

func TestAnUnknownOutcomeCountsAmongJoinedErrors(t *testing.T) {
	for _, first := range []error{
		&partition.Error{Code: partition.CodeUnavailable}, &consensus.Error{Code: consensus.CodeNotLeader},
		&client.Error{Code: client.CodeBusy}, partition.ErrOverBudget,
	} {
		for _, unknown := range []error{partition.ErrUnknownOutcome, &client.Error{Code: client.CodeUnknownOutcome}} {
			if got := backend.APIError(errors.Join(first, unknown)).Code; got != client.CodeUnknownOutcome {
				t.Errorf("%T joined with %T has the code %s", first, unknown, got)
			}
		}
	}
	read := &client.Error{Code: client.CodeTimeout, Cause: consensus.ErrUnknownOutcome}
	if got := backend.APIError(fmt.Errorf("read: %w", read)).Code; got != client.CodeTimeout {
		t.Errorf("a read that has timed out has the code %s", got)
	}
}
