package limits

import "container/list"

// Permit lets one attempt run. The methods of nil do nothing, for attempts under no limit. Safe for
// concurrent use.
type Permit struct {
	Tenant string

	pool    *Pool
	account *account
	claim   *claim
	place   *list.Element // in Pool.permits, nil once the permit is released
	used    bool
	revoked bool
	cancel  func()
}

// Use marks the permit as used, which counts one start against the rate. The caller must call Release when the
// attempt's function has returned.
func (p *Permit) Use() {
	if p == nil {
		return
	}
	p.pool.mu.Lock()
	defer p.pool.mu.Unlock()
	p.used = true
	p.pool.started++
	p.pool.unused--
}

// OnRevoke sets the function that ends the attempt if the node's lease lapses, or has lapsed.
func (p *Permit) OnRevoke(cancel func()) {
	if p == nil {
		return
	}
	p.pool.mu.Lock()
	defer p.pool.mu.Unlock()
	p.cancel = cancel
	if p.revoked {
		cancel()
	}
}

// revoke invalidates the permit, and reports whether that has cancelled a running attempt.
func (p *Permit) revoke() bool {
	ends := !p.revoked && p.cancel != nil
	p.revoked = true
	if ends {
		p.cancel()
	}
	return ends
}

// Release frees the slot, and reports whether the permit was revoked before.
func (p *Permit) Release() (revoked bool) {
	if p == nil {
		return false
	}
	p.pool.mu.Lock()
	defer p.pool.mu.Unlock()
	p.release()
	return p.revoked
}

func (p *Permit) release() {
	if p.place == nil {
		return
	}
	p.pool.permits.Remove(p.place)
	p.place = nil
	if !p.used {
		p.pool.unused--
	}
	p.account.held--
	if p.account.held == 0 {
		p.pool.holding.Remove(p.account.inHolding)
	}
	p.pool.forgetIfEmpty(p.account)
	p.pool.touch()
}
