package snapshots

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// WireTypes returns the messages that the snapshot actor accepts from other nodes, all in class Bulk.
func WireTypes() []proto.Message {
	return []proto.Message{&logbase.Offer{}, &logbase.Accept{}, &logbase.Chunk{}, &logbase.Ack{}, &logbase.Complete{}, &logbase.Refuse{}}
}

// Props returns the props of a node's snapshot actor, [actors.NameSnapshots]. Each save, transfer and removal runs in a child actor, so that a
// large file delays no other request.
func Props(files Files, cfg Config) *actor.Props {
	cfg = cfg.withDefaults()
	return actor.PropsFromProducer(func() actor.Actor {
		return &manager{
			files: files, cfg: cfg,
			saves: make(map[string]*saveJob), sends: make(map[uint64]*sendJob),
			receives: make(map[refKey]*receiveJob), transfers: make(map[transferKey]*receiveJob),
			received: make(map[string][]logbase.SnapshotRef), refusals: make(map[logbase.Reason]backoff.LogLimit),
			current: make(map[string]logbase.SnapshotRef), damaged: make(map[string]damagedFiles),
		}
	}, actors.Named(actors.NameSnapshots), actor.WithSupervisor(stopFailed{}))
}

// stopFailed stops a child that panics. The parent then reports the failure to the requester.
type stopFailed struct{}

func (stopFailed) HandleFailure(_ *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, _, _ any) {
	supervisor.StopChildren(child)
}

// manager starts the child actors and routes the messages of peers to them.
type manager struct {
	files Files
	cfg   Config
	log   *zap.Logger
	meter metrics
	rand  func() uint64

	tender *actor.PID // nil on a node without checkpoints
	round  *wipeRound // nil before the first wipe

	saves     map[string]*saveJob // by the id of the child
	saveQueue []*saveJob

	sends     map[uint64]*sendJob // by transfer id
	sendQueue []*sendJob

	receives  map[refKey]*receiveJob
	transfers map[transferKey]*receiveJob

	received map[string][]logbase.SnapshotRef // by group, not installed yet, oldest first
	refusals map[logbase.Reason]backoff.LogLimit

	current map[string]logbase.SnapshotRef // by group: the snapshot that its log begins after, from the last Prune
	damaged map[string]damagedFiles        // by group
}

type saveJob struct {
	msg    *Save
	sender *actor.PID
}

var errJobFailed = errors.New("snapshot request failed: its actor panicked, see the log")

func (s *manager) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		sys := actors.Of(ctx)
		s.log, s.meter = sys.Log().Named("snapshots"), newMetrics(sys.Metrics())
		s.rand = sys.Env().Rand("snapshots").Uint64
		s.startTending(ctx)
	case *Save:
		s.save(ctx, msg)
	case *saveResult:
		s.finishSave(ctx, msg)
	case *Send:
		s.send(ctx, msg)
	case *sendResult:
		if job := s.sends[msg.transfer]; job != nil {
			job.ref = msg.ref
		}
		s.finishSend(ctx, msg.transfer, msg.err)
	case *Prune:
		s.current[msg.Ref.Group] = msg.Ref
		s.forgetInstalled(msg.Ref)
		s.prune(ctx, msg.Ref.Group)
	case *Release:
		s.release(ctx, msg)
	case *Remove:
		s.remove(ctx, msg.Group, ctx.Sender())
	case *Wipe:
		s.wipe(ctx, msg)
	case *wiping.Node:
		s.wipeNode(ctx, msg)
	case *wipeResult:
		respond(ctx, msg.to, wiping.WaitingFor(msg.waits))
	case *pruneResult:
		s.finishPrune(msg)
	case *discardResult:
		s.reportRemoval(msg.group, msg.err)
	case *actors.Inbound:
		s.inbound(ctx, msg)
	case *chunkStored:
		s.finishChunk(msg)
	case *receiveResult:
		s.finishReceive(ctx, msg)
	case *actor.Terminated:
		// Terminated is a system message and overtakes the child's result, which is already in the mailbox.
		ctx.Send(ctx.Self(), &childStopped{msg.Who})
	case *childStopped:
		s.childStopped(ctx, msg.who)
	case *actor.Restarting:
		s.failWaiting(ctx, ErrInterrupted)
	case *actor.Stopping:
		s.failWaiting(ctx, ErrInterrupted)
	}
}

func (s *manager) save(ctx actor.Context, msg *Save) {
	job := &saveJob{msg: msg, sender: ctx.Sender()}
	if len(s.saveQueue) >= s.cfg.MaxWaiting {
		s.meter.failed("busy").Add(1)
		respond(ctx, job.sender, &Saved{Ref: msg.Ref, Err: ErrBusy})
		return
	}
	s.saveQueue = append(s.saveQueue, job)
	s.startSaves(ctx)
}

