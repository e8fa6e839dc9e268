package admin

import (
	"net/http"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/backup"
)

func (s backupHandlers) getArchives(_ http.ResponseWriter, r *http.Request) (*client.Archives, error) {
	if s.cfg.Self.ClusterID() == "" {
		return nil, &client.Error{Code: client.CodeUnavailable, Message: "this node has no state yet"}
	}
	answer, err := backend.AskReplica[*backup.Archives](r.Context(), s.backend, s.backupActor(), &backup.GetArchives{})
	if err == nil {
		err = answer.Err
	}
	if err != nil {
		return nil, backend.GroupError(actors.GroupMeta, err)
	}
	return &answer.Archives, nil
}

func (s backupHandlers) resumeArchive(_ http.ResponseWriter, r *http.Request) (none, error) {
	acceptsMissing, err := flag(r, "accept_missing")
	if err != nil {
		return nil, err
	}
	return s.orderInSteps(r, &backup.ResumeArchive{AcceptsMissing: acceptsMissing})
}

func (s backupHandlers) adoptArchive(_ http.ResponseWriter, r *http.Request) (none, error) {
	return s.orderInSteps(r, &backup.AdoptArchive{})
}

// orderInSteps is for an order that makes several writes, to the metadata or to the destination.
func (s backupHandlers) orderInSteps(r *http.Request, order any) (none, error) {
	hasState := s.cfg.Self.ClusterID() != ""
	_, err := s.order(r, order)
	if !hasState {
		return nil, err
	}
	return nil, inSteps(err)
}
