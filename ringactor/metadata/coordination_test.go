package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

func newEpoch(t testing.TB) *world {
	w := newWorld(t, 1)
	w.must(&BeginEpoch{Cluster: "first", Floor: 1000})
	return w
}

func (w *world) grant() uint64 { return w.must(&GrantLease{TtlMs: 5000}).(*LeaseGranted).Id }

func (w *world) acquire(lock string, lease uint64, limit uint32) *ClaimQueued {
	return w.must(&AcquireLock{Lock: lock, Lease: lease, Limit: limit}).(*ClaimQueued)
}

func putting(key, value string, lease uint64) *Operation {
	return &Operation{Type: Operation_PUT, Key: key, Value: []byte(value), Lease: lease}
}

func doing(operations ...*Operation) *Txn { return &Txn{Operations: operations} }

// sampleWithLeases has what sampleWithKinds has, and each field of leases and claims.
func sampleWithLeases(t testing.TB) State {
	w := &world{t: t, state: sampleWithKinds(t), index: 200}
	w.must(NewEpoch("cluster-1", time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)))
	w.must(&StartKeeper{Keeper: 7})
	a, b := w.must(&GrantLease{TtlMs: 10_000, Name: "worker", Owner: "jobs"}).(*LeaseGranted).Id, w.grant()
	w.must(doing(putting("workers/1", "idle", a)))
	w.must(&ReleaseLock{Lock: "chair", Lease: a, Number: 1})
	w.must(&AcquireLock{Lock: "chair", Lease: a, Number: 2, Limit: 1, Value: []byte("10.0.0.1")})
	w.acquire("chair", b, 1)
	w.acquire("pool", b, 3)
	w.must(&KeepLeases{Keeper: 7, Times: []*LeaseTime{{Id: b, RemainingMs: 2500}}})
	return w.state
}

func TestTransactionIsAllOrNothing(t *testing.T) {
	w := newEpoch(t)
	w.must(&SetConfig{Key: "cluster$blocked/1"})
	w.must(doing(putting("c/a", "1", 0), putting("c/b", "", 0), putting("d", "2", 0)))
	written := w.index
	token := w.acquire("lock", w.grant(), 1).Token
	for i, c := range []struct {
		condition *Condition
		want      bool
	}{
		{&Condition{Type: Condition_REVISION, Key: "c/a", Revision: written}, true},
		{&Condition{Type: Condition_REVISION, Key: "c/a"}, false},
		{&Condition{Type: Condition_REVISION, Key: "none"}, true},
		{&Condition{Type: Condition_VALUE, Key: "c/b"}, true},
		{&Condition{Type: Condition_VALUE, Key: "none"}, false},
		{&Condition{Type: Condition_VALUE, Key: "c/a", Value: []byte("2")}, false},
		{&Condition{Type: Condition_EXISTS, Key: "c/b"}, true},
		{&Condition{Type: Condition_EXISTS, Key: "lock"}, false},
		{&Condition{Type: Condition_HELD, Key: "lock", Token: token}, true},
		{&Condition{Type: Condition_HELD, Key: "lock", Token: token - 1}, false},
		{&Condition{Type: Condition_HELD, Key: "lock", Token: token + 1}, false},
		{&Condition{Type: Condition_HELD, Key: "other", Token: token}, false},
	} {
		key := fmt.Sprint("result", i)
		got := w.must(&Txn{Conditions: []*Condition{c.condition}, Operations: []*Operation{putting(key, "", 0)}}).(*TxnApplied)
		if (got.Failure == "") != c.want || (w.state.Config(key) != nil) != c.want {
			t.Errorf("%v: got %v, want %v", c.condition, got, c.want)
		}
	}
	w.refused(ReasonLeaseEnded, doing(putting("c/a", "changed", 0), putting("e", "", 99)))
	got := w.must(doing(&Operation{Type: Operation_DELETE_PREFIX, Key: "c"}, putting("c/a", "new", 0), &Operation{Type: Operation_DELETE, Key: "none"}))
	if got.(*TxnApplied).Deleted != 2 || len(w.state.Changes().Keys) != 3 || w.state.Config("cluster$blocked/1") == nil || w.state.Config("d") == nil {
		t.Errorf("got %v with the changes %v", got, w.state.Changes())
	}
}

