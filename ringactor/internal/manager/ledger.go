package manager

import (
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Every node that stores topics can run the ledger of transactions, but none announces it, or the controller would create it at
// once. Instead the controller adds it to those nodes' kinds when the cluster begins to use transactions. From then on it is a
// kind like any other.

// minLedgerReplicas is the ledger's replication factor, unless topics get a higher one by default.
const minLedgerReplicas = 3

func isLedger(k Kind) bool { return k.Name == ledger.KindName }

// announceable returns the kinds that a node tells the cluster about.
func announceable(kinds []Kind) []Kind { return slices.DeleteFunc(slices.Clone(kinds), isLedger) }

// withLedger adds the ledger to the kinds that a member has announced, if that member should run it.
func (m *manager) withLedger(member *membership.Member, kinds []*metadata.Kind) []*metadata.Kind {
	if !m.cache.state.UsesTransactions() || member.GetTags()[TagTopics] == "" {
		return kinds
	}
	at, isListed := slices.BinarySearchFunc(kinds, ledger.KindName, func(k *metadata.Kind, name string) int { return strings.Compare(k.Name, name) })
	if isListed {
		return kinds
	}
	factor := max(m.cfg.ReplicationFactor, minLedgerReplicas)
	return slices.Insert(slices.Clone(kinds), at, &metadata.Kind{Name: ledger.KindName, Type: metadata.KindDurable, Partitions: 1, ReplicationFactor: uint32(factor)})
}