func (s *manager) startSaves(ctx actor.Context) {
	for i := 0; i < len(s.saveQueue); {
		job := s.saveQueue[i]
		if !s.hasRoomFor(job) {
			i++
			continue
		}
		s.saveQueue = slices.Delete(s.saveQueue, i, i+1)
		pid := s.runTask(ctx, func(self *actor.PID) any {
			ref, err := writeSnapshot(s.files, job.msg)
			return &saveResult{job: self.Id, ref: ref, err: err}
		})
		s.saves[pid.Id] = job
	}
}

// hasRoomFor counts checkpoints and snapshots apart, so that a large snapshot doesn't keep changes
// in memory.
func (s *manager) hasRoomFor(job *saveJob) bool {
	running := 0
	for _, other := range s.saves {
		if (other.msg.Checkpoint == nil) == (job.msg.Checkpoint == nil) {
			running++
		}
	}
	return running < s.cfg.MaxSaves
}

// saveResult is sent by the child that writes a file.
type saveResult struct {
	job string
	ref logbase.SnapshotRef
	err error
}

func (s *manager) finishSave(ctx actor.Context, msg *saveResult) {
	job, ok := s.saves[msg.job]
	if !ok {
		return
	}
	delete(s.saves, msg.job)
	if msg.err != nil {
		s.meter.failed("save").Add(1)
		msg.ref = job.msg.Ref
	} else if !msg.ref.IsCheckpoint() {
		s.meter.savedBytes.Add(msg.ref.Size)
	}
	respond(ctx, job.sender, &Saved{Ref: msg.ref, Err: msg.err})
	s.startSaves(ctx)
}

func writeSnapshot(files Files, msg *Save) (logbase.SnapshotRef, error) {
	if msg.Checkpoint != nil {
		return msg.Checkpoint.Write(msg.Ref)
	}
	ref := msg.Ref
	ref.Size, ref.Checksum = 0, 0
	w, err := files.Create(ref)
	if err != nil {
		return ref, err
	}
	written := false
	defer func() { // also if the state machine panics
		if !written {
			w.Abort()
		}
	}()
	if _, err := msg.Data.WriteTo(w); err != nil {
		return ref, fmt.Errorf("write the snapshot of group %q at index %d: %w", ref.Group, ref.Index, err)
	}
	written = true
	return w.Commit()
}

// runTask runs do in a child actor, which sends the result to this actor. If do panics, Terminated arrives instead.
func (s *manager) runTask(ctx actor.Context, do func(self *actor.PID) any) *actor.PID {
	parent := ctx.Self()
	pid := ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(*actor.Started); ok {
			ctx.Send(parent, do(ctx.Self()))
			ctx.Stop(ctx.Self())
		}
	}))
	ctx.Watch(pid)
	return pid
}

type childStopped struct{ who *actor.PID }

// IgnoreDeadLetterLogging keeps protoactor quiet about the children that stop with this actor.
func (*childStopped) IgnoreDeadLetterLogging() {}

// childStopped fails the request whose child stopped without a result.
func (s *manager) childStopped(ctx actor.Context, who *actor.PID) {
	if who.Equal(s.tender) {
		s.startTending(ctx)
	}
	s.finishSave(ctx, &saveResult{job: who.Id, err: errJobFailed})
	for _, transfer := range slices.Sorted(maps.Keys(s.sends)) {
		if s.sends[transfer].child.Equal(who) {
			s.finishSend(ctx, transfer, errJobFailed)
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(s.receives), refKey.compare) {
		s.finishReceive(ctx, &receiveResult{key: key, child: who})
	}
}

// failWaiting answers all waiting requests with an error. The children stop with their parent.
func (s *manager) failWaiting(ctx actor.Context, err error) {
	for _, id := range slices.Sorted(maps.Keys(s.saves)) {
		respond(ctx, s.saves[id].sender, &Saved{Ref: s.saves[id].msg.Ref, Err: err})
	}
	for _, job := range s.saveQueue {
		respond(ctx, job.sender, &Saved{Ref: job.msg.Ref, Err: err})
	}
	for _, transfer := range slices.Sorted(maps.Keys(s.sends)) {
		s.sends[transfer].answer(ctx, err)
	}
	for _, job := range s.sendQueue {
		job.answer(ctx, err)
	}
}

func respond(ctx actor.Context, to *actor.PID, msg any) {
	if to != nil {
		ctx.Send(to, msg)
	}
}
