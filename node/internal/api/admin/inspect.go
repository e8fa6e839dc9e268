package admin

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"

	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxImportBody fits the longest line of an export.
const maxImportBody = 4 << 20

// inspectionTable has the routes that let operators look into kinds.
func (s *Server) inspectionTable() []route {
	return []route{
		answers(api.GetActorStats(), s.getActorStats),
		answers(api.ListActiveKeys(), s.listActiveKeys),
		inspects(s, api.GetKindStats(), inspection.getStats),
		inspects(s, api.ListHotKeys(), inspection.getHotKeys),
		inspects(s, api.ListKeys(), inspection.listKeys),
		inspects(s, api.GetKey(), inspection.getKey),
		inspects(s, api.DeleteKey(), inspection.deleteKey),
		inspects(s, api.ListItems(), inspection.listItems),
		inspects(s, api.GetHistory(), inspection.getHistory),
		inspects(s, api.ListPublished(), inspection.listPublished),
		inspects(s, api.ListIndexes(), inspection.listIndexes),
		inspects(s, api.QueryIndex(), inspection.listEntries),
		inspects(s, api.CountIndex(), inspection.countEntries),
		inspects(s, api.VerifyIndex(), inspection.verifyIndex),
		inspects(s, api.RebuildIndex(), inspection.rebuildIndex),
		inspects(s, api.DropUnique(), inspection.dropUnique),
		inspects(s, api.GetUniqueOwner(), inspection.getOwner),
		inspects(s, api.ListDuplicates(), inspection.listDuplicates),
		inspects(s, api.VerifyUnique(), inspection.verifyUnique),
		inspects(s, api.RebuildUnique(), inspection.rebuildUnique),
		inspects(s, api.ListLockedKeys(), inspection.listLockedKeys),
		inspects(s, api.CommitTransaction(), decide(true)),
		inspects(s, api.AbortTransaction(), decide(false)),
		inspects(s, api.ListPauses(), inspection.listPauses),
		inspects(s, api.Pause(), setPause(true)),
		inspects(s, api.Resume(), setPause(false)),
		inspects(s, api.Purge(), inspection.purge),
		inspects(s, api.EraseKey(), inspection.eraseKey),
		inspects(s, api.ListPending(), inspection.listPending),
		inspects(s, api.RetryPending(), resolvePending(false)),
		inspects(s, api.DropPending(), resolvePending(true)),
		inspects(s, api.ExportKeys(), inspection.export),
		inspects(s, api.ImportKeys(), inspection.importLines),
	}
}

func (s *Server) getActorStats(_ http.ResponseWriter, r *http.Request) (*client.ActorStats, error) {
	name := r.PathValue("name")
	if err := metadata.ValidKindName(name); err != nil {
		return nil, err
	}
	kind, err := ringactor.InspectActors(r.Context(), systemNode{s.cfg.System}, name)
	if err != nil {
		return nil, err
	}
	return kind.Stats(r.Context())
}

func (s *Server) listActiveKeys(_ http.ResponseWriter, r *http.Request) (*client.ActiveKeys, error) {
	name, q := r.PathValue("name"), parametersOf(r)
	limit := q.count("limit")
	if err := cmp.Or(metadata.ValidKindName(name), q.err); err != nil {
		return nil, err
	}
	kind, err := ringactor.InspectActors(r.Context(), systemNode{s.cfg.System}, name)
	switch {
	case err != nil:
		return nil, err
	case !q.Has("key"):
		return kind.Keys(r.Context(), q.Get("prefix"), q.Get("after"), limit)
	case q.Get("key") == "":
		return nil, invalid("parameter key is empty: give a value, or leave it out")
	}
	return kind.Key(r.Context(), q.Get("key"))
}

// inspection is a request about a kind that exists. A parameter has the same type in all these routes,
// so those that aren't text are parsed before the route's own function runs.
type inspection struct {
	*http.Request
	url.Values
	server *Server
	kind   ringactor.InspectedKind
	lines  []byte // of an import

	limit, firstLine                                      uint32
	before                                                uint64
	all, stuck, inDoubt, descending, keepReminders, check bool
	refuseUnknown                                         bool
}

// inspector returns the body of the answer to an inspection.
type inspector[Out any] = func(inspection) (Out, error)

