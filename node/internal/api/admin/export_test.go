package admin

import (
	"net/http"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// Routes returns "METHOD /path" of all routes except profiles.
func (s *Server) Routes() []string {
	var out []string
	for _, r := range s.router {
		out = append(out, r.Route)
	}
	return out
}

// Input returns the parameters that a route accepts, and whether it accepts a body.
func (s *Server) Input(pattern string) ([]string, bool) {
	r := s.router[slices.Index(s.Routes(), pattern)]
	return r.query(), r.body != noBody
}

// Add serves a further operation, like a line in routeTable. Call it before the first request.
func Add[In, Out any](s *Server, op operation.Of[In, Out], answer func(http.ResponseWriter, *http.Request, func(In) error) (Out, error)) {
	r := accepts(op, answer)
	r.serve = s.checked(r)
	s.router = append(s.router, newRouter([]route{r})...)
	s.api.Handler = s.guardedRoutes()
}

// LedgerOf lets a test replace the ledger of transactions.
var LedgerOf = &ledgerOf

// LogsOf lets a test replace the logs whose records are read and written.
var LogsOf = &logsOf
