package worlds_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// revoke is an operator who takes leases from their holders, mostly those with a claim.
func (l *lockLoad) revoke(ctx context.Context, n *node.Node) error {
	for l.pause(ctx, 6*time.Second) {
		table := l.View().Table()
		candidates := slices.Collect(table.Leases())
		for _, name := range []string{guard, pool} {
			for claim := range table.Claims(name) {
				candidates = append(candidates, table.Lease(claim.GetLease()))
			}
		}
		if len(candidates) == 0 {
			continue
		}
		lease := candidates[l.rand.IntN(len(candidates))]
		id := lease.GetId()
		if _, again := l.revoked[id]; !again {
			l.revoked[id] = 0
		}
		_, err := consensus.Reply[*consensus.Proposed](live.Ask(ctx, n.System(), n.Group(), consensus.NewPropose(&metadata.RevokeLease{Id: id})))
		if l.Sometimes("an operator revokes a lease", err == nil); err == nil {
			ttl := time.Duration(lease.GetTtlMs()) * time.Millisecond
			l.revoked[id] = l.Now() + ttl + ttl/20
		}
	}
	return nil
}

func (l *lockLoad) isRevoked(lease uint64) bool {
	_, revoked := l.revoked[lease]
	return revoked
}

// checkRevoked checks that a revoked lease is gone, and that no later keep-alive was confirmed.
func (l *lockLoad) checkRevoked(v testkit.View) error {
	for _, lease := range l.leases {
		end := l.revoked[lease.ID()]
		if end == 0 || v.Now() <= end || l.over {
			continue
		}
		if left := lease.Remaining(); left > 0 || v.Table().Lease(lease.ID()) != nil {
			return fmt.Errorf("lease %d was revoked, and its holder counts on %v more; the metadata have %v", lease.ID(), left, v.Table().Lease(lease.ID()))
		}
	}
	return nil
}

// checkOwners checks that claims and keys end in the same step as their lease.
func (l *lockLoad) checkOwners(state metadata.State) {
	const invariant = "coordination: nothing outlives its lease"
	for _, name := range []string{guard, pool} {
		for claim := range state.Claims(name) {
			l.Require(invariant, state.Lease(claim.GetLease()) != nil, "%v is left", claim)
		}
	}
	for id := range l.revoked {
		l.Require(invariant, state.Lease(id) != nil || state.Config(holderKey(id)) == nil, "the key of a revoked lease is left")
	}
}

func holderKey(lease uint64) string { return fmt.Sprint(watchedPrefix, "holder/", lease) }
