package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// emailModel checks the unique index. No program is asked to accept two addresses that differ only in case,
// so every duplicate is the runtime's fault.
type emailModel struct{ *memberModel }

// The traders compete for the addresses of these names.
var contestedNames = []string{"Info", "Sales", "help"}

// move lets a trader take an address that may be free, by a request or within a transaction.
func (m emailModel) move(ctx context.Context, n shopNode) error {
	changes := m.drawTransfer(n.release.has(withVouchers))
	changes = changes[:1+m.rand.IntN(len(changes))]
	names := append([]string{changes[0].Key}, contestedNames...)
	choice := m.rand.IntN(len(names))
	changes[0].Email = emailOf(names[choice])
	err := m.send(ctx, n, changes...)
	m.Sometimes("deployments: a key takes a unique value", err == nil)
	if choice > 0 && n.members.byEmail.Violated(err) {
		return nil
	}
	return err
}

func (m emailModel) anyResident() string { return shopResidents[m.rand.IntN(len(shopResidents))] }

// intrude lets a trader ask for the address of a resident.
func (m emailModel) intrude(ctx context.Context, n shopNode) error {
	resident := m.anyResident()
	c := memberChange{Key: m.anyTrader(), Email: emailOf(resident)}
	if m.rand.IntN(4) == 0 {
		c.Email, c.IfLowerCase = strings.ToUpper(c.Email), true
	}
	err := m.send(ctx, n, c)
	m.Require(shopUnique, err != nil, "%s has taken %s from %s", c.Key, c.Email, resident)
	if n.members.byEmail.Violated(err) || errors.Is(err, errCaseMatters) {
		return nil
	}
	return err
}

func (m emailModel) lookUp(ctx context.Context, n shopNode) error {
	resident := m.anyResident()
	value := n.release.unique(emailOf(resident))
	owner, err := n.members.byEmail.Lookup(ctx, n, value)
	m.Require(shopUnique, err != nil || owner == resident, "release %v finds that %s belongs to %q, want %s", n.release, value, owner, resident)
	return err
}

// emailTenure says that a key took an address no later than from, and gave it up no earlier than to.
type emailTenure struct {
	key, email string
	from, to   time.Duration
}

// checkTenures finds two keys that had the same address at any time, even if no read has seen that.
func (m emailModel) checkTenures(logs map[string][]int) {
	var all []emailTenure
	for _, key := range slices.Concat(shopResidents, shopTraders) {
		from, to := unanswered, unanswered
		for _, number := range slices.Backward(logs[key]) {
			call := m.calls[number-1]
			from = min(from, call.answered)
			if email := call.changes[key].Email; email != "" {
				all, to = append(all, emailTenure{key, email, from, to}), call.began
			}
		}
	}
	for i, a := range all {
		for _, b := range all[:i] {
			overlap := a.key != b.key && strings.EqualFold(a.email, b.email) && a.from <= b.to && b.from <= a.to
			m.Require(shopUnique, !overlap, "%s had %s from %v to %v, and %s from %v to %v", a.key, a.email, a.from, a.to, b.key, b.from, b.to)
		}
	}
}

// audit compares all values with a scan. Then the index must accept a free value, and refuse a taken one.
func (m emailModel) audit(ctx context.Context, n shopNode) error {
	before, err := m.scan(ctx, n)
	if err != nil {
		return err
	}
	owners := map[string]string{}
	for key, state := range before {
		owners[n.release.unique(state.Email)] = key
	}
	var wrong []string
	for _, name := range slices.Concat(shopResidents, shopTraders, contestedNames) {
		for _, value := range slices.Compact([]string{emailOf(name), strings.ToLower(emailOf(name))}) {
			owner, err := n.members.byEmail.Lookup(ctx, n, value)
			if err != nil {
				return err
			}
			if owner != owners[value] {
				wrong = append(wrong, fmt.Sprintf("%s belongs to %q, want %q", value, owner, owners[value]))
			}
		}
	}
	if after, err := m.scan(ctx, n); err != nil || !reflect.DeepEqual(before, after) {
		return errors.Join(errMembersChange, err)
	}
	m.Require(shopUnique, len(wrong) == 0, "under release %v, %s", n.release, strings.Join(wrong, "; "))
	if err := m.send(ctx, n, memberChange{Key: shopTraders[0], Email: emailOf("Auditor")}); err != nil {
		return err
	}
	return m.intrude(ctx, n)
}
