package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const (
	changesPath   = "/v1/changes"
	leasesPath    = "/v1/leases"
	keepAlivePath = "/v1/keepalive"
	lockPath      = "/v1/locks/"
)

var errNoCoordination = &client.Error{Code: client.CodeUnavailable, Message: "this server has no leases, locks and transactions"}

// coordHandlers serve transactions, changes, leases and locks.
type coordHandlers struct {
	*parts
	service coordService
}

func (s *Server) coordinationTable() []route {
	h := coordHandlers{s.parts(), s.cfg.Coordination}
	table := []route{
		accepts(api.ApplyTxn(), h.postTxn),
		answers(api.GetChanges(), h.getChanges),
		answers(api.ListLeases(), h.listLeases),
		accepts(api.GrantLease(), h.grantLease),
		answers(api.GetLease(), withOwnLease(h, h.getLease)),
		answers(api.RevokeLease(), withOwnLease(h, h.revokeLease)),
		answers(api.KeepAlive(), withOwnLease(h, h.keepAlive)),
		accepts(api.KeepAllAlive(), h.keepAllAlive),
		answers(api.ListLocks(), h.listLocks),
		answers(api.GetLock(), h.getLock),
		accepts(api.AcquireLock(), h.acquire),
		answers(api.ReleaseLock(), h.release),
		accepts(api.RaiseTokens(), h.raiseTokens),
	}
	for i, r := range table {
		table[i].serve = func(w http.ResponseWriter, req *http.Request) error {
			if h.service == nil {
				return errNoCoordination
			}
			return coordError(req, r.serve(w, req))
		}
	}
	return table
}

// coordError converts an error of the service to one of the API.
func coordError(r *http.Request, err error) error {
	if _, own := errors.AsType[*client.Error](err); own || err == nil {
		return err
	}
	out := &client.Error{Code: client.CodeInternal, Message: err.Error()}
	if failed, ok := errors.AsType[*coordapi.ConditionError](err); ok {
		out.Condition = &failed.Index
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		out.Code = client.CodeUnavailable // the service says so if a write may take effect
	}
	for _, known := range coordwire.Codes {
		if errors.Is(err, known.Error) {
			out.Code = client.Code(known.Code)
			break
		}
	}
	if out.Code == client.CodeUnknownOutcome && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		out.Code = client.CodeUnavailable
	}
	return out
}

func (s coordHandlers) postTxn(_ http.ResponseWriter, r *http.Request, decode func(*coordwire.Txn) error) (*coordwire.TxnResult, error) {
	var in coordwire.Txn
	if err := decode(&in); err != nil {
		return nil, err
	}
	t, err := in.Decode()
	if err != nil {
		return nil, err
	}
	auditChanges(r, t.Then)
	if err := s.checkTxn(r, t); err != nil {
		return nil, err
	}
	result, err := s.service.Txn(r.Context(), t)
	if slices.ContainsFunc(t.Then, func(op coord.Op) bool { return op.Type == coordapi.OpDeletePrefix }) {
		s.server().logPrefixDeletion(r, err)
	}
	if err != nil {
		return nil, err
	}
	return new(coordwire.TxnResult(result)), nil
}

// checkTxn also covers the conditions, because their result tells something about a key.
func (s coordHandlers) checkTxn(r *http.Request, t coord.Txn) error {
	allowed := scopeOf(r)
	for _, c := range t.If {
		if err := allowed.check(c.Key); err != nil {
			return err
		}
	}
	for _, op := range t.Then {
		if err := allowed.check(op.Key); err != nil {
			return err
		}
	}
	for _, op := range t.Then {
		if op.Lease == 0 {
			continue
		}
		if err := s.checkOwner(r.Context(), allowed, op.Lease); err != nil {
			return err
		}
	}
	return nil
}

func (s coordHandlers) getChanges(w http.ResponseWriter, r *http.Request) (*coordwire.Changes, error) {
	q := parametersOf(r)
	request := coordapi.ChangesRequest{Prefix: q.Get("prefix"), After: q.required("after", 64), Until: q.number("until", 64), Wait: q.wait()}
	if q.err != nil {
		return nil, q.err
	}
	if err := scopeOf(r).check(request.Prefix); err != nil {
		return nil, err
	}
	var changes coordapi.Changes[coord.Update]
	if err := s.server().poll(w, r, request.Wait, func(ctx context.Context) (err error) {
		changes, err = s.service.Changes(ctx, request)
		return err
	}); err != nil {
		return nil, err
	}
	return new(coordwire.EncodeChanges(changes)), nil
}

// poll calls ask, which may wait for as long as the request allows. The time limit of a request
// comes on top of that. If the server drains meanwhile, the error has the code shutting_down.
func (s *Server) poll(w http.ResponseWriter, r *http.Request, wait time.Duration, ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(r.Context(), wait+s.cfg.RequestTimeout)
	defer cancel()
	if wait == 0 {
		return ask(ctx)
	}
	defer s.streams.AfterEnd(cancel)()
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(wait + s.api.WriteTimeout)) // a connection without deadlines needs none
	err := ask(ctx)
	if refusal := s.stillAllowed(r); refusal != nil {
		return refusal
	}
	if err != nil && errors.Is(ctx.Err(), context.Canceled) && s.requests.draining() {
		return &client.Error{Code: client.CodeShuttingDown, Message: "the node is shutting down and no longer waits: ask another node"}
	}
	return err
}

func (s coordHandlers) raiseTokens(_ http.ResponseWriter, r *http.Request, decode func(*coordwire.Floor) error) (*coordwire.Floor, error) {
	var in coordwire.Floor
	if err := decode(&in); err != nil {
		return nil, err
	}
	auditDetail(r, func() string { return "floor " + strconv.FormatUint(in.Floor, 10) })
	floor, err := s.service.RaiseTokens(r.Context(), in.Floor)
	if err != nil {
		return nil, err
	}
	return &coordwire.Floor{Floor: floor}, nil
}
