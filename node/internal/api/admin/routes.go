package admin

import (
	"context"
	"net/http"
	"net/http/pprof"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// parts is a Server without its methods. If the handlers embedded those, the compiler would wrap each of them for
// each type of handlers, which slows every first build.
type parts Server

func (s *Server) parts() *parts  { return (*parts)(s) }
func (p *parts) server() *Server { return (*Server)(p) }

// The handlers of the API, by resource.
type (
	healthHandlers struct{ *parts }
	statusHandlers struct{ *parts }
	memberHandlers struct{ *parts }
	blockHandlers  struct{ *parts }
	topicHandlers  struct{ *parts }
	kindHandlers   struct{ *parts }
	configHandlers struct{ *parts }
	eventHandlers  struct{ *parts }
	backupHandlers struct{ *parts }
	raftHandlers   struct{ *parts }

	certificateHandlers struct{ *parts }
	supportHandlers     struct{ *parts }
)

// routeTable returns all routes, of which the first that matches counts.
func (s *Server) routeTable() []route {
	p := s.parts()
	status, members, blocks := statusHandlers{p}, memberHandlers{p}, blockHandlers{p}
	kinds, configs, events, backup, raft := kindHandlers{p}, configHandlers{p}, eventHandlers{p}, backupHandlers{p}, raftHandlers{p}
	certificates, support := certificateHandlers{p}, supportHandlers{p}
	table := []route{
		answers(api.GetStatus(), status.getStatus),
		answers(api.GetSender(), status.getSender),
		answers(api.ListMembers(), status.getMembers),
		answers(api.RemoveMember(), withNode(members.removeMember)),
		answers(api.GetDrain(), withNode(members.getDrain)),
		answers(api.Drain(), withNode(members.drainMember)),
		answers(api.Undrain(), withNode(members.undrainMember)),
		answers(api.CanStop(), withNode(members.canStop)),
		answers(api.ListPeers(), status.getPeers),
		answers(api.ListPrograms(), status.getPrograms),
		answers(api.ListBlocked(), blocks.listBlocked),
		answers(api.BlockNode(), withNode(blocks.blockNode)),
		answers(api.UnblockNode(), withNode(blocks.unblockNode)),
		answers(api.RequestCertificate(), certificates.requestCertificate),
		accepts(api.InstallCertificate(), certificates.installCertificate),
		accepts(api.PutJoinBundle(), certificates.putBundle),
		answers(api.TakeJoinBundle(), certificates.takeBundle),
		answers(api.GetKeyOwner(), status.getKeyOwner),
		answers(api.GetPlan(), kinds.getPlan),
		answers(api.PauseBalance(), kinds.pauseBalance),
		answers(api.ResumeBalance(), kinds.resumeBalance),
		answers(api.Explain(), kinds.getExplanation),
		answers(api.ListKinds(), kinds.listKinds),
		answers(api.GetKind(), kinds.getKind),
		answers(api.DeleteKind(), kinds.deleteKind),
		accepts(api.UpdateKind(), kinds.updateKind),
		accepts(api.SplitKind(), kinds.splitKind),
		answers(api.ListLimits(), limitHandlers{p}.listLimits),
		accepts(api.OverrideLimit(), limitHandlers{p}.overrideLimit),
		answers(api.ResetLimit(), limitHandlers{p}.resetLimit),
		answers(api.PlanRepair(), repairHandlers{p}.planRepair),
		answers(api.ApplyRepair(), repairHandlers{p}.applyRepair),
		answers(api.AcceptRepairs(), repairHandlers{p}.acceptRepairs),
		answers(api.DeleteSetAside(), repairHandlers{p}.deleteSetAside),
		answers(api.ListConfig(), configs.listConfig),
		answers(api.GetConfig(), configs.getConfig),
		accepts(api.PutConfig(), configs.putConfig),
		answers(api.DeleteConfig(), configs.deleteConfig),
		answers(api.ReadConfigKeys(), configs.readKeys),
		s.writeRoute(),
		writes(api.WatchEvents().Spec, events.getEvents),
		writes(api.WatchConfig().Spec, events.watchConfig),
		writes(api.GetBackup().Spec, backup.getBackup),
		answers(api.GetBackupKeys(), backup.getKeys),
		answers(api.RenewBackup(), backup.renew),
		answers(api.AcceptBackupLosses(), backup.acceptLosses),
		answers(api.ExpireBackup(), backup.expire),
		answers(api.GetArchives(), backup.getArchives),
		answers(api.ResumeArchive(), backup.resumeArchive),
		answers(api.AdoptArchive(), backup.adoptArchive),
		answers(api.GetWipe(), wipeHandlers{p}.getWipe),
		answers(api.BeginWipe(), wipeHandlers{p}.beginWipe),
		answers(api.ListGroups(), raft.getRaft),
		answers(api.GetGroup(), withGroup(raft, raft.getRaftGroup)),
		answers(api.TransferLeadership(), withGroup(raft, raft.transferLeadership)),
		answers(api.TakeSnapshot(), withGroup(raft, raft.takeSnapshot)),
		answers(api.ChangeGroupMember(), withGroup(raft, raft.changeMembers)),
		answers(api.GetLogLevel(), support.getLogLevel),
		accepts(api.SetLogLevel(), support.putLogLevel),
		answers(api.CheckPerformance(), support.checkPerformance),
		writes(api.GetDebugBundle().Spec, support.getBundle),
	}
	table = slices.Concat(s.exposedTable(), table, s.topicTable(), s.ledgerTable(), s.coordinationTable(), s.inspectionTable())
	table = slices.Concat(table, s.recordTable(), s.userTable())
	for i, r := range table {
		if r.Destroys {
			r.serve = s.logged(r)
		}
		table[i].serve = s.checked(r)
	}
	return slices.Concat(s.healthTable(), table, s.devTable())
}

func (s *Server) healthTable() []route {
	health := healthHandlers{s.parts()}
	return []route{
		answers(api.CheckLive(), health.getLive),
		answers(api.CheckReady(), health.getReady),
		writes(api.GetMetrics().Spec, health.getMetrics),
	}
}

func (s *Server) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", s.loopbackOnly(pprof.Index))
	mux.HandleFunc("/debug/pprof/cmdline", s.loopbackOnly(pprof.Cmdline))
	mux.HandleFunc("/debug/pprof/profile", s.loopbackOnly(pprof.Profile))
	mux.HandleFunc("/debug/pprof/symbol", s.loopbackOnly(pprof.Symbol))
	mux.HandleFunc("/debug/pprof/trace", s.loopbackOnly(pprof.Trace))
	mux.HandleFunc("/", s.noSuchPath)
	return s.refuseWhileDown(s.dispatch(s.router, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/debug/pprof") {
			mux.ServeHTTP(w, r)
		} else {
			s.noSuchPath(w, r)
		}
	}))
}

func (s *Server) healthRoutes() http.Handler {
	return s.dispatch(newRouter(s.healthTable()), s.noSuchPath)
}

const kindsPath = "/v1/kinds/"

func (s *Server) noSuchPath(w http.ResponseWriter, r *http.Request) {
	message := "no such path: see openapi.yaml for the list"
	if strings.HasPrefix(r.URL.Path, kindsPath) {
		message += ", and write a slash in a key as %2F"
	}
	s.fail(w, r, &client.Error{Code: client.CodeNotFound, Message: message})
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request, route route) {
	r, observed := s.observe(r, route)
	ctx := r.Context()
	if !route.Slow && !route.Polls && (route.Needs != operation.CallKind || !waitsForReply(r)) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.cfg.RequestTimeout)
		defer cancel()
	}
	rec := &recorder{ResponseWriter: w, status: http.StatusOK, last: s.requests.draining}
	if err := route.serve(rec, r.WithContext(ctx)); err != nil {
		s.failCensored(rec, r, s.explain(route, err))
	}
	if carriesWrites(r) && rec.status == http.StatusOK {
		return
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
