package node

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localsecret"
	"github.com/hupe1980/rivven-cluster/node/internal/access/localuser"
	"github.com/hupe1980/rivven-cluster/node/internal/access/oauth"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
)

// issuerCheckInterval is the time between two looks at the token file and its issuers.
const issuerCheckInterval = time.Second

// openAccess reads the tokens and opens the audit stream, as far as they are configured and a server needs them.
func (r *root) openAccess(actor.Context) (err error) {
	n := r.node
	cfg, log := n.cfg.Admin, n.system.Log().Named("admin")
	hasListeners := cfg.Bind != config.AdminOff || cfg.HealthBind != "" || n.cfg.Kafka.Bind != ""
	r.tokens = access.WithoutFile(log)
	switch {
	case !hasListeners && n.opts.transport != nil: // a simulated node
		r.tokens = nil
		return nil
	case !hasListeners: // it follows the users only so that no change of them waits for this node
	case cfg.TokenFile != "":
		r.tokens, err = access.OpenTokens(cfg.TokenFile, log)
		if access.IsUnreadable(err) {
			return fmt.Errorf("admin.token_file: %w", err)
		}
		if err != nil {
			r.tokens.LogFault(err)
		}
	default:
		r.localSecrets, err = localsecret.Open(n.cfg.DataDir)
		if err != nil {
			log.Warn("can't keep the local secret, so only users that the system names are served", zap.Error(err))
		} else if !localuser.IsReliable() {
			log.Info("clients that the system can't name need the local secret", zap.String("file", r.localSecrets.Path))
		}
	}
	if run := n.opts.components; run.raft && run.ring {
		r.tokens.FollowCluster()
	}
	if !hasListeners {
		return nil
	}
	if err := r.followIssuers(log); err != nil {
		return err
	}
	r.publish(func(f *nodeState) { f.tokens = r.tokens })
	if cfg.AuditFile != "" {
		if r.audit, err = access.OpenAudit(cfg.AuditFile, log, n.system.Metrics()); err != nil {
			return fmt.Errorf("admin.audit_file: %w", err)
		}
	}
	return nil
}

// publishSecret lets our own clients prove their user where the system may not name it.
func (r *root) publishSecret(address string) (withdraw func()) {
	if r.localSecrets == nil || localuser.IsReliable() {
		return nil
	}
	withdraw, err := localsecret.Publish(address)
	if err != nil {
		r.log.Warn("commands need --token-file", zap.String("file", r.localSecrets.Path), zap.Error(err))
	}
	return withdraw
}

func (r *root) spawnUsers(ctx actor.Context) error {
	n := r.node
	confirmation, err := users.ReadConfirmation(n.cfg.DataDir)
	if err != nil { // the users stay unconfirmed
		r.log.Warn("ignored the offline confirmation of the users", zap.Error(err))
	}
	props := users.Props(users.Config{
		Meta:         n.metadata(),
		NodeID:       n.cfg.ID,
		ClusterID:    r.identity.ClusterID,
		Tokens:       r.tokens,
		Confirmation: confirmation,
	})
	return r.spawn(ctx, props, nil, users.Name)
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
	go watchAccess(ctx, r.node.System(), r.tokens)
	r.leaveIssuers = func() {
		cancel()
		verifier.Close()
	}
	return nil
}

// watchAccess keeps the findings about issuers and refused users current, and the node's report about its token file.
func watchAccess(ctx context.Context, system *actor.ActorSystem, tokens *access.Tokens) {
	reported := map[client.Cause]actors.Problem{}
	report := func(cause client.Cause, p actors.Problem) {
		if p != reported[cause] {
			reported[cause] = p
			p.Cause = string(cause)
			actors.ReportProblem(system, p)
		}
	}
	for file := uint64(0); realtime.Sleep(ctx, issuerCheckInterval); {
		report(client.CauseIssuerUnreachable, problemOf(tokens.Outages()))
		report(client.CauseUserRefused, problemOfRefused(tokens.RefusedUsers()))
		if next := tokens.Fingerprint(); next != file {
			file = next
			system.Root.Send(system.NewLocalPID(users.Name), &users.FileChanged{})
		}
	}
}

func problemOfRefused(refused []access.RefusedUser) actors.Problem {
	if len(refused) == 0 {
		return actors.Problem{}
	}
	var texts []string
	for _, user := range refused {
		texts = append(texts, fmt.Sprintf("%s asks for %s", user.Name, user.Request))
	}
	return actors.Problem{
		Message:  "for a minute or more, the node has kept refusing " + plural.Of(len(refused), "user") + " for lack of authorization",
		Private:  strings.Join(texts, ", "),
		NextStep: `widen the role with "rivven-node access update" or in the token file, or stop the client`,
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
