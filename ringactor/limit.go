package ringactor

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
)

// ClusterLimit is what [Limit] returns.
type ClusterLimit struct{ limit limits.Limit }

// Limit declares a limit for the attempts of activities. It holds for the whole cluster, however many
// nodes and partitions there are, and several activities and kinds can share it:
//
//	var llm = ringactor.Limit("llm", ringactor.Running(50), ringactor.Rate(100, time.Minute), ringactor.PerTenant(5))
//
//	kind := sessions.With(ringactor.Activity(generate, ringactor.Under(llm)))
//
// Activities that exceed it wait in their partitions, and their tenants share it fairly: see [Tenant].
// Operators can change the values at run time, with "rivven-node limits set".
//
// The name has 1 to 64 of a-z, A-Z, 0-9, underscore and dash. A node has up to 64 limits, and doesn't
// start if one is invalid or has no option.
func Limit(name string, options ...LimitOption) ClusterLimit {
	l := limits.Limit{Name: name}
	for _, option := range options {
		l.Rule = l.Rule.With(option.rule)
		if option.rule.Running+option.rule.PerTenant+option.rule.Starts == 0 {
			l.Fault = "an option allows no attempt at all: want at least 1"
		}
	}
	if len(options) == 0 {
		l.Fault = "it limits nothing: give it Running, Rate or PerTenant"
	}
	return ClusterLimit{l}
}

// LimitOption configures a [Limit].
type LimitOption struct{ rule limits.Rule }

// Running sets how many attempts run at the same time: up to 65,536, which is also the default. A free
// slot goes to the tenant that has the fewest.
func Running(n int) LimitOption { return LimitOption{limits.Rule{Running: n}} }

// Rate lets at most n attempts start in any stretch of time as long as per, which is from a millisecond
// to 31 days. They may all start at once. Tenants that wait for the rate take turns.
func Rate(n int, per time.Duration) LimitOption { return LimitOption{limits.Rule{Starts: n, Per: per}} }

// PerTenant sets how many attempts of one [Tenant] run at the same time, up to 65,536. Activities
// without a tenant count as one tenant.
func PerTenant(n int) LimitOption { return LimitOption{limits.Rule{PerTenant: n}} }

// Under puts an activity under a [Limit]; it can have only one. Each attempt then waits for a permit, and
// its context ends if its node can't renew that for ten seconds. The default of [Concurrency] becomes
// 4,096.
func Under(limit ClusterLimit) ActivityOption {
	return ActivityOption{func(a *settings.Activity) {
		l := limit.limit
		if a.Limit != nil {
			l.Fault = fmt.Sprintf("its activity is also under limit %q: want only one", a.Limit.Name)
		}
		a.Limit = &l
	}}
}
