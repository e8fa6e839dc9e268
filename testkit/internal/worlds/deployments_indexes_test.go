package worlds_test

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// creditModel checks the index over the field that the migration multiplies.
type creditModel struct{ *memberModel }

// find returns the keys whose credit is in a range of euros. It asks in the unit of the node's program.
func (m creditModel) find(ctx context.Context, n shopNode, least, most int) (keys []string, _ error) {
	least, most = least*n.release.euro(), most*n.release.euro()
	began, last := m.Now(), least
	for found, err := range n.members.byCredit.Find(ctx, n, ringactor.AtLeast(least), ringactor.AtMost(most)) {
		if err != nil {
			return nil, err
		}
		credit := found.State.Credit
		m.Require(shopIndexed, last <= credit && credit <= most, "release %v asks for %d to %d, and finds %s with %d after %d", n.release, least, most, found.Key, credit, last)
		m.check(found.Key, found.State.inCents(n.release), began)
		keys, last = append(keys, found.Key), credit
	}
	for _, key := range slices.Concat(shopResidents, shopTraders) {
		if log, isSettled := m.calls.settledLog(key, began); isSettled {
			credit := m.after(key, log).Credit / 100 * n.release.euro()
			matches := len(log) > 0 && least <= credit && credit <= most
			m.Require(shopIndexed, slices.Contains(keys, key) == matches, "release %v asks for %d to %d, and finds %v; %s has %d", n.release, least, most, keys, key, credit)
		}
	}
	return keys, nil
}

func (m creditModel) query(ctx context.Context, n shopNode) error {
	least := m.rand.IntN(10) - 4
	_, err := m.find(ctx, n, least, least+m.rand.IntN(8))
	m.Sometimes("deployments: a query is answered after the migration", err == nil && n.release.has(withCents))
	return err
}

var errMembersChange = errors.New("the members still change")

func (m creditModel) audit(ctx context.Context, n shopNode) error {
	const beyondAll = 10_000
	before, err := m.scan(ctx, n)
	if err != nil {
		return err
	}
	low, lowErr := m.find(ctx, n, -beyondAll, 2)
	high, highErr := m.find(ctx, n, 3, beyondAll)
	count, countErr := n.members.byCredit.Count(ctx, n)
	after, err := m.scan(ctx, n)
	if err = errors.Join(lowErr, highErr, countErr, err); err != nil {
		return err
	}
	if !reflect.DeepEqual(before, after) {
		return errMembersChange
	}
	found := slices.Sorted(slices.Values(slices.Concat(low, high)))
	m.Require(shopIndexed, count == len(after) && slices.Equal(found, slices.Sorted(maps.Keys(after))), "the index has %v and counts %d, and a scan has %v", found, count, after)
	return nil
}
