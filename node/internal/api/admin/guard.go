package admin

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/web/callctx"
	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
	"github.com/hupe1980/rivven-cluster/internal/web/loopback"
	"github.com/hupe1980/rivven-cluster/internal/web/relay"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// limitByClass gives keep-alives and requests that wait limits of their own. So waiters don't keep a
// holder from releasing its lock, and no lease ends because the API is busy with other requests.
func (s *Server) limitByClass(next http.Handler) http.Handler {
	most := s.cfg.MaxRequests
	keepAlives, waits := s.limitRequests(next, make(requestSlots, most)), s.limitRequests(next, make(requestSlots, waitsPerRequest*most))
	carriers, others := s.limitRequests(next, make(requestSlots, most)), s.limitRequests(next, s.slots)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case isKeepAlive(r):
			keepAlives.ServeHTTP(w, r)
		case carriesWrites(r): // each of its writes takes one of the other slots
			carriers.ServeHTTP(w, r)
		case mayWait(r), isRelayed(r, relay.Calls), isRelayed(r, relay.Events):
			waits.ServeHTTP(w, r)
		default:
			others.ServeHTTP(w, r)
		}
	})
}

func isKeepAlive(r *http.Request) bool {
	path := r.URL.Path
	return r.Method == http.MethodPost && (path == keepAlivePath || strings.HasPrefix(path, leasesPath+"/") && strings.HasSuffix(path, "/keepalive"))
}

// mayWait reports whether a request has the parameter wait_ms, which other routes refuse.
func mayWait(r *http.Request) bool {
	return (r.URL.Path == changesPath || strings.HasPrefix(r.URL.Path, lockPath)) && strings.Contains(r.URL.RawQuery, "wait_ms=")
}

// requestSlots contains an element for each running request of a class.
type requestSlots chan struct{}

// limitRequests limits concurrent requests, and answers requests whose handler panics. Refused requests are counted by reason, here
// and in authorize.
func (s *Server) limitRequests(next http.Handler, slots requestSlots) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			w.Header().Set("Retry-After", "1")
			s.refuse(w, r, client.CodeBusy, fmt.Sprintf("%d requests are being served already: try again", cap(slots)))
			return
		}
		defer s.recoverPanic(w, r)
		next.ServeHTTP(w, r)
	})
}

// authorize refuses requests from other origins, with an unknown host name, without a token, or with a token that is not sufficient.
// It writes the audit stream.
func (s *Server) authorize(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		needed := s.needOf(r)
		principal, refusal := s.identify(r, needed)
		if err := checkOrigin(r); err != nil {
			refusal = err
		}
		var record access.Record
		if s.cfg.Audit != nil {
			record = access.Record{Time: time.Now(), Principal: principal.Name, Role: principal.Role, Remote: r.RemoteAddr, Method: r.Method, Path: s.auditedPath(r)}
		}
		if principal.Name != "" && needed.scoped {
			r = withScope(r, principal)
		}
		if principal.Role.IsTeam() {
			r = withTeam(r, principal)
		}
		if needed.records.need == operation.ProduceTopic {
			r = r.WithContext(context.WithValue(r.Context(), writerKey{}, principal.Name))
		}
		if needed.permission == access.Call && principal.Name != "" {
			r = r.WithContext(callctx.WithPrincipal(r.Context(), principal.Name))
		}
		serve := s.withinRate(next, principal.Name, needed.records)
		if s.cfg.Tokens != nil && needed.revocable {
			serve = s.untilRevoked(serve)
		}
		if principal.Role.IsTeam() {
			serve = s.withinShare(serve)
		}
		switch {
		case refusal != nil:
			record.Result = string(refusal.Code)
			s.cfg.Audit.WriteRefusal(record)
			s.cfg.Tokens.NoteForbidden(principal.Name, s.routeOf(r))
			if refusal.Code == client.CodeUnauthorized {
				w.Header().Set("WWW-Authenticate", `Bearer realm="rivven"`)
			}
			s.refuse(w, r, refusal.Code, refusal.Message)
		case needed.audited() && s.cfg.Audit != nil && !isKeepAlive(r) && !carriesWrites(r):
			s.serveAudited(w, r, serve, record)
		default:
			serve.ServeHTTP(w, r)
		}
	})
}

