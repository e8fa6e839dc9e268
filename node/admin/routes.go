package admin

import (
	"context"
	"fmt"
	"net/http"
	"net/http/pprof"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// handler answers a request. If it returns an error, it has not written an answer yet.
type handler func(w http.ResponseWriter, r *http.Request) error

type route struct {
	method, path string
	serve        handler
}

// slowPaths set their own time limits.
var slowPaths = map[string]bool{
	"/v1/repair": true, "/v1/repair/plan": true, "/v1/repair/set-aside": true,
	"/v1/backup": true, "/debug/bundle": true, "/v1/events": true, "/v1/watch": true,
	kindEventsPath: true, keyEventsPath: true,
	devStopPath: true, devKillPath: true, devRestartPath: true,
}

// pollRoutes may wait for a change. They call poll, which sets their time limits.
var pollRoutes = map[string]bool{"GET " + changesPath: true, "GET " + lockPath + "{name...}": true, "POST " + lockPath + "{name...}": true}

// The handlers of the API, by resource.
type (
	healthHandlers struct{ *Server }
	statusHandlers struct{ *Server }
	memberHandlers struct{ *Server }
	blockHandlers  struct{ *Server }
	topicHandlers  struct{ *Server }
	kindHandlers   struct{ *Server }
	configHandlers struct{ *Server }
	eventHandlers  struct{ *Server }
	backupHandlers struct{ *Server }
	raftHandlers   struct{ *Server }

	certificateHandlers struct{ *Server }
	supportHandlers     struct{ *Server }
)

func (s *Server) routeTable() []route {
	status, members, blocks, topics := statusHandlers{s}, memberHandlers{s}, blockHandlers{s}, topicHandlers{s}
	kinds, configs, events, backup, raft := kindHandlers{s}, configHandlers{s}, eventHandlers{s}, backupHandlers{s}, raftHandlers{s}
	certificates, support := certificateHandlers{s}, supportHandlers{s}
	table := []route{
		{http.MethodGet, "/v1/status", status.getStatus},
		{http.MethodGet, "/v1/whoami", status.getSender},
		{http.MethodGet, "/v1/members", status.getMembers},
		{http.MethodDelete, "/v1/members/{node}", withNode(members.removeMember)},
		{http.MethodGet, "/v1/members/{node}/drain", withNode(members.getDrain)},
		{http.MethodPut, "/v1/members/{node}/drain", withNode(members.drainMember)},
		{http.MethodDelete, "/v1/members/{node}/drain", withNode(members.undrainMember)},
		{http.MethodGet, "/v1/members/{node}/can-stop", withNode(members.canStop)},
		{http.MethodGet, "/v1/peers", status.getPeers},
		{http.MethodGet, "/v1/blocked", blocks.listBlocked},
		{http.MethodPut, "/v1/blocked/{node}", withNode(blocks.blockNode)},
		{http.MethodDelete, "/v1/blocked/{node}", withNode(blocks.unblockNode)},
		{http.MethodPost, "/v1/certificate", certificates.requestCertificate},
		{http.MethodPut, "/v1/certificate", certificates.installCertificate},
		{http.MethodPut, joinPath + "{id}", certificates.putBundle},
		{http.MethodPost, joinPath + "{id}", certificates.takeBundle},
		{http.MethodGet, "/v1/ring/owner", status.getKeyOwner},
		{http.MethodGet, "/v1/topics", topics.listTopics},
		{http.MethodPost, "/v1/topics", topics.createTopic},
		{http.MethodGet, "/v1/topics/{name}", topics.getTopic},
		{http.MethodDelete, "/v1/topics/{name}", topics.deleteTopic},
		{http.MethodGet, "/v1/plan", kinds.getPlan},
		{http.MethodGet, "/v1/explain/{name}", kinds.getExplanation},
		{http.MethodGet, "/v1/kinds", kinds.listKinds},
		{http.MethodGet, "/v1/kinds/{name}", kinds.getKind},
		{http.MethodDelete, "/v1/kinds/{name}", kinds.deleteKind},
		{http.MethodPatch, "/v1/kinds/{name}", kinds.updateKind},
		{http.MethodPost, "/v1/splits/{name}", kinds.splitKind},
		{http.MethodGet, "/v1/limits", limitHandlers{s}.listLimits},
		{http.MethodPatch, "/v1/limits/{name}/override", limitHandlers{s}.overrideLimit},
		{http.MethodDelete, "/v1/limits/{name}/override", limitHandlers{s}.resetLimit},
		{http.MethodPost, "/v1/repair/plan", repairHandlers{s}.planRepair},
		{http.MethodPost, "/v1/repair", repairHandlers{s}.applyRepair},
		{http.MethodDelete, "/v1/repair/set-aside", repairHandlers{s}.deleteSetAside},
		{http.MethodGet, "/v1/config", configs.listConfig},
		{http.MethodGet, configPath + "{key...}", configs.getConfig},
		{http.MethodPut, configPath + "{key...}", configs.putConfig},
		{http.MethodDelete, configPath + "{key...}", configs.deleteConfig},
		{http.MethodGet, "/v1/read", configs.readKeys},
		{http.MethodGet, "/v1/events", events.getEvents},
		{http.MethodGet, "/v1/watch", events.watchConfig},
		{http.MethodGet, "/v1/backup", backup.getBackup},
		{http.MethodGet, "/v1/raft", raft.getRaft},
		{http.MethodGet, "/v1/raft/{group}", raft.withGroup(raft.getRaftGroup)},
		{http.MethodPost, "/v1/raft/{group}/transfer", raft.withGroup(raft.transferLeadership)},
		{http.MethodPost, "/v1/raft/{group}/snapshot", raft.withGroup(raft.takeSnapshot)},
		{http.MethodPost, "/v1/raft/{group}/members", raft.withGroup(raft.changeMembers)},
		{http.MethodGet, "/v1/log/level", support.getLogLevel},
		{http.MethodPut, "/v1/log/level", support.putLogLevel},
		{http.MethodPost, "/v1/performance", support.checkPerformance},
		{http.MethodGet, "/debug/bundle", support.getBundle},
	}
	table = append(table, s.coordinationTable()...)
	for i, r := range table {
		table[i].serve = s.checked(r)
	}
	return slices.Concat(s.healthTable(), table, s.devTable())
}

func (s *Server) healthTable() []route {
	health := healthHandlers{s}
	return []route{
		{http.MethodGet, "/livez", health.getLive},
		{http.MethodGet, "/readyz", health.getReady},
		{http.MethodGet, "/metrics", health.getMetrics},
	}
}

func (s *Server) routes() http.Handler {
	mux := s.mux(s.routeTable())
	mux.HandleFunc("/debug/pprof/", s.loopbackOnly(pprof.Index))
	mux.HandleFunc("/debug/pprof/cmdline", s.loopbackOnly(pprof.Cmdline))
	mux.HandleFunc("/debug/pprof/profile", s.loopbackOnly(pprof.Profile))
	mux.HandleFunc("/debug/pprof/symbol", s.loopbackOnly(pprof.Symbol))
	mux.HandleFunc("/debug/pprof/trace", s.loopbackOnly(pprof.Trace))
	return s.refuseWhileDown(s.routeKinds(s.exactPaths(mux)))
}

func (s *Server) healthRoutes() http.Handler { return s.exactPaths(s.mux(s.healthTable())) }

const configPath = "/v1/config/"

// exactPaths prevents http.ServeMux from redirecting paths with empty, "." and ".." segments. These are valid in a configuration key
// and the name of a lock, so that is escaped into a single segment. Other paths with such segments don't exist.
func (s *Server) exactPaths(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		folder := configPath
		if strings.HasPrefix(r.URL.Path, lockPath) {
			folder = lockPath
		}
		if key, ok := strings.CutPrefix(r.URL.Path, folder); ok {
			u := *r.URL
			u.RawPath = folder + strings.ReplaceAll(url.PathEscape(key), ".", "%2E")
			exact := *r
			exact.URL = &u
			r = &exact
		} else if sent := r.URL.EscapedPath(); path.Clean(sent) != strings.TrimSuffix(sent, "/") && sent != "/" {
			s.noSuchPath(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Server) noSuchPath(w http.ResponseWriter, r *http.Request) {
	message := "no such path: see openapi.yaml for the list"
	if strings.HasPrefix(r.URL.Path, kindsPath) {
		message += ", and write a slash in a key as %2F"
	}
	s.fail(w, r, &client.Error{Code: client.CodeNotFound, Message: message})
}

// mux returns a handler for the routes. It answers unknown paths and methods in JSON as well.
func (s *Server) mux(table []route) *http.ServeMux {
	mux := http.NewServeMux()
	methods := map[string][]string{}
	for _, r := range table {
		mux.HandleFunc(r.method+" "+r.path, func(w http.ResponseWriter, req *http.Request) {
			s.serve(w, req, r)
		})
		methods[r.path] = append(methods[r.path], r.method)
	}
	for path, allowed := range methods {
		if slices.Contains(allowed, http.MethodGet) {
			allowed = append(allowed, http.MethodHead)
		}
		slices.Sort(allowed)
		allow := strings.Join(allowed, ", ")
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Allow", allow)
			s.fail(w, r, &client.Error{Code: client.CodeMethodNotAllowed, Message: fmt.Sprintf("%s supports only %s", path, allow)})
		})
	}
	mux.HandleFunc("/", s.noSuchPath)
	return mux
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request, route route) {
	r, observed := s.observe(r, route)
	ctx := r.Context()
	if !slowPaths[route.path] && !pollRoutes[observed.route] && !waitsForReply(r, route.path) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.cfg.RequestTimeout)
		defer cancel()
	}
	rec := &recorder{ResponseWriter: w, status: http.StatusOK, last: s.requests.draining}
	if err := route.serve(rec, r.WithContext(ctx)); err != nil {
		s.fail(rec, r, s.addQuorumLoss(backend.APIError(err)))
	}
	observed.end(rec.status)
	s.metrics.Counter("rivven_admin_requests_total", "Requests to the admin API.",
		"route", observed.route, "status", strconv.Itoa(rec.status)).Add(1)
}

// recorder stores the status for the metrics. While the server drains, it closes the connection after the answer.
type recorder struct {
	http.ResponseWriter
	status int
	last   func() bool
}

func (r *recorder) WriteHeader(status int) {
	r.status = status
	if r.last() {
		r.Header().Set("Connection", "close")
	}
	r.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController reach the connection.
func (r *recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }
