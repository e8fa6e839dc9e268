package ringactor

import "slices"

// newLedger returns the kind of the ledger of transactions. It is nil in a program without package topiclog.
var newLedger func() Kind

// SetLedger is for package topiclog, and apps don't need it.
func SetLedger(kind func() Kind) { newLedger = kind }

// withLedger appends the ledger if the node stores topics. The node doesn't announce that kind, so a cluster gets it only on first use.
func withLedger(kinds, given []Kind) []Kind {
	if newLedger == nil || len(declarations(given)) == 0 {
		return kinds
	}
	k := newLedger().With(func(k *Kind) { k.settings.IsBuiltIn = true })
	return append(slices.Clip(kinds), k)
}
