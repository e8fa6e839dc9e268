package limits

import (
	"cmp"
	"fmt"
	"time"
)

// Bounds of a [Rule].
const (
	// MaxRunning also applies to a rule without Running, because it bounds the size of an Exchange.
	MaxRunning = 1 << 16
	MaxStarts  = 1_000_000_000
	MinPer     = time.Millisecond
	MaxPer     = 31 * 24 * time.Hour
)

// Limit is a limit as a program declares it.
type Limit struct {
	Name string
	Rule Rule
	// Fault says what is wrong with the declaration, for the validation of the kinds that use it.
	Fault string
}

// Rule holds the values of a limit. A value of 0 means no bound.
type Rule struct {
	Running, PerTenant int
	// At most Starts attempts may start in any period of length Per.
	Starts int
	Per    time.Duration
}

// Validate returns an error if a value of the rule is out of range.
func (r Rule) Validate() error {
	switch {
	case min(r.Running, r.PerTenant) < 0 || max(r.Running, r.PerTenant) > MaxRunning:
		return fmt.Errorf("it allows %d running attempts, and %d for a tenant: want 1 to %d", r.Running, r.PerTenant, MaxRunning)
	case (r.Starts != 0 || r.Per != 0) && (r.Starts < 1 || r.Starts > MaxStarts || r.Per < MinPer || r.Per > MaxPer):
		return fmt.Errorf("its rate is %d in %v: want 1 to %d, in %v to %v", r.Starts, r.Per, MaxStarts, MinPer, MaxPer)
	}
	return nil
}

// With returns r with each value replaced that is not 0 in o.
func (r Rule) With(o Rule) Rule {
	return Rule{cmp.Or(o.Running, r.Running), cmp.Or(o.PerTenant, r.PerTenant), cmp.Or(o.Starts, r.Starts), cmp.Or(o.Per, r.Per)}
}

// stricter combines two rules by taking the stricter of each value.
func (r Rule) stricter(o Rule) Rule {
	lower := func(a, b int) int { return min(cmp.Or(a, b), cmp.Or(b, a)) }
	r.Running, r.PerTenant = lower(r.Running, o.Running), lower(r.PerTenant, o.PerTenant)
	if r.Starts == 0 || o.Starts > 0 && float64(o.Starts)*float64(r.Per) < float64(r.Starts)*float64(o.Per) {
		r.Starts, r.Per = o.Starts, o.Per
	}
	return r
}

// Values converts a valid rule to its protobuf form.
func (r Rule) Values() *Values {
	return &Values{Running: uint32(r.Running), PerTenant: uint32(r.PerTenant), Starts: uint32(r.Starts), PerNs: int64(r.Per)}
}

// Rule converts the protobuf form back to a [Rule].
func (v *Values) Rule() Rule {
	return Rule{int(v.GetRunning()), int(v.GetPerTenant()), int(v.GetStarts()), time.Duration(v.GetPerNs())}
}
