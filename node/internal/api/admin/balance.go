package admin

import (
	"net/http"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func (s kindHandlers) pauseBalance(_ http.ResponseWriter, r *http.Request) (none, error) {
	return nil, s.setBalancePaused(r, true)
}

func (s kindHandlers) resumeBalance(_ http.ResponseWriter, r *http.Request) (none, error) {
	return nil, s.setBalancePaused(r, false)
}

func (s kindHandlers) setBalancePaused(r *http.Request, paused bool) error {
	_, err := backend.Propose[*metadata.ConfigChanged](r.Context(), s.backend, &metadata.SetConfig{Key: leaderrank.PauseKey, Delete: !paused})
	if err == nil {
		s.log.Info("pause of the moves for balance changed", zap.Bool("paused", paused), zap.String("client", r.RemoteAddr))
	}
	return err
}

func (s kindHandlers) isBalancePaused(r *http.Request) (bool, error) {
	_, err := backend.Query[*metadata.ConfigEntry](r.Context(), s.backend, &metadata.GetConfig{Key: leaderrank.PauseKey}, false)
	if err != nil && backend.APIError(err).Code == client.CodeNotFound {
		return false, nil
	}
	return err == nil, err
}