// routeOf names a request without its keys.
func (s *Server) routeOf(r *http.Request) string {
	if found := s.router.find(r); found.Spec != nil {
		return found.Route
	}
	return "an unknown route"
}

// tokenCheckInterval and the longest wait of [access.Tokens.Lookup] add up to a second.
const tokenCheckInterval = 250 * time.Millisecond

// untilRevoked serves a stream, and ends it within a second if its token is revoked or expires.
func (s *Server) untilRevoked(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		checked := r.Clone(ctx)
		go func() {
			for live.Sleep(ctx, nil, tokenCheckInterval) == nil {
				if s.stillAllowed(checked) != nil {
					cancel()
				}
			}
		}()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// failureKey is the key of a *client.Code in the context of an audited request. The method fail sets it.
type failureKey struct{}

func (s *Server) serveAudited(w http.ResponseWriter, r *http.Request, next http.Handler, record access.Record) {
	record.Result = string(client.CodeInternal) // if the handler panics
	defer func() { s.cfg.Audit.Write(record) }()
	var failure client.Code
	ctx := context.WithValue(r.Context(), detailKey{}, &record.Detail)
	next.ServeHTTP(w, r.WithContext(context.WithValue(ctx, failureKey{}, &failure)))
	record.Result = cmp.Or(string(failure), "ok")
}

// need is what a request needs: a role, or else a permission for a kind. Anybody may send a request
// that needs neither.
type need struct {
	role       access.Role
	permission access.Permission
	kind       string // empty if any kind will do
	revocable  bool   // the request is a stream, which ends with its token
	scoped     bool   // in place of the role, one for prefixes will do
	showsKeys  bool   // the answer has configuration keys, locks or leases, which are users' data
	teams      bool   // in place of the role, one for Kafka's clients will do
	isProbe    bool   // a node without tokens serves it to every user
	records    recordRight
}

// permissions translates the needs that concern a kind.
var permissions = map[operation.Need]access.Permission{
	operation.DescribeKind:   access.Describe,
	operation.WatchKind:      access.Watch,
	operation.CallKind:       access.Call,
	operation.ReadStates:     access.ReadStates,
	operation.AdministerKind: adminOnly,
}

func (s *Server) needOf(r *http.Request) need {
	switch found := s.router.find(r); {
	case found.Spec == nil:
		return need{role: roleWithoutRoute(r), scoped: s.router.isScoped(r.URL.Path)}
	case permissions[found.Needs] != 0:
		return need{permission: permissions[found.Needs], kind: found.values["name"], revocable: found.Slow}
	case found.Needs == operation.ConsumeTopic, found.Needs == operation.ProduceTopic:
		return need{records: recordRight{need: found.Needs, topic: found.values["name"]}}
	case found.Needs == operation.NoToken:
		return need{}
	case found.Probe:
		return need{role: access.ReadOnly, isProbe: true}
	case found.Needs == operation.ReadOnly:
		return need{role: access.ReadOnly, revocable: found.Slow, scoped: found.Scoped, showsKeys: found.Scoped, teams: found.Teams}
	default:
		return need{role: access.Admin, scoped: found.Scoped}
	}
}

// allKinds asks for a permission that isn't limited to some kinds.
const allKinds = ""

// adminOnly is a permission that only the role admin has.
const adminOnly access.Permission = -1

// mayUse reports whether the sender of a request has a permission for a kind.
func (s *Server) mayUse(r *http.Request, p access.Permission, kind string) bool {
	_, refusal := s.identify(r, need{permission: p, kind: kind})
	return refusal == nil
}

// audited reports whether the request changes something or shows users' data.
func (n need) audited() bool { return n.role != access.ReadOnly && n.permission != access.Describe }

// lacking returns what a role lacks for the request, or "".
func (n need) lacking(role access.Role) string {
	keys, limited := role.Keys()
	switch {
	case n.records != recordRight{}:
		return n.records.lacking(role)
	case n.teams && role.IsTeam():
		return ""
	case n.scoped && limited && (keys.Writable || n.role == access.ReadOnly):
		return ""
	case n.scoped && limited:
		return "a token that is not read-only"
	case n.role != noRole && !role.Allows(n.role):
		return "the role " + string(n.role)
	case n.showsKeys && !role.Permits(access.ReadStates, allKinds):
		return "a token with --read-states or --prefix"
	case n.role != noRole, n.permission == access.Describe && n.kind == "", role.Permits(n.permission, n.kind):
		return ""
	case n.permission == adminOnly:
		return "the role " + string(access.Admin)
	case n.permission == access.ReadStates:
		return fmt.Sprintf("a token with --read-states for kind %.70q", n.kind)
	case n.permission == access.Call && n.kind == "":
		return "the role " + string(access.Caller)
	case n.permission == access.Call:
		return fmt.Sprintf("the role %s for kind %.70q", access.Caller, n.kind)
	}
	return fmt.Sprintf("a token for kind %.70q", n.kind)
}

// noRole is needed for requests that anybody may send.
const noRole access.Role = ""

// roleWithoutRoute returns who may learn that a request has no route. It also guards the profiles, which contain the
// memory of the node.
func roleWithoutRoute(r *http.Request) access.Role {
	if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, joinPath) {
		return noRole
	}
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if !reads || strings.HasPrefix(r.URL.Path, "/debug/") {
		return access.Admin
	}
	return access.ReadOnly
}

