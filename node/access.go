package node

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localuser"
	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
)

// issuerCheckInterval is the time between two looks at the token file and its issuers.
const issuerCheckInterval = time.Second

// openAccess reads the tokens and opens the audit stream, as far as they are configured and a server needs them.
func (r *root) openAccess(actor.Context) (err error) {
	n := r.node
	cfg, log := n.cfg.Admin, n.system.Log().Named("admin")
	if cfg.Bind == config.AdminOff && cfg.HealthBind == "" && n.cfg.Kafka.Bind == "" {
		return nil
	}
	if cfg.TokenFile != "" {
		r.tokens, err = access.OpenTokens(cfg.TokenFile, log)
		if access.IsUnreadable(err) {
			return fmt.Errorf("admin.token_file: %w", err)
		}
		if err != nil {
			r.tokens.LogFault(err)
		}
		if err := r.followIssuers(log); err != nil {
			return err
		}
		r.publish(func(f *nodeState) { f.tokens = r.tokens })
	} else if localuser.AdmitsEverybody() {
		log.Warn("this system doesn't tell who is calling, so every user of the machine is an admin: set admin.token_file")
	}
	if cfg.AuditFile != "" {
		if r.audit, err = access.OpenAudit(cfg.AuditFile, log, n.system.Metrics()); err != nil {
			return fmt.Errorf("admin.audit_file: %w", err)
		}
	}
	return nil
}

// followIssuers never waits for an issuer, so a node starts while one is down.
func (r *root) followIssuers(log *zap.Logger) error {
	cfg := r.node.cfg
	if _, err := oauth.ReadRoots(cfg.Admin.OAuthCA); err != nil {
		return fmt.Errorf("admin.oauth_ca: %w", err)
	}
	audiences := cfg.Admin.OAuthAudiences
	if len(audiences) == 0 {
		audiences = []string{cfg.Name}
	}
	verifier := oauth.NewVerifier(oauth.Config{
		Audiences: audiences,
		CAFile:    cfg.Admin.OAuthCA,
		KeysFile:  filepath.Join(cfg.DataDir, datadir.IssuerKeys),
		Log:       log,
	})
	r.tokens.FollowIssuers(verifier)
	ctx, cancel := context.WithCancel(context.Background())
	go watchIssuers(ctx, r.node.System(), r.tokens)
	r.leaveIssuers = func() {
		cancel()
		verifier.Close()
	}
	return nil
}

// watchIssuers keeps the finding about issuers current.
func watchIssuers(ctx context.Context, system *actor.ActorSystem, tokens *access.Tokens) {
	var reported actors.Problem
	for realtime.Sleep(ctx, issuerCheckInterval) {
		if p := problemOf(tokens.Outages()); p != reported {
			reported = p
			p.Cause = string(client.CauseIssuerUnreachable)
			actors.ReportProblem(system, p)
		}
	}
}

// problemOf names the first issuer that is down. The log has the others.
func problemOf(outages []oauth.Outage) actors.Problem {
	if len(outages) == 0 {
		return actors.Problem{}
	}
	first := outages[0]
	effect := "only tokens with the keys that it knows are accepted"
	if first.KnownKeys == 0 {
		effect = "none of its tokens are accepted"
	}
	return actors.Problem{
		Message:  fmt.Sprintf("the node can't get the keys of the issuer %s, so %s", first.Issuer, effect),
		Private:  first.Err.Error(),
		NextStep: "check the issuer and its lines in the token file; if it has a private CA, set admin.oauth_ca",
	}
}
