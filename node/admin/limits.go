package admin

import (
	"fmt"
	"net/http"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// limitHandlers let operators see and change the limits that apps have declared.
type limitHandlers struct{ *Server }

func (s limitHandlers) listLimits(w http.ResponseWriter, r *http.Request) error {
	limits := ringactor.InspectLimits(systemNode{s.cfg.System})
	var entries []*metadata.ConfigEntry
	for after, more := "", true; more; {
		list, err := backend.Query[*metadata.ConfigList](r.Context(), s.backend, &metadata.ListConfig{Prefix: limits.KeyPrefix(), After: after}, false)
		if err != nil {
			return err
		}
		for _, e := range list.GetEntries() {
			entries, after = append(entries, e), e.GetKey()
		}
		more = list.GetMore()
	}
	return s.answer(w, http.StatusOK, limits.Describe(r.Context(), entries))
}

// namedLimit returns the name in the path, if a node has ever declared such a limit.
func (s limitHandlers) namedLimit(r *http.Request) (string, error) {
	name := r.PathValue("name")
	if metadata.ValidKindName(name) != nil {
		return "", invalid("%.70q is not the name of a limit: want 1 to 64 of a-z, A-Z, 0-9, underscore and dash", name)
	}
	key := ringactor.InspectLimits(systemNode{s.cfg.System}).KeyPrefix() + name
	_, err := backend.Query[*metadata.ConfigEntry](r.Context(), s.backend, &metadata.GetConfig{Key: key}, false)
	if err != nil && backend.APIError(err).Code == client.CodeNotFound {
		err = &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no limit %q: apps declare limits with ringactor.Limit", name)}
	}
	return name, err
}

func (s limitHandlers) overrideLimit(w http.ResponseWriter, r *http.Request) error {
	var values client.LimitValues
	if err := decode(w, r, &values); err != nil {
		return err
	}
	name, err := s.namedLimit(r)
	if err != nil {
		return err
	}
	limit, err := ringactor.InspectLimits(systemNode{s.cfg.System}).Override(r.Context(), name, values)
	if err != nil {
		return err
	}
	s.log.Info("limit overridden", zap.String("limit", name), zap.Any("values", values), zap.String("client", r.RemoteAddr))
	return s.answer(w, http.StatusOK, limit)
}

func (s limitHandlers) resetLimit(w http.ResponseWriter, r *http.Request) error {
	name, err := s.namedLimit(r)
	if err != nil {
		return err
	}
	limit, err := ringactor.InspectLimits(systemNode{s.cfg.System}).Reset(r.Context(), name)
	if err != nil {
		return err
	}
	s.log.Info("limit reset", zap.String("limit", name), zap.String("client", r.RemoteAddr))
	return s.answer(w, http.StatusOK, limit)
}
