package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// Watchers follow watchedPrefix, which has the keys of the transactions and those of the leases.
const (
	watchedPrefix = "w/"
	txnPrefix     = watchedPrefix + "txn/"
	groupPrefix   = txnPrefix + "group/"
)

var txnKeys = [...]string{groupPrefix + "a", groupPrefix + "b", txnPrefix + "single"}

// keyValues has the values of txnKeys, "" for a key that doesn't exist. No value is written twice.
type keyValues [len(txnKeys)]string

// keyLoad has the tasks that use transactions and watches.
type keyLoad struct {
	*coordination
	history  []porcupine.Operation
	txns     []*keyTxn
	running  int                      // transactions and reads
	versions []keyState               // each time that the watched keys have changed
	watchers map[*int]context.Context // their positions in versions
}

type keyState struct {
	revision uint64
	entries  map[string]coord.Entry
}

// keyTxn is a transaction as the model sees it. It deletes, and then writes its value to some keys.
type keyTxn struct {
	value    string
	wanted   map[int]string // by key; "*" is any value
	deletes  []int
	puts     []int
	err      error
	revision uint64
}

// keyRead has the keys that a read has asked for.
type keyRead []int

func (k *keyLoad) setup(c *coordination) {
	*k = keyLoad{coordination: c, versions: []keyState{{entries: map[string]coord.Entry{}}}, watchers: map[*int]context.Context{}}
}

func watchedEntries(state metadata.State) map[string]coord.Entry {
	list, _ := state.Query(&metadata.ListConfig{Prefix: watchedPrefix})
	entries := map[string]coord.Entry{}
	for _, e := range list.(*metadata.ConfigList).GetEntries() {
		entries[e.GetKey()] = coord.Entry{Key: e.GetKey(), Value: e.GetValue(), Revision: e.GetRevision(), Lease: e.GetLease()}
	}
	return entries
}

func sameEntries(a, b map[string]coord.Entry) bool {
	return maps.EqualFunc(a, b, func(a, b coord.Entry) bool {
		return a.Revision == b.Revision && a.Lease == b.Lease && string(a.Value) == string(b.Value)
	})
}

func (k *keyLoad) applied(index uint64, state metadata.State) {
	if entries := watchedEntries(state); !sameEntries(entries, k.versions[len(k.versions)-1].entries) {
		k.versions = append(k.versions, keyState{index, entries})
	}
}

func (k *keyLoad) noneLeased(state metadata.State) error {
	for key, e := range watchedEntries(state) {
		if e.Lease != 0 {
			return fmt.Errorf("key %s has outlived lease %d", key, e.Lease)
		}
	}
	return nil
}

// write reads keys, and changes them on conditions about what it has read.
func (k *keyLoad) write(ctx context.Context, n *node.Node) error {
	c := n.Coordination()
	var seen [len(txnKeys)]coord.Entry
	for k.pause(ctx, 400*time.Millisecond) {
		k.running++
		k.read(ctx, c, &seen)
		k.transact(ctx, c, seen)
		k.running--
	}
	return nil
}

func (k *keyLoad) read(ctx context.Context, c *coord.Client, seen *[len(txnKeys)]coord.Entry) {
	began, asked := k.Now(), keyRead{0, 1, 2}
	var entries []coord.Entry
	var err error
	if i := k.rand.IntN(2 * len(txnKeys)); i < len(txnKeys) {
		asked, entries = keyRead{i}, make([]coord.Entry, 1)
		if entries[0], err = c.Get(ctx, txnKeys[i]); errors.Is(err, coord.ErrNotFound) {
			entries, err = nil, nil
		}
	} else {
		entries, _, err = c.List(ctx, txnPrefix)
	}
	if k.expect(err); err != nil {
		return
	}
	var values keyValues
	for _, i := range asked {
		seen[i] = coord.Entry{}
	}
	for _, e := range entries {
		i := slices.Index(txnKeys[:], e.Key)
		seen[i], values[i] = e, string(e.Value)
	}
	k.history = append(k.history, porcupine.Operation{Input: asked, Output: values, Call: int64(began), Return: int64(k.Now())})
}

func (k *keyLoad) transact(ctx context.Context, c *coord.Client, seen [len(txnKeys)]coord.Entry) {
	model := &keyTxn{value: strconv.Itoa(len(k.txns)), wanted: map[int]string{}}
	k.txns = append(k.txns, model)
	var txn coord.Txn
	for i, key := range txnKeys {
		switch k.rand.IntN(8) {
		case 0:
			txn.If, model.wanted[i] = append(txn.If, coord.HasRevision(key, seen[i].Revision)), string(seen[i].Value)
		case 1:
			txn.If, model.wanted[i] = append(txn.If, coord.Exists(key)), "*"
		case 2:
			if seen[i].Revision != 0 {
				txn.If, model.wanted[i] = append(txn.If, coord.HasValue(key, seen[i].Value)), string(seen[i].Value)
			}
		}
	}
	switch k.rand.IntN(5) {
	case 0:
		txn.Then, model.deletes = append(txn.Then, coord.DeletePrefix(groupPrefix)), []int{0, 1}
	case 1:
		txn.Then, model.deletes = append(txn.Then, coord.Delete(txnKeys[2])), []int{2}
	}
	model.puts = k.rand.Perm(len(txnKeys))[:1+k.rand.IntN(2)]
	for _, i := range model.puts {
		txn.Then = append(txn.Then, coord.Put(txnKeys[i], []byte(model.value)))
	}
	began := k.Now()
	waiting, cancel := k.sometimesImpatient(ctx)
	result, err := c.Txn(waiting, txn)
	cancel()
	k.expect(err, coord.ErrConditionFailed)
	model.err, model.revision = err, result.Revision
	k.history = append(k.history, porcupine.Operation{Input: model, Call: int64(began), Return: int64(k.Now())})
}

