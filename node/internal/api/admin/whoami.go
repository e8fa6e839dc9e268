package admin

import (
	"net/http"

	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
)

func (s statusHandlers) getSender(_ http.ResponseWriter, r *http.Request) (*adminwire.Sender, error) {
	principal, refusal := s.server().identify(r, need{role: access.ReadOnly, teams: true})
	if refusal != nil { // the token was revoked a moment ago
		return nil, refusal
	}
	if !s.cfg.Tokens.AreRequired() {
		principal.Role = access.Admin
	}
	return &adminwire.Sender{Name: principal.Name, Role: string(principal.Role), Audited: s.cfg.Audit != nil}, nil
}