// Each pair is the last command that is valid and the first that isn't.
func TestCoordinationAtTheLimitsOfACommand(t *testing.T) {
	w := newEpoch(t)
	lease := w.grant()
	w.must(&StartKeeper{Keeper: 1})
	exists := &Condition{Type: Condition_EXISTS, Key: "k"}
	text := func(n int) string { return strings.Repeat("x", n) }
	for name, command := range map[string]func(over int) proto.Message{
		"conditions": func(n int) proto.Message { return &Txn{Conditions: slices.Repeat([]*Condition{exists}, maxTxnParts+n)} },
		"operations": func(n int) proto.Message {
			return doing(slices.Repeat([]*Operation{putting("k", "", 0)}, maxTxnParts+n)...)
		},
		"key":   func(n int) proto.Message { return doing(putting(text(MaxConfigKey+n), "", 0)) },
		"value": func(n int) proto.Message { return doing(putting("k", text(MaxConfigValue+n), 0)) },
		"size": func(n int) proto.Message {
			return doing(append(slices.Repeat([]*Operation{putting("k", text(MaxConfigValue-1), 0)}, 7), putting("k", text(MaxConfigValue-1+n), 0))...)
		},
		"shortest lease": func(n int) proto.Message { return &GrantLease{TtlMs: uint32(1000 - n)} },
		"longest lease":  func(n int) proto.Message { return &GrantLease{TtlMs: uint32(24*3600*1000 + n)} },
		"name of lease":  func(n int) proto.Message { return &GrantLease{TtlMs: 1000, Name: text(maxText + n)} },
		"name of lock":   func(n int) proto.Message { return &AcquireLock{Lock: text(MaxConfigKey + n), Lease: lease, Limit: 1} },
		"holders":        func(n int) proto.Message { return &AcquireLock{Lock: "a", Lease: lease, Limit: uint32(MaxHolders + n)} },
		"value of claim": func(n int) proto.Message {
			return &AcquireLock{Lock: "b", Lease: lease, Limit: 1, Value: make([]byte, maxClaimValue+n)}
		},
		"floor":       func(n int) proto.Message { return &RaiseTokens{Floor: maxTokenFloor + uint64(n)} },
		"kept leases": func(n int) proto.Message { return &KeepLeases{Keeper: 1, Expired: make([]uint64, MaxKeptLeases+n)} },
	} {
		w.must(command(0))
		w.refused(ReasonInvalid, command(1))
		if Check(command(0)) != nil || Check(command(1)) == nil {
			t.Errorf("%s: Check has another limit", name)
		}
	}
	for _, malformed := range []*Txn{
		{}, doing(nil), doing(&Operation{Type: Operation_DELETE, Key: "k", Lease: lease}), doing(&Operation{Type: Operation_DELETE_PREFIX}),
		doing(putting("cluster$k", "", 0)), {Conditions: []*Condition{{Type: Condition_HELD, Key: "k"}}},
		{Conditions: []*Condition{{Type: Condition_EXISTS, Key: "k", Revision: 1}}},
	} {
		w.refused(ReasonInvalid, malformed)
	}
	newer := doing(&Operation{Type: Operation_DELETE_PREFIX + 1, Key: "k"})
	if _, err := w.apply(newer); !errors.Is(err, consensus.ErrHalt) || Check(newer) == nil {
		t.Errorf("an operation of a newer version: %v", err)
	}
}

