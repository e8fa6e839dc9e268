package admin

import (
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

func (in inspection) listLockedKeys() (*client.KeyLocks, error) {
	page, err := in.kind.Locks(in.Context(), in.inDoubt, in.Get("after"), in.limit)
	if err != nil {
		return nil, err
	}
	mayRead := in.readableKinds()
	for i := range page.Locks {
		conceal(&page.Locks[i], mayRead)
	}
	return page, nil
}

// conceal removes the keys of the kinds whose states a reader may not see.
func conceal(l *client.KeyLock, mayRead func(kind string) bool) {
	for i, m := range l.Members {
		if !mayRead(m.Kind) {
			l.Members[i].Key = ""
		}
	}
	if !mayRead(l.WaitsFor.Kind) {
		l.WaitsFor.Key = ""
	}
}

// readableKinds tells for which kinds the sender of a request may see keys. A lock names those of other kinds, and
// the key of a unique value contains that value.
func (in inspection) readableKinds() func(kind string) bool {
	known := map[string]bool{}
	return func(kind string) bool {
		if _, asked := known[kind]; !asked {
			known[kind] = in.server.mayUse(in.Request, access.ReadStates, kind)
		}
		return known[kind]
	}
}

func decide(commit bool) inspector[none] {
	return func(in inspection) (none, error) {
		return nil, in.kind.Decide(in.Context(), in.Get("key"), in.Get("transaction"), commit)
	}
}
