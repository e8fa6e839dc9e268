package worlds_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/config"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/memory"
)

const (
	pointReported = "points: a broken one is reported"
	pointTrusted  = "points: an intact one is not reported"
	pointHealed   = "points: a loss is healed"
	pointPolicy   = "points: one node changes neither keys nor bucket"
	pointSkew     = "points: other settings are reported"
)

// mishaps are what goes wrong around a schedule: its bucket loses objects, and a node gets other settings.
type mishaps struct {
	keys    packing.Keys
	loses   bool
	visible memory.Harmed // the bucket as the nodes see it

	oddSettings *config.Backup // nil if all nodes keep the same
	odd         *testkit.Node  // nil until one has them

	auditing, audited bool
}

func (h *schedule) drawMishaps() {
	r := h.Rand("mishaps")
	nodes, faults := inside.Of(h.World).Size()
	h.visible, h.loses = memory.Harmed{Bucket: h.stored, Harms: map[string]memory.Harm{}}, r.IntN(2) == 0
	if h.loses {
		h.settings.Keep = h.settings.Every * time.Duration(10+r.IntN(8)) // so that broken points outlast a check
		for range r.IntN(4) {
			h.After(time.Duration(r.Float64()*float64(faults)), h.harm)
		}
	}
	key, _ := age.GenerateX25519Identity() // crypto/rand never fails, and no event depends on the key
	public := []string{key.Recipient().String()}
	odd := h.settings
	switch r.IntN(8) {
	case 0:
		h.settings.EncryptTo, h.keys = public, packing.Keys{key}
	case 1:
		odd.EncryptTo = public
	case 2:
		odd.To = "s3://another"
	case 3:
		odd = config.Backup{}
	case 4:
		odd.Keep, h.settings.Keep = odd.Every, odd.Keep+2*odd.Every
	default:
		return
	}
	if nodes >= 3 {
		h.oddSettings = &odd
	}
}

// settingsOf lets a restored cluster, which begins with any one node, keep only the mistake of a missing key.
func (h *schedule) settingsOf(id int) config.Backup {
	if h.Node(id) == h.odd && (h.closed == "" || h.keys != nil) {
		return *h.oddSettings
	}
	return h.settings
}

// misconfigure restarts a node with the odd settings once the cluster has formed and has a point. From then on,
// that node asks for the lead of the metadata.
func (h *schedule) misconfigure() {
	if h.oddSettings == nil || h.audited {
		return
	}
	h.After(2*time.Second, h.misconfigure)
	if inside.Of(h.World).FaultsOver() {
		h.mendSoleVoter()
		return
	}
	if h.odd != nil {
		h.odd.Request(actors.RaftName(actors.GroupMeta), &consensus.TransferLeadership{ToReplica: h.odd.Replica()}, time.Second, func(any, error) {})
		return
	}
	n := pick(h.rand, h.Nodes()...)
	if len(h.listed) > 0 && len(slices.Collect(h.listed[len(h.listed)-1].Table.Nodes())) >= 3 && n.Up() && !n.Paused() {
		h.odd = n
		n.Crash(testkit.KeepPageCache)
		n.Restart()
	}
}

// mendSoleVoter does what the status asks for if no other voter can stand in for the odd node.
func (h *schedule) mendSoleVoter() {
	n := h.odd
	if n == nil || !n.Up() {
		return
	}
	n.Request(actors.RaftName(actors.GroupMeta), &consensus.GetStatus{}, time.Second, func(answer any, _ error) {
		status, _ := answer.(*consensus.Status)
		if voters := status.GetVoters(); len(voters) == 1 && voters[0].GetNodeId() == n.NodeID() {
			h.odd = nil
			h.After(0, func() { n.Crash(testkit.KeepPageCache); n.Restart() })
		}
	})
}

func (h *schedule) harm() {
	folder := []string{"/data/", "/data/", "/points/"}[h.rand.IntN(3)]
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(h.stored)), func(name string) bool {
		return !strings.Contains(name, folder) || h.visible.Harms[name] != ""
	})
	if len(names) > 0 {
		harms := []memory.Harm{memory.Deleted, memory.Archived, memory.Garbled, memory.Truncated}
		h.visible.Harms[names[h.rand.IntN(len(names))]] = harms[h.rand.IntN(len(harms))]
		h.Count("object harmed")
	}
}

// audit harms the bucket once more in a cluster that has recovered. After the time between two checks, each
// point must be intact or reported. After another, the newest is intact, and no intact one is reported.
func (h *schedule) audit() {
	h.auditing = true
	within := max(h.settings.Keep/7, h.settings.Every) + 3*time.Second
	if h.loses {
		h.harm()
	}
	h.After(within, func() { h.compare(false) })
	h.After(2*within, func() { h.compare(true) })
}

func (h *schedule) compare(last bool) {
	n := h.Nodes()[slices.IndexFunc(h.Nodes(), (*testkit.Node).Up)]
	n.Request(actors.NameNode, &node.GetDiagnosis{}, time.Minute, func(answer any, err error) {
		d, ok := answer.(*client.Diagnosis)
		if !ok {
			h.Fail(pointReported, "no diagnosis: %v", err)
			return
		}
		reports := func(cause client.Cause) bool {
			return slices.ContainsFunc(d.Findings, func(f client.Finding) bool { return f.Cause == cause })
		}
		written, _ := points.List(context.Background(), h.stored)
		marked, _ := points.Marked(context.Background(), h.stored, written[0].Series)
		for i, p := range written {
			loss := memory.ReadPoint(h.visible, p, h.keys)
			h.Sometimes("a kept point is broken", loss != nil)
			h.Require(pointReported, loss == nil || marked.Has(p.Ticket) && reports(client.CauseBackupDamaged), "point %d: %v; %v are marked, with %v", p.Ticket, loss, marked, d.Findings)
			h.Require(pointTrusted, !last || loss != nil || !marked.Has(p.Ticket), "point %d is marked", p.Ticket)
			h.Require(pointHealed, !last || loss == nil || i < len(written)-1, "point %d: %v", p.Ticket, loss)
		}
		differs := h.odd != nil && h.odd.Up()
		h.Sometimes("a node has other settings", differs)
		h.Require(pointSkew, !last || reports(client.CauseBackupSkew) == differs, "a node differs: %t; the findings are %v", differs, d.Findings)
		h.audited = h.audited || last
	})
}
