package backup

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/logretention"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

// Name is the id of the actor on every node.
const Name = actors.ReservedPrefix + "backup"

const (
	backupsMax   = 4      // that one node collects at the same time
	transfersMax = 32     // snapshots that one node has open for backups
	pinnedMax    = 16_384 // the same for cuts, whose snapshots wait for their turn
	listMax      = 1000
	chunkBytes   = 256 << 10
	// idleTimeout ends a backup or a transfer that nobody reads.
	idleTimeout = time.Minute
)

// Config describes the node.
type Config struct {
	NodeID uint64
	Store  raftactor.NodeStorage
	// Group is the node's own group. HoldsMetadata is false if it has the state machine of an app.
	Group         string
	HoldsMetadata bool
	// ClusterID returns the id of the cluster once the node belongs to one.
	ClusterID func() string
	// IsOwnTopic reports whether the node's app stores the data of a topic itself. It may be nil.
	IsOwnTopic func(topic string) bool
	// Schedule is nil unless the cluster takes backups by itself.
	Schedule *Schedule
}

// Props returns the props of the actor [Name].
func Props(cfg Config) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor {
		return &service{cfg: cfg, backups: map[uint64]*actor.PID{}, transfers: map[transferKey]*transfer{}}
	}, actors.Named(Name), actor.WithSupervisor(actors.Supervise(actors.Supervision{})))
}

// service passes requests to the collectors of this node and to the readers of its snapshots.
type service struct {
	cfg       Config
	backups   map[uint64]*actor.PID
	transfers map[transferKey]*transfer
	pinned    int // transfers that belong to a cut
	logs      *logretention.Logs
	scheduler *actor.PID // nil without a schedule
	newID     func() uint64
	refused   actors.Counter
	sent      actors.Counter
}

type transferKey struct{ node, transfer uint64 }

// transfer is a snapshot that a collector reads.
type transfer struct {
	key    transferKey
	reader *actor.PID
	cut    uint64       // 0 unless it belongs to one
	asker  *actor.PID   // waits for the chunk that is being read; nil between requests
	idle   actors.Timer // delivers the transfer itself
}

func (s *service) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		metrics := actors.Of(ctx).Metrics()
		s.logs = logretention.Of(ctx.ActorSystem())
		s.newID = actors.EnvOf(ctx).Rand("backups").Uint64
		s.refused = metrics.Counter("rivven_backup_refused_total", "Backups and transfers that were refused, because too many ran.")
		s.sent = metrics.Counter("rivven_backup_read_bytes_total", "Bytes of this node's snapshots that were read for backups.")
		if s.cfg.Schedule != nil {
			s.scheduler = ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &scheduler{Schedule: s.cfg.Schedule, cfg: s.cfg} }))
		}
	case *GetStatus:
		if s.scheduler == nil {
			ctx.Respond((*client.BackupStatus)(nil))
			return
		}
		ctx.Forward(s.scheduler)
	case *GetKeys:
		s.answerKeys(ctx)
	case *GetArchives, *ResumeArchive, *AdoptArchive:
		s.serveArchives(ctx, m)
	case order:
		s.noteOrder(ctx, m)
	case *Next:
		s.next(ctx, m)
	case *Cancel:
		if pid := s.backups[m.ID]; pid != nil {
			delete(s.backups, m.ID)
			ctx.Stop(pid)
		}
	case *actor.Terminated:
		maps.DeleteFunc(s.backups, func(_ uint64, pid *actor.PID) bool { return pid.Equal(m.Who) })
	case *chunkRead:
		s.answer(ctx, m)
	case *transfer:
		if s.transfers[m.key] == m && m.asker == nil {
			s.end(ctx, m)
		}
	case *actors.Inbound:
		s.serve(ctx, m.Peer.NodeID, m.Message)
	default:
		s.serve(ctx, s.cfg.NodeID, m)
	}
}

func (s *service) next(ctx actor.Context, m *Next) {
	switch {
	case ctx.Sender() == nil:
	case s.backups[m.ID] != nil:
		ctx.Forward(s.backups[m.ID])
	case m.ID != 0:
		ctx.Respond(&Part{ID: m.ID, Err: errEnded})
	case len(s.backups) >= backupsMax:
		s.refused.Add(1)
		reason := fmt.Sprintf("this node collects %d backups already", backupsMax)
		ctx.Respond(&Part{Err: consensus.NewFailed(consensus.CodeBusy, reason, nil).AsError()})
	default:
		id := s.newID() | 1
		s.backups[id] = ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &collector{cfg: s.cfg, id: id} }))
		ctx.Forward(s.backups[id])
	}
}