// inspects serves an operation that looks into the kind in its path.
//
//go:noinline
func inspects[Out any](s *Server, op operation.Of[none, Out], inspect inspector[Out]) route {
	return answers(op, func(_ http.ResponseWriter, r *http.Request) (nothing Out, _ error) {
		in, err := s.inspectionOf(r, op.Spec.Route)
		if err != nil {
			return nothing, err
		}
		return inspect(in)
	})
}

func (s *Server) inspectionOf(r *http.Request, route string) (_ inspection, err error) {
	name, q := r.PathValue("name"), parametersOf(r)
	in := inspection{
		Request: r, Values: q.Values, server: s,
		limit: q.count("limit"), firstLine: q.count("first_line"), before: q.number("before", 64),
		all: q.flag("all"), stuck: q.flag("stuck"), inDoubt: q.flag("in_doubt"),
		descending: q.flag("descending"), keepReminders: q.flag("keep_reminders"), check: q.flag("check"), refuseUnknown: q.flag("refuse_unknown"),
	}
	if r.Body != nil { // before any refusal, which a client wouldn't get if it were cut off while it sends
		in.lines, err = readBody(nil, r, maxImportBody, ": send fewer lines at once")
	}
	if err := cmp.Or(metadata.ValidKindName(name), err, q.err, spareLedger(r, route)); err != nil {
		return in, err
	}
	in.kind, err = ringactor.Inspect(r.Context(), systemNode{s.cfg.System}, name)
	return in, err
}

func (in inspection) getStats() (*client.KindStats, error) {
	return in.kind.Stats(in.Context())
}

func (in inspection) getHotKeys() (*client.HotKeys, error) {
	return in.kind.HotKeys(in.Context())
}

func (in inspection) listKeys() (*client.Keys, error) {
	return in.kind.Keys(in.Context(), in.Get("prefix"), in.Get("after"), in.limit)
}

func (in inspection) getKey() (*client.Key, error) {
	key, err := in.kind.Key(in.Context(), in.PathValue("key"))
	if err == nil && key.Lock != nil {
		conceal(key.Lock, in.readableKinds())
	}
	return key, err
}

func (in inspection) deleteKey() (none, error) {
	return nil, in.kind.Delete(in.Context(), in.PathValue("key"))
}

func (in inspection) listItems() (*client.Items, error) {
	return in.kind.Items(in.Context(), in.PathValue("key"), in.PathValue("collection"), in.Get("after"), in.limit)
}

func (in inspection) listPending() (*client.PendingPage, error) {
	return in.kind.Select(in.Get("key"), in.Get("place"), in.Get("type")).Pending(in.Context(), in.stuck, in.Get("after"), in.limit)
}

func resolvePending(drop bool) inspector[*adminwire.Resolved] {
	return func(in inspection) (*adminwire.Resolved, error) {
		if err := in.checkSelection(); err != nil {
			return nil, err
		}
		if in.Has("id") {
			return in.kind.ResolveOne(in.Context(), drop, in.Get("id"))
		}
		return in.kind.Select(in.Get("key"), in.Get("place"), in.Get("type")).Resolve(in.Context(), drop, in.Get("after"))
	}
}

// checkSelection refuses a request that might select more than its sender means.
func (in inspection) checkSelection() error {
	for _, name := range [...]string{"id", "key", "place", "type"} {
		if in.Has(name) && in.Get(name) == "" {
			return invalid("parameter %s is empty: give a value, or leave it out", name)
		}
	}
	ways := 0
	for _, used := range [...]bool{in.Has("id"), in.Has("key") || in.Has("place") || in.Has("type"), in.all} {
		if used {
			ways++
		}
	}
	if ways != 1 {
		return invalid("select in one way: by id, by key, place and type, or with all")
	}
	return nil
}

func (in inspection) export() (*adminwire.Exported, error) {
	return in.kind.Export(in.Context(), in.Get("prefix"), in.Get("after"))
}

func (in inspection) importLines() (*adminwire.Imported, error) {
	store := in.kind.Import
	if in.refuseUnknown {
		store = in.kind.ImportKnown
	}
	if in.check || in.Get("existing") != "overwrite" {
		noteHarmless(in.Request)
	}
	done, err := store(in.Context(), in.lines, int(max(in.firstLine, 1)), in.Get("existing"), in.check)
	if failure, ok := errors.AsType[*ringactor.Error](err); ok {
		answer := backend.APIError(err)
		answer.Reason = failure.Reason // by which a client knows whether to go on
		return nil, answer
	}
	return done, err
}
