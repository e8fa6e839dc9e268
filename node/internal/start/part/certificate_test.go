package part

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/internal/start/wiring"
	"github.com/hupe1980/rivven-cluster/remote/certs"
	sim "github.com/hupe1980/rivven-cluster/testkit/world"
)

// idle is a part that runs nothing.
type idle struct{}

func (idle) Open(actor.Context, *Node) error    { return nil }
func (idle) Receive(actor.Context) error        { return nil }
func (idle) Leave(_ actor.Context, then func()) { then() }
func (idle) Close() error                       { return nil }

func TestRunningNodeWarnsUntilItsCertificateIsRenewed(t *testing.T) {
	const day = 24 * time.Hour
	w := sim.New(sim.Config{Seed: 1})
	defer w.Close()
	core, lines := observer.New(zap.WarnLevel)
	system := w.NewHost().Boot(actors.WithLogger(zap.New(core)))
	issued := system.Env().Now().Add(-334 * day)
	ca, err := certs.NewCA("test", issued, certs.DefaultCAValidity)
	if err != nil {
		t.Fatal(err)
	}
	issue := func(at time.Time) *tls.Certificate {
		pair, err := ca.IssueNode(1, at, 365*day)
		if err != nil {
			t.Fatal(err)
		}
		pair.Leaf = nil // as in the source of an app
		return pair
	}
	roots, pair := x509.NewCertPool(), issue(issued)
	roots.AddCert(ca.Certificate)
	source := certs.Source{Roots: func() (*x509.CertPool, error) { return roots, nil }, Certificate: func() (*tls.Certificate, error) { return pair, nil }}
	n, err := Spawn(system, wiring.Settings{ID: 1, Name: "test"}, source, idle{})
	if err != nil {
		t.Fatal(err)
	}
	warns := func(after time.Duration, want int) {
		t.Helper()
		w.RunFor(after)
		for _, q := range n.logs {
			q.Flush()
		}
		if got := lines.TakeAll(); len(got) != want {
			t.Fatalf("at %v: got %v, want %d warnings", w.Now(), got, want)
		}
	}
	warns(day-2*time.Minute, 0)
	warns(4*time.Minute, 1) // 30 days are left
	warns(day, 1)
	pair = issue(system.Env().Now())
	warns(day+time.Hour, 0)
}