// identify returns who sent a request, or why the request is refused.
func (s *Server) identify(r *http.Request, needed need) (access.Principal, *client.Error) {
	if !s.cfg.Tokens.AreRequired() {
		if !s.ownHost(r.Host) {
			return access.Principal{}, &client.Error{Code: client.CodeForbidden, Message: fmt.Sprintf("host %.260q is not a name of this server: use its IP address, or set a token", r.Host)}
		}
		if needed == (need{}) || needed.isProbe {
			return access.Principal{}, nil
		}
		return access.Principal{}, s.checkLocalUser(r)
	}
	if needed == (need{}) {
		return access.Principal{}, nil
	}
	principal, refusal := s.principalOf(r, needed)
	switch lacking := needed.lacking(principal.Role); {
	case refusal != nil:
		return access.Principal{}, refusal
	case lacking != "":
		if needed.role != noRole && strings.HasPrefix(r.URL.Path, kindsPath) && strings.Contains(r.URL.Path, "/keys/") {
			lacking += ", because it is no route of a key: write a slash in a key as %2F"
		}
		return principal, &client.Error{Code: client.CodeForbidden, Message: fmt.Sprintf("%s has the role %s, and %s %.100s needs %s", principal.Name, principal.Role, r.Method, r.URL.Path, lacking)}
	}
	return principal, nil
}

// checkOrigin refuses requests that a browser sends for a page of another site. Links to this server are allowed.
func checkOrigin(r *http.Request) *client.Error {
	if err := incoming.CheckOrigin(r); err != nil {
		return &client.Error{Code: client.CodeForbidden, Message: err.Error()}
	}
	site := r.Header.Get("Sec-Fetch-Site")
	if (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Mode") != "navigate" {
		return &client.Error{Code: client.CodeForbidden, Message: incoming.ErrOtherSite.Error()}
	}
	return nil
}

func (s *Server) ownHost(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = hostport
	}
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return true
	}
	return strings.EqualFold(host, "localhost") ||
		slices.ContainsFunc(s.cfg.Hosts, func(own string) bool { return strings.EqualFold(own, host) })
}

func (s *Server) refuse(w http.ResponseWriter, r *http.Request, code client.Code, message string) {
	s.countRefusal(code)
	s.fail(w, r, &client.Error{Code: code, Message: message})
}

func (s *Server) countRefusal(code client.Code) {
	s.metrics.Counter("rivven_admin_refused_total", "Requests that the admin API refused before handling them, by reason.", "reason", string(code)).Add(1)
}

func (s *Server) recoverPanic(w http.ResponseWriter, r *http.Request) {
	switch p := recover(); p {
	case nil:
	case http.ErrAbortHandler:
		panic(p)
	default:
		s.log.Error("request panicked", zap.String("method", r.Method), zap.String("path", r.URL.Path), zap.Any("panic", p), zap.Stack("stack"))
		s.fail(w, r, &client.Error{Code: client.CodeInternal, Message: "the request failed because of a defect: see the node's log"})
	}
}

// loopbackOnly serves a handler only to clients on the same machine.
func (s *Server) loopbackOnly(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
		if local == nil || !loopback.Address(local.String()) || !loopback.Address(r.RemoteAddr) {
			s.fail(w, r, &client.Error{Code: client.CodeNotFound, Message: "profiles are served on loopback only"})
			return
		}
		next(w, r)
	}
}
