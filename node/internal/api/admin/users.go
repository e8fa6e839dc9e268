package admin

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const maxGrace = 365 * 24 * time.Hour

type userHandlers struct{ *parts }

func (s *Server) userTable() []route {
	h := userHandlers{s.parts()}
	return []route{
		answers(api.ListUsers(), h.list),
		accepts(api.CreateUser(), h.create),
		accepts(api.ApplyUsers(), h.apply),
		accepts(api.ImportUsers(), h.importLines),
		accepts(api.ConfirmUsers(), h.confirm),
		accepts(api.UpdateUser(), h.update),
		answers(api.RevokeUser(), h.revoke),
		answers(api.RevokeCredential(), h.revokeCredential),
	}
}

func (s userHandlers) list(_ http.ResponseWriter, r *http.Request) (*client.Users, error) {
	p, err := pageOf(r)
	if err != nil {
		return nil, err
	}
	registry, err := s.store().read(r.Context())
	if err != nil {
		return nil, err
	}
	out := &client.Users{Users: []client.User{}, Confirmed: registry.IsConfirmed()}
	limit := min(cmp.Or(int(p.limit), metadata.MaxPage), metadata.MaxPage)
	for _, user := range registry.List() {
		if user.Name <= p.after || !strings.HasPrefix(user.Name, p.prefix) {
			continue
		}
		if len(out.Users) == limit {
			out.More = true
			break
		}
		out.Users = append(out.Users, user)
	}
	return out, nil
}

func (s userHandlers) create(_ http.ResponseWriter, r *http.Request, decode func(*client.NewUser) error) (*client.UsersChanged, error) {
	var in client.NewUser
	if err := decode(&in); err != nil {
		return nil, err
	}
	token := fillToken(&in.Credential)
	c, err := s.credentialOf(in.Credential)
	if err != nil {
		return nil, err
	}
	return s.change(r, token, func(draft *users.Registry) error { return draft.Create(in.Name, c) })
}

func (s userHandlers) update(_ http.ResponseWriter, r *http.Request, decode func(*client.UserUpdate) error) (*client.UsersChanged, error) {
	var in client.UserUpdate
	if err := decode(&in); err != nil {
		return nil, err
	}
	setsRates := in.ProduceRate != nil || in.ConsumeRate != nil
	switch {
	case in.Role == "" && in.Add == nil && !setsRates:
		return nil, invalid("the update has no role, no credential to add and no rate")
	case in.Only != "" && in.Role == "", in.Rotate && in.Add == nil, in.GraceMs > 0 && !in.Rotate:
		return nil, invalid("only needs role, rotate needs add, and grace_ms needs rotate")
	case in.GraceMs > uint64(maxGrace.Milliseconds()):
		return nil, invalid("grace_ms is %d, want at most a year", in.GraceMs)
	}
	var token string
	var added access.Credential
	if in.Add != nil {
		token = fillToken(in.Add)
		var err error
		if added, err = s.credentialOf(*in.Add); err != nil {
			return nil, err
		}
	}
	name := r.PathValue("name")
	return s.change(r, token, func(draft *users.Registry) error {
		if setsRates {
			if err := draft.SetRates(name, in.ProduceRate, in.ConsumeRate); err != nil {
				return err
			}
		}
		if in.Role != "" {
			if err := draft.SetRole(name, in.Only, access.Role(in.Role)); err != nil {
				return err
			}
		}
		switch {
		case in.Rotate:
			return draft.Rotate(name, added, time.Duration(in.GraceMs)*time.Millisecond)
		case in.Add != nil:
			return draft.Add(name, added)
		}
		return nil
	})
}

func (s userHandlers) revoke(_ http.ResponseWriter, r *http.Request) (*client.UsersChanged, error) {
	force, err := flag(r, "force")
	if err != nil {
		return nil, err
	}
	return s.change(r, "", func(draft *users.Registry) error { return draft.Revoke(r.PathValue("name"), force) })
}

