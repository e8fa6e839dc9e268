// Package fairshare keeps one user from taking all of something that several share, without a quota for each.
//
// What a user keeps, such as groups or partitions, is never taken away again. So [Allows] refuses the large users
// before the small ones. What a user only holds for a moment is given out by [Turns].
package fairshare

import (
	"context"
	"sync"
)

// Most returns what all users can have together, which is the limit and a reserve of a quarter on top.
func Most(limit int) int { return limit + limit/4 }

// Allows reports whether a user who holds some of a total may take more. Up to the limit everybody may. Of the reserve
// beyond it, a user may only use the part that the others have of the new total.
//
// Say that the limit is 1,000, so the reserve is 250. A user who has everything is refused at 1,000. A second user can
// then take 207, because 1,000 of 1,207 belong to others, and that part of the reserve is 207. A third gets 35 of the
// remaining 43. A large user is always refused before a smaller one, and never takes the last of the reserve.
func Allows(limit, total, held, more int) bool {
	after := int64(total) + int64(more)
	beyond, reserve, others := after-int64(limit), int64(Most(limit)-limit), int64(total-held)
	return beyond <= 0 || beyond <= reserve && beyond*after <= reserve*others
}

// A Counter knows how much each user holds. The zero value is ready, and it is safe for concurrent use.
type Counter struct {
	mu     sync.Mutex
	total  int
	byUser map[string]int
}

// Allows applies [Allows] to a user.
func (c *Counter) Allows(limit int, user string, more int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Allows(limit, c.total, c.byUser[user], more)
}

// TryAdd adds to what a user holds if that is allowed.
func (c *Counter) TryAdd(limit int, user string, more int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !Allows(limit, c.total, c.byUser[user], more) {
		return false
	}
	c.add(user, more)
	return true
}

// Add ignores the limit. A negative amount gives back.
func (c *Counter) Add(user string, amount int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.add(user, amount)
}

func (c *Counter) add(user string, amount int) {
	if c.byUser == nil {
		c.byUser = map[string]int{}
	}
	c.total += amount
	c.byUser[user] += amount
	if c.byUser[user] == 0 {
		delete(c.byUser, user)
	}
}

// Of returns what a user holds.
func (c *Counter) Of(user string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byUser[user]
}

// Total returns what all users hold.
func (c *Counter) Total() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.total
}

type userKey struct{}

// WithUser says for whom a request is served.
func WithUser(ctx context.Context, user string) context.Context {
	return context.WithValue(ctx, userKey{}, user)
}

// UserOf returns that user, or "".
func UserOf(ctx context.Context) string {
	user, _ := ctx.Value(userKey{}).(string)
	return user
}
