package part

import (
	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/internal/health/expiry"
	"github.com/hupe1980/rivven-cluster/remote/certs"
)

// certificateCheck is a timer. It names its node, because the root actor of the next one has the same PID.
type certificateCheck struct{ of *Node }

func (*certificateCheck) IgnoreDeadLetterLogging() {}

// watchCertificate warns of a certificate with which a full node wouldn't start, and begins to watch for its end.
func (n *Node) watchCertificate(ctx actor.Context) {
	if n.Certificates.Certificate == nil { // a simulation has none
		return
	}
	if err := n.verifyCertificate(); err != nil {
		n.System.Log().Named("node").Warn("peers that have the same CA will refuse this node's certificate", zap.Error(err))
	}
	n.checkCertificate(ctx)
}

func (n *Node) verifyCertificate() error {
	chain, err := expiry.Chain(*n.Certificates)
	if err != nil {
		return err
	}
	roots, err := n.Certificates.Roots()
	if err == nil {
		_, err = certs.VerifyPeer(chain, roots, n.Config.Name, n.Config.ID, n.System.Env().Now())
	}
	return err
}

func (n *Node) checkCertificate(ctx actor.Context) {
	env := n.System.Env()
	n.expiry.Report(n.System, n.Certificates, expiry.OfSource(*n.Certificates, env.Now()))
	env.After(expiry.CheckInterval, ctx.Self(), &certificateCheck{n})
}