func TestReleasedClaimDoesNotComeBack(t *testing.T) {
	w := newEpoch(t)
	lease := w.grant()
	claim := func(number uint64) *AcquireLock {
		return &AcquireLock{Lock: "a", Lease: lease, Number: number, Limit: 1}
	}
	first := w.must(claim(1))
	w.must(&ReleaseLock{Lock: "a", Lease: lease, Number: 2}) // it has overtaken its AcquireLock
	w.refused(ReasonReleased, claim(2))
	if again := w.must(claim(1)); !proto.Equal(again, first) {
		t.Errorf("the repeated claim is %v, want %v", again, first)
	}
	w.must(claim(3))
}

func TestOnlyThePresentKeeperEndsLeases(t *testing.T) {
	w := newEpoch(t)
	lease := w.grant()
	w.must(&StartKeeper{Keeper: 1})
	w.must(&StartKeeper{Keeper: 2})
	w.refused(ReasonStaleEpoch, &KeepLeases{Keeper: 1, Expired: []uint64{lease}})
	w.must(&KeepLeases{Keeper: 2, Expired: []uint64{lease, lease}})
	w.refused(ReasonLeaseEnded, &RevokeLease{Id: lease})
}

func TestAnotherClusterEndsLeasesAndRaisesTokens(t *testing.T) {
	for _, floor := range []uint64{0, 5000} { // the clock may be behind
		w := newEpoch(t)
		lease := w.grant()
		w.must(doing(putting("k", "", lease)))
		token := w.acquire("a", lease, 1).Token
		if w.must(&BeginEpoch{Cluster: "first", Floor: 9000}); w.state.Lease(lease) == nil || w.state.Coordination().Last != token {
			t.Fatalf("the same cluster has begun another epoch: %v", w.state.Coordination())
		}
		w.must(&BeginEpoch{Cluster: "restored", Floor: floor})
		if w.state.LeaseCount()+w.state.ClaimCount()+w.state.ConfigCount() > 0 {
			t.Errorf("%v is left", w.state.export())
		}
		if next := w.acquire("a", w.grant(), 1).Token; next <= max(token, floor) {
			t.Errorf("token %d follows %d with floor %d", next, token, floor)
		}
	}
}

func TestLeasesAndLocksAreListedInPages(t *testing.T) {
	w := newEpoch(t)
	a, b := w.grant(), w.grant()
	for _, lock := range []string{"a", "p/1", "p/2", "p/3", "q"} {
		w.acquire(lock, a, 1)
		w.acquire(lock, b, 1)
	}
	w.must(doing(putting("k", "", b)))
	if got := w.state.listLocks(&ListLocks{Prefix: "p/", Limit: 2}); len(got.Locks) != 2 || !got.More || got.Locks[1].Name != "p/2" || got.Locks[1].ClaimCount != 2 {
		t.Errorf("first page: %v", got)
	}
	if got := w.state.listLocks(&ListLocks{Prefix: "p/", After: "p/2", Limit: 1}); len(got.Locks) != 1 || got.More || got.Locks[0].Name != "p/3" {
		t.Errorf("second page: %v", got)
	}
	if got := w.state.listLeases(&ListLeases{Limit: 1}); len(got.Leases) != 1 || !got.More || got.Leases[0].KeyCount != 0 {
		t.Errorf("first page: %v", got)
	}
	if got := w.state.listLeases(&ListLeases{After: a, Limit: 1}); len(got.Leases) != 1 || got.More || got.Leases[0].KeyCount != 1 || got.Leases[0].ClaimCount != 5 {
		t.Errorf("second page: %v", got)
	}
}

func TestOnlyNewDataOfCoordinationGrows(t *testing.T) {
	w := newEpoch(t)
	lease := w.grant()
	w.acquire("a", lease, 1)
	w.must(doing(putting("k", "12", 0)))
	for command, want := range map[proto.Message]bool{
		&GrantLease{}: true, &AcquireLock{Lock: "b", Lease: lease}: true, doing(putting("k", "123", 0)): true,
		&AcquireLock{Lock: "a", Lease: lease}: false, doing(putting("k", "21", 0), &Operation{Type: Operation_DELETE, Key: "x"}): false,
		&ReleaseLock{}: false, &RevokeLease{}: false, &KeepLeases{}: false, &StartKeeper{}: false,
	} {
		if got := w.state.Grows(command); got != want {
			t.Errorf("%T %v grows: %v", command, command, got)
		}
	}
}

