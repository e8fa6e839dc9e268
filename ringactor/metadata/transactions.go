package metadata

import "github.com/hupe1980/rivven-cluster/internal/messages/ledger"

// UsesTransactions reports whether the cluster has asked for the ledger of the transactions of logs.
//
//go:noinline
func (s State) UsesTransactions() bool { return treeOf(s.transactions).Len() > 0 }

func (s *draft) useTransactions(c *UseTransactions) error {
	if !s.UsesTransactions() {
		put(&s.State, &s.transactions, recordTransactions, only, c)
	}
	return nil
}

// spareLedger refuses a change that would take the ledger from the logs that need it. A split would do so too, because the
// ledger takes a new partition for a restore.
func (s State) spareLedger(kind, change string) error {
	if kind == ledger.KindName && s.UsesTransactions() {
		return refuse(ReasonInvalid, "kind %q can't be %s: it knows which records of the logs are committed", kind, change)
	}
	return nil
}
