package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

var shopGuests = []string{"Gil", "Hal"}

// guestModel checks keys that expire while their state, their index and their unique index change versions.
type guestModel struct {
	*shopWorld
	calls shopHistory[memberChange]
}

func (m *guestModel) visit(ctx context.Context, n shopNode) error {
	key, call := shopGuests[m.rand.IntN(len(shopGuests))], m.calls.begin(m.Now())
	call.changes[key] = memberChange{Number: call.number, Euros: 1, Email: emailOf(key)}
	got, err := n.guests.change.Request(ctx, n, key, call.changes[key])
	call.end(ctx, m.Now(), err)
	if err != nil {
		return err
	}
	m.Require(shopFields, got.Credit == 100*len(got.Log), "the guest %s is %+v", key, got)
	for _, earlier := range m.calls {
		if _, isForKey := earlier.changes[key]; isForKey && earlier.answered < call.began && !slices.Contains(got.Log, earlier.number) {
			age := m.calls[got.Log[0]-1].answered - earlier.began
			age = min(age, m.Now()-earlier.began)
			m.Require(shopExpiry, age >= guestLifetime-100*time.Millisecond, "%s has lost visit %d within %v", key, earlier.number, age)
		}
	}
	return nil
}

// audit runs no turn of a guest, because that would make it expire.
func (*guestModel) audit(ctx context.Context, n shopNode) error {
	for guest, err := range n.guests.Scan(ctx, n) {
		return errors.Join(err, fmt.Errorf("the guest %q has not expired", guest.Key))
	}
	if count, err := n.guests.byCredit.Count(ctx, n); err != nil || count > 0 {
		return errors.Join(err, fmt.Errorf("the guests have %d entries", count))
	}
	for _, key := range shopGuests {
		for _, value := range []string{emailOf(key), withLowerCase.unique(emailOf(key))} {
			if owner, err := n.guests.byEmail.Lookup(ctx, n, value); err != nil || owner != "" {
				return errors.Join(err, fmt.Errorf("%s belongs to %q", value, owner))
			}
		}
	}
	return nil
}
