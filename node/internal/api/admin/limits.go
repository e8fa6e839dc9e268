package admin

import (
	"fmt"
	"net/http"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// limitHandlers let operators see and change the limits that apps have declared.
type limitHandlers struct{ *parts }

func (s limitHandlers) listLimits(_ http.ResponseWriter, r *http.Request) (*client.Limits, error) {
	limits := ringactor.InspectLimits(systemNode{s.cfg.System})
	entries, err := s.keys.All(r.Context(), limits.KeyPrefix())
	if err != nil {
		return nil, err
	}
	var notes []*metadata.ConfigEntry
	for _, e := range entries {
		notes = append(notes, &metadata.ConfigEntry{Key: e.Key, Value: e.Value})
	}
	return new(limits.Describe(r.Context(), notes)), nil
}

// namedLimit returns the name in the path, if a node has ever declared such a limit.
func (s limitHandlers) namedLimit(r *http.Request) (string, error) {
	name := r.PathValue("name")
	if metadata.ValidKindName(name) != nil {
		return "", invalid("%.70q is not the name of a limit: want 1 to 64 of a-z, A-Z, 0-9, underscore and dash", name)
	}
	key := ringactor.InspectLimits(systemNode{s.cfg.System}).KeyPrefix() + name
	_, err := s.keys.Get(r.Context(), key, false)
	if err != nil && backend.APIError(err).Code == client.CodeNotFound {
		err = &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("there is no limit %q: apps declare limits with ringactor.Limit", name)}
	}
	return name, err
}

func (s limitHandlers) overrideLimit(_ http.ResponseWriter, r *http.Request, decode func(*client.LimitValues) error) (*client.Limit, error) {
	var values client.LimitValues
	if err := decode(&values); err != nil {
		return nil, err
	}
	name, err := s.namedLimit(r)
	if err != nil {
		return nil, err
	}
	limit, err := ringactor.InspectLimits(systemNode{s.cfg.System}).Override(r.Context(), name, values)
	if err != nil {
		return nil, err
	}
	s.log.Info("limit overridden", zap.String("limit", name), zap.Any("values", values), zap.String("client", r.RemoteAddr))
	return &limit, nil
}

func (s limitHandlers) resetLimit(_ http.ResponseWriter, r *http.Request) (*client.Limit, error) {
	name, err := s.namedLimit(r)
	if err != nil {
		return nil, err
	}
	limit, err := ringactor.InspectLimits(systemNode{s.cfg.System}).Reset(r.Context(), name)
	if err != nil {
		return nil, err
	}
	s.log.Info("limit reset", zap.String("limit", name), zap.String("client", r.RemoteAddr))
	return &limit, nil
}
