package admin

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/start/devhost"
)

// devHandlers let users stop, kill and restart the nodes of the command dev.
type devHandlers struct{ *parts }

// devTable has routes that a drain neither refuses nor waits for, because they may be what drains this node.
func (s *Server) devTable() []route {
	dev := devHandlers{s.parts()}
	table := []route{
		answers(api.ListDevNodes(), dev.listNodes),
		answers(api.StopDevNode(), dev.change(devhost.Cluster.Stop)),
		answers(api.KillDevNode(), dev.change(devhost.Cluster.Kill)),
		answers(api.RestartDevNode(), dev.change(devhost.Cluster.Restart)),
	}
	for i, r := range table {
		table[i].serve = r.only(dev.onlyUnderDev(r.serve))
	}
	return table
}

func (s devHandlers) onlyUnderDev(next handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if s.dev == nil {
			return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf(`node %d was not started by the command "dev": stop and start its process instead`, s.cfg.Self.ID)}
		}
		return next(w, r)
	}
}

func (s devHandlers) listNodes(_ http.ResponseWriter, _ *http.Request) (*client.DevNodes, error) {
	return new(s.dev.Cluster.Nodes()), nil
}

func (s devHandlers) change(action func(devhost.Cluster, uint64) error) answerer[*client.DevNodes] {
	return withNode(func(w http.ResponseWriter, r *http.Request, node uint64) (*client.DevNodes, error) {
		if err := action(s.dev.Cluster, node); err != nil {
			return nil, err
		}
		return s.listNodes(w, r)
	})
}

// refuseWhileDown leaves only the routes of dev to a node that a user has taken down. It gets requests if no other node runs.
func (s *Server) refuseWhileDown(next http.Handler) http.Handler {
	if s.dev == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.dev.Down.Load() && !strings.HasPrefix(r.URL.Path, devhost.Path) {
			s.refuse(w, r, client.CodeUnavailable, fmt.Sprintf(`node %d is down: start it with "rivven-node dev restart %[1]d"`, s.cfg.Self.ID))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// adviseForDev names the command that starts a node of dev.
func adviseForDev(d *client.Diagnosis) {
	d.Findings = slices.Clone(d.Findings)
	for i := range d.Findings {
		f := &d.Findings[i]
		if rest, ok := strings.CutPrefix(f.NextStep, "start it,"); ok && len(f.Nodes) == 1 {
			f.NextStep = fmt.Sprintf(`start it with "rivven-node dev start %d",%s`, f.Nodes[0], rest)
		}
	}
}