func (s userHandlers) revokeCredential(_ http.ResponseWriter, r *http.Request) (*client.UsersChanged, error) {
	return s.change(r, "", func(draft *users.Registry) error {
		return draft.RevokeCredential(r.PathValue("name"), r.PathValue("id"))
	})
}

func (s userHandlers) apply(_ http.ResponseWriter, r *http.Request, decode func(*client.UserLines) error) (*client.UsersChanged, error) {
	lines, prune, err := s.linesOf(decode)
	if err != nil {
		return nil, err
	}
	return s.change(r, "", func(draft *users.Registry) error { return draft.Apply(lines, prune) })
}

func (s userHandlers) importLines(_ http.ResponseWriter, r *http.Request, decode func(*client.UserLines) error) (*client.UsersChanged, error) {
	lines, prune, err := s.linesOf(decode)
	if err != nil {
		return nil, err
	}
	if prune {
		return nil, invalid("an import never revokes, so it takes no prune")
	}
	var skipped []string
	out, err := s.change(r, "", func(draft *users.Registry) (err error) {
		skipped, err = draft.Import(lines)
		return err
	})
	if err == nil {
		out.Skipped = skipped
	}
	return out, err
}

func (s userHandlers) confirm(_ http.ResponseWriter, r *http.Request, decode func(*client.UsersConfirmation) error) (*client.UsersChanged, error) {
	var in client.UsersConfirmation
	if err := decode(&in); err != nil {
		return nil, err
	}
	return s.change(r, "", func(draft *users.Registry) error { return draft.Confirm(in.Revoke) })
}

func (s userHandlers) linesOf(decode func(*client.UserLines) error) (lines []access.Line, prune bool, _ error) {
	var in client.UserLines
	if err := decode(&in); err != nil {
		return nil, false, err
	}
	if len(in.Lines) == 0 { // with prune, an empty file would revoke everybody
		return nil, false, invalid("there are no lines")
	}
	for _, line := range in.Lines {
		c, err := s.credentialOf(line.Credential)
		if err != nil {
			return nil, false, err
		}
		lines = append(lines, access.Line{Name: line.Name, Credential: c})
	}
	return lines, in.Prune, nil
}

// fillToken returns a new token if the credential names nothing but its role, and gives it the hash.
func fillToken(c *client.NewCredential) (token string) {
	if *c == (client.NewCredential{Role: c.Role}) {
		token, c.Hash = access.NewSecret()
	}
	return token
}

// credentialOf takes the options of an issuer from this node's token file.
func (s userHandlers) credentialOf(in client.NewCredential) (access.Credential, error) {
	c := access.Credential{Role: access.Role(in.Role), Hash: in.Hash, CAs: in.CAs, Issuer: in.Issuer, Subject: in.Subject}
	if in.Issuer != "" {
		issuer, err := s.cfg.Tokens.Issuer(in.Issuer)
		if err != nil {
			return c, invalid("issuer %.200q: %v", in.Issuer, err)
		}
		c.Claim = issuer.Claim
	}
	return c, nil
}

// change stores what edit does to the users. The answer has the token, which may be empty.
func (s userHandlers) change(r *http.Request, token string, edit func(*users.Registry) error) (*client.UsersChanged, error) {
	out, err := s.store().change(r.Context(), edit)
	if err != nil {
		return nil, err
	}
	out.Token = token
	auditDetail(r, func() string { return strings.Join(out.Changed, ", ") })
	s.log.Info("users changed", zap.Strings("users", out.Changed), zap.String("client", r.RemoteAddr))
	return out, nil
}

func (s userHandlers) store() userStore {
	return userStore{
		system:    s.cfg.System,
		meta:      cmp.Or(s.cfg.PIDs.Metadata, s.cfg.PIDs.Meta),
		backend:   s.backend,
		clusterID: s.cfg.Self.ClusterID,
		tokens:    s.cfg.Tokens,
		patience:  min(spreadTimeout, s.cfg.RequestTimeout/2),
	}
}
