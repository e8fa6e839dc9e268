package manager

import (
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/messages/ledger"
	"github.com/hupe1980/rivven-cluster/internal/messages/sharekind"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Every node that stores topics can run the ledger of transactions, but none announces it, or the controller would create it at
// once. Instead the controller adds it to those nodes' kinds when the cluster begins to use transactions. From then on it is a
// kind like any other.

// minLedgerReplicas is the ledger's replication factor, unless topics get a higher one by default.
const minLedgerReplicas = 3

func isLedger(k Kind) bool { return k.Name == ledger.KindName }

// announceable returns the kinds that a node tells the cluster about.
func announceable(kinds []Kind) []Kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k Kind) bool { return isLedger(k) || k.Name == sharekind.Name })
}

// withUnannounced adds the kinds that are created on first use to those that a member has announced.
func (m *manager) withUnannounced(member *membership.Member, kinds []*metadata.Kind) []*metadata.Kind {
	return m.withShares(m.withLedger(member, kinds))
}

func usesShares(state metadata.State) bool { return state.Config(sharekind.UseKey) != nil }

// withShares does for the kind of Kafka's share groups what withLedger does for the ledger.
func (m *manager) withShares(kinds []*metadata.Kind) []*metadata.Kind {
	byName := func(k *metadata.Kind, name string) int { return strings.Compare(k.Name, name) }
	companion, servesKafka := slices.BinarySearchFunc(kinds, sharekind.Companion, byName)
	at, isListed := slices.BinarySearchFunc(kinds, sharekind.Name, byName)
	if !servesKafka || isListed || !usesShares(m.cache.state) {
		return kinds
	}
	return slices.Insert(slices.Clone(kinds), at, &metadata.Kind{
		Name: sharekind.Name, Type: metadata.KindDurable, Partitions: 1, AutoSplit: true,
		ReplicationFactor: kinds[companion].ReplicationFactor,
	})
}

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