var errEnded = errors.New("the backup has ended, or was not read for a minute")

func (s *service) serve(ctx actor.Context, node uint64, request any) {
	switch m := request.(type) {
	case *KeepCut:
		s.keepCut(ctx, node, m)
	case *KeepLogs:
		saved := make(map[string]uint64, len(m.GetGroups()))
		for i, group := range m.GetGroups()[:min(len(m.GetGroups()), len(m.GetIndexes()))] {
			saved[group] = m.GetIndexes()[i]
		}
		s.logs.SetSaved(saved)
	case *durable.Hold:
		passHold(ctx, m)
	}
	if ctx.Sender() == nil {
		return
	}
	switch m := request.(type) {
	case *GetSettings:
		ctx.Respond(encodeSettings(s.cfg.Schedule.settings()))
	case *ListGroups:
		groups := logstore.GroupsWithState(s.cfg.Store.Reader)
		groups = slices.DeleteFunc(groups, func(g string) bool { return g <= m.GetAfter() })
		slices.Sort(groups)
		ctx.Respond(&GroupList{Groups: groups[:min(len(groups), listMax)], More: len(groups) > listMax})
	case *ReadChunk:
		s.read(ctx, transferKey{node, m.GetTransfer()}, m)
	}
}

// passHold gives a hold to the server of its partition, or to the group if this node doesn't run the kind.
func passHold(ctx actor.Context, m *durable.Hold) {
	system, server := ctx.ActorSystem(), actors.DurablePrefix+m.GetGroup()
	if _, runs := system.ProcessRegistry.GetLocal(server); runs {
		ctx.RequestWithCustomSender(system.NewLocalPID(server), m, ctx.Sender())
		return
	}
	ctx.RequestWithCustomSender(system.NewLocalPID(actors.RaftName(m.GetGroup())), consensus.NewPropose(m), ctx.Sender())
}

func (s *service) read(ctx actor.Context, key transferKey, m *ReadChunk) {
	t := s.transfers[key]
	switch {
	case t == nil && m.GetCut() == 0 && len(s.transfers)-s.pinned >= transfersMax, t == nil && m.GetCut() != 0 && s.pinned >= pinnedMax:
		s.refused.Add(1)
		ctx.Respond(&Chunk{Error: fmt.Sprintf("%d snapshots are open for backups", len(s.transfers))})
		return
	case t == nil:
		if t = (&transfer{key: key, cut: m.GetCut()}); t.cut != 0 {
			s.pinned++
		}
		t.reader = ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &reader{store: s.cfg.Store, logs: s.logs, key: key} }))
		s.transfers[key] = t
	case t.asker != nil:
		ctx.Respond(&Chunk{Error: "the disk has not answered the previous request"})
		return
	default:
		t.idle.Stop()
	}
	t.asker = ctx.Sender()
	ctx.Send(t.reader, m)
}

func (s *service) answer(ctx actor.Context, m *chunkRead) {
	t := s.transfers[m.key]
	if t == nil || t.asker == nil {
		return
	}
	s.sent.Add(uint64(len(m.chunk.GetData())))
	actors.Send(actors.Bulk, ctx, t.asker, m.chunk)
	t.asker = nil
	if m.last {
		s.end(ctx, t)
		return
	}
	t.idle = actors.EnvOf(ctx).After(idleTimeout, ctx.Self(), t)
}

func (s *service) keepCut(ctx actor.Context, node uint64, m *KeepCut) {
	keys := slices.SortedFunc(maps.Keys(s.transfers), func(a, b transferKey) int {
		return cmp.Or(cmp.Compare(a.node, b.node), cmp.Compare(a.transfer, b.transfer))
	})
	for _, key := range keys {
		t := s.transfers[key]
		if key.node != node || t.cut == 0 || t.cut != m.GetCut() || t.asker != nil {
			continue
		}
		t.idle.Stop()
		if m.GetEnd() {
			s.end(ctx, t)
		} else {
			t.idle = actors.EnvOf(ctx).After(idleTimeout, ctx.Self(), t)
		}
	}
}

func (s *service) end(ctx actor.Context, t *transfer) {
	if t.cut != 0 {
		s.pinned--
	}
	delete(s.transfers, t.key)
	ctx.Stop(t.reader)
}
