package admin

import (
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/node/internal/access/localuser"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// HiddenClient is an address whose user no system knows.
const HiddenClient = "127.0.0.1:1"

// AssumeOwnUser stands in for a system that doesn't name the user of a connection. Only the tests connect.
func AssumeOwnUser() {
	if localuser.IsReliable() {
		return
	}
	checkUser = func(local, remote net.Addr) (localuser.User, error) {
		if remote.String() == HiddenClient {
			return localuser.Check(local, remote)
		}
		return localuser.User{Name: strconv.Itoa(os.Geteuid()), IsTrusted: true}, nil
	}
}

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
