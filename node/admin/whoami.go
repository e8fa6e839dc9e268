package admin

import (
	"net/http"

	"github.com/hupe1980/rivven-cluster/node/access"
)

// sender describes who has sent a request, so that a page offers only what its user may do.
type sender struct {
	Name    string      `json:"name,omitempty"`
	Role    access.Role `json:"role"`
	Audited bool        `json:"audited"`
}

func (s statusHandlers) getSender(w http.ResponseWriter, r *http.Request) error {
	principal, refusal := s.identify(r, need{role: access.ReadOnly})
	if refusal != nil { // the token was revoked a moment ago
		return refusal
	}
	if s.cfg.Tokens == nil {
		principal.Role = access.Admin
	}
	return s.answer(w, http.StatusOK, sender{Name: principal.Name, Role: principal.Role, Audited: s.cfg.Audit != nil})
}