// stepKeys is the sequential model of the keys.
func stepKeys(state, input, output any) (bool, any) {
	values := state.(keyValues)
	if asked, ok := input.(keyRead); ok {
		return !slices.ContainsFunc(asked, func(i int) bool { return values[i] != output.(keyValues)[i] }), values
	}
	txn, holds := input.(*keyTxn), true
	for i, wanted := range txn.wanted {
		holds = holds && (values[i] == wanted || wanted == "*" && values[i] != "")
	}
	if errors.Is(txn.err, coord.ErrConditionFailed) {
		return !holds, values
	}
	for _, i := range txn.deletes {
		values[i] = ""
	}
	for _, i := range txn.puts {
		values[i] = txn.value
	}
	return holds, values
}

// check searches for an order of all operations. The log tells which unknown outcomes were writes.
func (k *keyLoad) check() {
	const linearizable = "coordination: transactions are linearizable"
	revisions := map[string]uint64{} // by value
	for _, version := range k.versions {
		for _, key := range txnKeys {
			if e := version.entries[key]; e.Revision == version.revision && e.Revision != 0 {
				first := revisions[string(e.Value)]
				k.Require(linearizable, first == 0 || first == e.Revision, "transaction %s was applied at %d and at %d", e.Value, first, e.Revision)
				revisions[string(e.Value)] = e.Revision
			}
		}
	}
	var history []porcupine.Operation
	for _, op := range k.history {
		txn, ok := op.Input.(*keyTxn)
		switch {
		case !ok:
		case errors.Is(txn.err, coord.ErrUnknownOutcome):
			if revisions[txn.value] == 0 {
				continue
			}
			k.Sometimes("a transaction with an unknown outcome is applied", true)
			op.Return = math.MaxInt64
		default:
			k.Require(linearizable, revisions[txn.value] == txn.revision, "transaction %s was applied at %d, and its answer is %d, %v", txn.value, revisions[txn.value], txn.revision, txn.err)
			if txn.err != nil && !errors.Is(txn.err, coord.ErrConditionFailed) {
				continue
			}
		}
		history = append(history, op)
	}
	model := porcupine.Model{Init: func() any { return keyValues{} }, Step: stepKeys}
	if !porcupine.CheckOperations(model, history) {
		var lines strings.Builder
		for _, op := range history {
			fmt.Fprintf(&lines, "\n%v to %v: %+v %q", time.Duration(op.Call), time.Duration(op.Return), op.Input, op.Output)
		}
		k.Fail(linearizable, "no order fits:%s", &lines)
	}
}

// watch keeps a copy of the watched keys, which must go through each of their versions.
func (k *keyLoad) watch(ctx context.Context, n *node.Node) error {
	c, position := n.Coordination(), new(int)
	k.watchers[position] = ctx
	for testkit.Sleep(ctx, 100*time.Millisecond) == nil && !k.over {
		entries, revision, err := c.List(ctx, watchedPrefix)
		if k.expect(err); err != nil || k.over {
			continue
		}
		copied := map[string]coord.Entry{}
		for _, e := range entries {
			copied[e.Key] = e
		}
		for *position = len(k.versions) - 1; k.versions[*position].revision > revision; {
			*position--
		}
		k.Require("coordination: a list has one revision", sameEntries(copied, k.versions[*position].entries), "at %d it is %v", revision, copied)
		k.pause(ctx, time.Second)
		for update, err := range c.Watch(ctx, watchedPrefix, revision) {
			if k.expect(err, coord.ErrHistoryLost); err != nil || k.over {
				k.Sometimes("a watch loses its history", errors.Is(err, coord.ErrHistoryLost))
				break
			}
			for _, change := range update.Changes {
				if copied[change.Key] = change.Entry; change.Deleted {
					delete(copied, change.Key)
				}
			}
			*position++
			next := k.versions[min(*position, len(k.versions)-1)]
			k.Require("coordination: a watch has no gap", update.Revision == next.revision && sameEntries(copied, next.entries),
				"%v follows, but the next version is %v", update, next)
			if k.rand.IntN(30) == 0 {
				break
			}
		}
	}
	return nil
}

func (k *keyLoad) settled(testkit.View) error {
	if k.running > 0 {
		return fmt.Errorf("%d writers have no answer", k.running)
	}
	for position, ctx := range k.watchers {
		if ctx.Err() == nil && *position != len(k.versions)-1 {
			return errors.New("a watcher is behind")
		}
	}
	return nil
}
