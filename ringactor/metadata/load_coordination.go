package metadata

import "fmt"

func (s *draft) loadCoordination(c *Coordination) error {
	if err := checkText("cluster id", c.Cluster, true); err != nil {
		return err
	}
	s.putCoordination(c)
	return nil
}

func (s *draft) loadLease(x *Lease) error {
	if err := (&GrantLease{TtlMs: x.TtlMs, Name: x.Name, Owner: x.Owner}).validate(); err != nil {
		return err
	}
	if x.Id == 0 || x.Id > s.Coordination().GetLast() || x.RemainingMs > x.TtlMs {
		return refuse(ReasonInvalid, "lease %d was never granted, or has %d of %d ms left", x.Id, x.RemainingMs, x.TtlMs)
	}
	s.putLease(x)
	return nil
}

func (s *draft) loadClaim(c *Claim) error {
	if err := (&AcquireLock{Lock: c.Lock, Limit: c.Limit, Value: c.Value}).validate(); err != nil {
		return err
	}
	first, before := s.firstClaim(c.Lock), s.queueLength(c.Lock)
	switch {
	case s.Lease(c.Lease) == nil || s.claimOf(c.owned()) != nil:
		return refuse(ReasonInvalid, "a claim of lock %q has no lease, or exists twice", c.Lock)
	case c.Ticket == 0 || max(c.Ticket, c.Token) > s.Coordination().GetLast():
		return refuse(ReasonInvalid, "lock %q has ticket %d with token %d, which were never given out", c.Lock, c.Ticket, c.Token)
	case first != nil && first.Limit != c.Limit, (c.Token != 0) != (before < int(c.Limit)):
		return refuse(ReasonInvalid, "the holders of lock %q are not the first %d of its queue", c.Lock, c.Limit)
	case before >= maxLockClaims:
		return refuse(ReasonLimit, "more than %d claims of lock %q", maxLockClaims, c.Lock)
	}
	s.addClaim(c)
	return nil
}

// verifyLeasedKeys runs last, because a snapshot has the keys before the leases.
func (l *loader) verifyLeasedKeys() error {
	for k := range treeOf(l.state.leasedKeys).All() {
		if l.state.Lease(k.lease) == nil {
			return fmt.Errorf("%w: key %q belongs to lease %d, which does not exist", errSnapshot, k.name, k.lease)
		}
	}
	return nil
}