func drawCoordination(t *rapid.T, s State) proto.Message {
	ids := []uint64{1}
	for l := range s.Leases() {
		ids = append(ids, l.Id)
	}
	lease, limit := rapid.SampledFrom(ids).Draw(t, "lease"), rapid.Uint32Range(1, 2).Draw(t, "limit")
	lock, number := fmt.Sprint("lock", limit), rapid.Uint64Range(0, 3).Draw(t, "number")
	key := rapid.SampledFrom([]string{"a", "ab", "b"}).Draw(t, "key")
	acquire := &AcquireLock{Lock: lock, Lease: lease, Number: number, Limit: limit}
	return rapid.SampledFrom([]proto.Message{
		&GrantLease{TtlMs: 1000}, acquire, acquire, acquire, doing(putting(key, "v", lease)), &ReleaseLock{Lock: lock, Lease: lease, Number: number},
		&GrantLease{TtlMs: 2000}, &RevokeLease{Id: lease}, &SetConfig{Key: key}, &SetConfig{Key: key, Delete: true},
		doing(&Operation{Type: Operation_DELETE_PREFIX, Key: key}),
		&KeepLeases{Expired: ids[len(ids)/2:], Times: []*LeaseTime{{Id: lease, RemainingMs: 1500}}},
	}).Draw(t, "command")
}

// Reading a snapshot checks the rules of the queues, and builds indexes and size from nothing.
func TestRandomCoordinationKeepsInvariants(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newEpoch(t)
		var highest uint64
		for range 60 {
			if _, err := w.apply(drawCoordination(rt, w.state)); err != nil {
				continue
			}
			for _, c := range w.state.Changes().Granted {
				if c.Token <= highest || !w.state.holds(c.Lock, c.Token) {
					rt.Fatalf("%v is granted after token %d", c, highest)
				}
				highest = c.Token
			}
			read, err := ReadState(bytes.NewReader(written(t, w.state)))
			exported, exportErr := StateFrom(w.state.export())
			if err = errors.Join(err, exportErr, check(w.state)); err != nil {
				rt.Fatal(err)
			}
			if !exported.Equal(read) || read.memory != w.state.memory || !proto.Equal(read.listLeases(&ListLeases{}), w.state.listLeases(&ListLeases{})) {
				rt.Fatalf("the state differs from its snapshot: %v", w.state.export())
			}
		}
	})
}

func TestExportOfLeasesIsChecked(t *testing.T) {
	for name, damage := range map[string]func(*Export){
		"a key without its lease":     func(e *Export) { e.Config[0].Lease = 5 },
		"a claim without its lease":   func(e *Export) { e.Claims[0].Lease = 5 },
		"two holders of a lock":       func(e *Export) { e.Claims[1].Token = e.Claims[0].Token },
		"a lock that is not granted":  func(e *Export) { e.Claims[0].Token = 0 },
		"a token above the counter":   func(e *Export) { e.Claims[0].Token = e.Coordination[0].Last + 1 },
		"more time than a lease has":  func(e *Export) { e.Leases[0].RemainingMs = e.Leases[0].TtlMs + 1 },
		"two records of the one kind": func(e *Export) { e.Coordination = append(e.Coordination, e.Coordination[0]) },
	} {
		good := sampleWithLeases(t).export()
		e := proto.CloneOf(good)
		damage(e)
		e.Digest += recordHash(recordConfig, e.Config[0]) - recordHash(recordConfig, good.Config[0]) +
			recordHash(recordLease, e.Leases[0]) - recordHash(recordLease, good.Leases[0])
		for i := range e.Claims {
			e.Digest += recordHash(recordClaim, e.Claims[i]) - recordHash(recordClaim, good.Claims[i])
		}
		if _, err := StateFrom(e); !errors.Is(err, errSnapshot) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
