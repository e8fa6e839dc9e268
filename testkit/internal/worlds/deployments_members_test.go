package worlds_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

var (
	// Residents never change after they have signed up, so only the runtime can bring their entries and values up to date.
	shopResidents = []string{"Ann", "Bob", "Cy", "Di", "ed", "flo"}
	// Traders move credit and change their addresses.
	shopTraders = []string{"t1", "t2", "t3", "t4", "t5"}
)

func emailOf(key string) string { return key + "@example.com" }

// memberModel checks the states of the members and the transactions between them.
type memberModel struct {
	*shopWorld
	calls     shopHistory[memberChange]
	residents []memberChange
}

func newMemberModel(s *shopWorld) *memberModel {
	m := &memberModel{shopWorld: s}
	for i, key := range shopResidents {
		m.residents = append(m.residents, memberChange{Key: key, Euros: i + 1, Email: emailOf(key)})
	}
	m.begin(m.residents)
	return m
}

// begin gives changes the number of a new call.
func (m *memberModel) begin(changes []memberChange) *shopCall[memberChange] {
	call := m.calls.begin(m.Now())
	for i := range changes {
		changes[i].Number = call.number
		call.changes[changes[i].Key] = changes[i]
	}
	return call
}

func (m *memberModel) signUp(ctx context.Context, n shopNode) error {
	err := ringactor.TransactWithID(ctx, n, "sign-up", n.steps(m.residents)...)
	if err == nil {
		m.calls[0].answered = m.Now()
	}
	return err
}

func (m *memberModel) anyTrader() string { return shopTraders[m.rand.IntN(len(shopTraders))] }

func (m *memberModel) drawTransfer(withVoucher bool) []memberChange {
	order, euros := m.rand.Perm(len(shopTraders)), 1+m.rand.IntN(5)
	changes := []memberChange{{Key: shopTraders[order[0]], Euros: euros}, {Key: shopTraders[order[1]], Euros: -euros}}
	if withVoucher {
		changes = append(changes, memberChange{Key: voucherKey, Euros: 1})
	}
	return changes
}

func (m *memberModel) transfer(ctx context.Context, n shopNode) error {
	err := m.send(ctx, n, m.drawTransfer(n.release.has(withVouchers))...)
	m.Sometimes("deployments: a transaction uses the new kind", err == nil && n.release.has(withVouchers))
	return err
}

// send makes one attempt at a request or a transaction.
func (m *memberModel) send(ctx context.Context, n shopNode, changes ...memberChange) (err error) {
	call := m.begin(changes)
	if len(changes) > 1 {
		_, err = m.transact(ctx, n, changes)
	} else {
		var got shopMember
		if got, err = n.members.change.Request(ctx, n, changes[0].Key, changes[0]); err == nil {
			m.check(changes[0].Key, got, call.began)
		}
	}
	call.end(ctx, m.Now(), err)
	return err
}

// transact returns the log of each key. A call must be in the logs of all its keys, or of none.
func (m *memberModel) transact(ctx context.Context, n shopNode, changes []memberChange) (map[string][]int, error) {
	steps, began := n.steps(changes), m.Now()
	if err := ringactor.Transact(ctx, n, steps...); err != nil {
		return nil, err
	}
	logs := map[string][]int{}
	for i, c := range changes {
		got := steps[i].(*ringactor.StepOf[shopMember]).Result()
		m.check(c.Key, got, began)
		logs[c.Key] = got.Log
	}
	for _, c := range changes {
		for _, number := range logs[c.Key] {
			for _, other := range changes {
				_, isPart := m.calls[number-1].changes[other.Key]
				m.Require(shopOnce, !isPart || slices.Contains(logs[other.Key], number), "%s has transaction %d, and %s lacks it", c.Key, number, other.Key)
			}
		}
	}
	return logs, nil
}

// after returns the state of a key after some calls, in cents.
func (m *memberModel) after(key string, log []int) shopMember {
	state := shopMember{Log: log}
	for _, number := range log {
		c := m.calls[number-1].changes[key]
		state.Email, state.Credit = cmp.Or(c.Email, state.Email), state.Credit+100*c.Euros
	}
	return state
}

// check takes a state in cents, from a read that began at a time.
func (m *memberModel) check(key string, got shopMember, began time.Duration) {
	err := m.calls.checkLog(key, got.Log, began)
	m.Require(shopOnce, err == nil, "%v", err)
	want := m.after(key, got.Log)
	m.Require(shopFields, got.Email == want.Email && got.Credit == want.Credit, "%s is %+v, want %+v", key, got, want)
}

// scan returns the states of all members, in cents.
func (m *memberModel) scan(ctx context.Context, n shopNode) (map[string]shopMember, error) {
	all, began := map[string]shopMember{}, m.Now()
	for found, err := range n.members.Scan(ctx, n) {
		if err != nil {
			return nil, err
		}
		all[found.Key] = found.State.inCents(n.release)
	}
	for _, key := range slices.Concat(shopResidents, shopTraders) {
		m.check(key, all[key], began)
	}
	return all, nil
}

// audit reads all keys in one transaction, which has to wait for any lock.
func (m *memberModel) audit(ctx context.Context, n shopNode) error {
	var reads []memberChange
	for _, key := range slices.Concat(shopResidents, shopTraders) {
		reads = append(reads, memberChange{Key: key})
	}
	if n.release.has(withVouchers) {
		reads = append(reads, memberChange{Key: voucherKey})
	}
	m.Sometimes("deployments: the new kind stays rolled back", (m.rollout.ever &^ n.release).has(withVouchers))
	logs, err := m.transact(ctx, n, reads)
	if err != nil {
		return fmt.Errorf("reading all members under release %v: %w", n.release, err)
	}
	emailModel{m}.checkTenures(logs)
	return m.transfer(ctx, n)
}
