package kindadmin

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/views"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// Saved is a durable partition in a backup, which is read without a cluster.
type Saved struct {
	settings settings.Settings
	replica  replica.Replica
}

// NewSaved returns an empty partition. Without the settings of its kind, states are exported as base64.
func NewSaved(s settings.Settings) *Saved { return &Saved{settings: s} }

// Machine returns the state machine into which the caller loads the partition's backup.
func (s *Saved) Machine() consensus.Machine { return s.replica.NewMachine(nil) }

// Modulus returns the modulus by which the partition selects its keys, or 0 if it has never split.
func (s *Saved) Modulus() uint32 { return s.replica.State().Share.GetModulus() }

// AddCommits adds to committed the ids of the transactions that have a commit message in this partition's outbox.
//
// A backup is a consistent cut, so each message between a transaction's keys (a hop) has either arrived or is still in
// its sender's outbox. A locked key's transaction has therefore committed exactly if the partition of one of its later
// keys has the commit in its outbox.
func (s *Saved) AddCommits(committed map[string]bool) error {
	return stored.Catch(func() {
		for it := range messages.Outgoing(s.replica.State().Tx(), 0) {
			if !it.GetIsHop() {
				continue
			}
			if h := records.Decode(it.GetMessage().GetValue(), &transactions.Hop{}); h.GetPhase() == transactions.Commit {
				committed[h.Name()] = true
			}
		}
	})
}

// Deciders returns the kinds whose outboxes may contain the commit for a locked key with the prefix. The result is
// empty if no such key is locked.
func (s *Saved) Deciders(prefix string) (map[string]bool, error) {
	kinds := map[string]bool{}
	return kinds, stored.Catch(func() {
		for lock := range transactions.Locks.Range(s.replica.State().Tx(), prefix, "") {
			kinds[unique.Kind] = true // later steps may claim unique values, which the lock doesn't record
			for _, step := range lock.GetHop().GetSteps()[lock.GetHop().GetAt()+1:] {
				kinds[step.GetKind()] = true
			}
		}
	})
}

// InDoubt returns the keys with a prefix that are locked by a transaction whose decision is lost.
func (s *Saved) InDoubt(prefix string) (keys []string, err error) {
	err = stored.Catch(func() {
		for lock := range transactions.Locks.Range(s.replica.State().Tx(), prefix, "") {
			if lock.GetInDoubt() {
				keys = append(keys, lock.GetKey())
			}
		}
	})
	return keys, err
}

// Lines yields the export of the keys that have a prefix, and whose hash % modulus equals partition. During a split,
// the state has records of other keys too. A locked key is exported with its transaction's changes if committed lists
// that transaction.
func (s *Saved) Lines(partition, modulus uint32, prefix string, committed map[string]bool) iter.Seq2[Line, error] {
	state := *s.replica.State()
	state.Share = &keymap.Share{Modulus: modulus, Partition: partition}
	view := &views.Partition{State: &state, Settings: &s.settings}
	return func(yield func(Line, error) bool) {
		if err := stored.Catch(func() {
			for lock := range transactions.Locks.Range(s.replica.State().Tx(), prefix, "") {
				if committed[lock.GetHop().Name()] {
					state = turn.CommitSaved(state, lock)
				}
			}
		}); err != nil {
			yield(Line{}, err)
			return
		}
		for page := (*protocol.ExportPage)(nil); page == nil || page.GetNext() != nil; {
			if err := stored.Catch(func() {
				answer, _ := view.Answer(&protocol.ExportKeys{Prefix: prefix, From: page.GetNext()}) // an export is never refused
				page, _ = answer.(*protocol.ExportPage)
			}); err != nil {
				yield(Line{}, err)
				return
			}
			for _, record := range page.GetRecords() {
				if !yield(lineOf(record), nil) {
					return
				}
			}
		}
	}
}
