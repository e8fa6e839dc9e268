package snapshots

import (
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// transferKey identifies a transfer at its receiver. The sender chose the transfer id.
type transferKey struct {
	node     uint64
	transfer uint64
}

// receiveJob is a file that is being received.
type receiveJob struct {
	ref         logbase.SnapshotRef
	from        transferKey
	child       *actor.PID
	unstored    int           // bytes that the child has not written yet
	lastMessage time.Duration // when the last message of the sender arrived
}

// inbound handles the message of a peer. Replies go to the snapshot actor at the authenticated address of the peer, because the sender in an
// envelope may be forged.
func (s *manager) inbound(ctx actor.Context, in *actors.Inbound) {
	switch msg := in.Message.(type) {
	case *logbase.Offer:
		s.receiveOffer(ctx, in.Peer, msg)
	case *logbase.Chunk:
		s.receiveChunk(ctx, in.Peer, msg)
	case *logbase.Accept:
		s.forwardToSender(ctx, in.Peer, msg.GetTransfer(), msg)
	case *logbase.Ack:
		s.forwardToSender(ctx, in.Peer, msg.GetTransfer(), msg)
	case *logbase.Complete:
		s.forwardToSender(ctx, in.Peer, msg.GetTransfer(), msg)
	case *logbase.Refuse:
		s.forwardToSender(ctx, in.Peer, msg.GetTransfer(), msg)
	default:
		s.meter.ignored.Add(1)
	}
}

func (s *manager) receiveOffer(ctx actor.Context, peer *actors.PeerInfo, msg *logbase.Offer) {
	ref, err := logbase.SnapshotRefFromProto(msg.GetRef())
	switch {
	case err != nil:
		s.refuse(ctx, peer, msg.GetTransfer(), logbase.Reason_REASON_INVALID, err.Error())
		return
	case ref.Size == 0:
		s.refuse(ctx, peer, msg.GetTransfer(), logbase.Reason_REASON_INVALID, "an empty snapshot has no file to send")
		return
	case ref.Size > s.cfg.MaxBytes:
		s.refuse(ctx, peer, msg.GetTransfer(), logbase.Reason_REASON_TOO_LARGE, fmt.Sprintf("%d bytes, want at most %d", ref.Size, s.cfg.MaxBytes))
		return
	}
	from := transferKey{peer.NodeID, msg.GetTransfer()}
	job := s.receives[keyOf(ref)]
	switch {
	case !groupRuns(ctx, ref.Group):
		s.refuse(ctx, peer, msg.GetTransfer(), logbase.Reason_REASON_BUSY, fmt.Sprintf("this node has no replica of group %q", ref.Group))
		return
	case job != nil && !sameData(&job.ref, ref):
		s.refuse(ctx, peer, msg.GetTransfer(), logbase.Reason_REASON_BUSY, "another file of the same snapshot is being received")
		return
	case job == nil && len(s.receives) >= s.cfg.MaxReceives && !s.stopSilentTransfer(ctx):
		s.refuse(ctx, peer, msg.GetTransfer(), logbase.Reason_REASON_BUSY, fmt.Sprintf("%d snapshots are being received", len(s.receives)))
		return
	case job == nil:
		job = &receiveJob{ref: *ref}
		parent := ctx.Self()
		job.child = ctx.Spawn(actor.PropsFromProducer(func() actor.Actor {
			return &receiver{files: s.files, cfg: s.cfg, parent: parent, ref: *ref}
		}))
		ctx.Watch(job.child)
		s.receives[keyOf(ref)] = job
		s.meter.receiving.Set(float64(len(s.receives)))
	}
	delete(s.transfers, job.from)
	job.from, job.lastMessage = from, actors.EnvOf(ctx).Boot()
	s.transfers[from] = job
	ctx.Send(job.child, &startTransfer{peer: peer, transfer: msg.GetTransfer()})
}

func (s *manager) receiveChunk(ctx actor.Context, peer *actors.PeerInfo, msg *logbase.Chunk) {
	job, ok := s.transfers[transferKey{peer.NodeID, msg.GetTransfer()}]
	if !ok {
		s.refuse(ctx, peer, msg.GetTransfer(), logbase.Reason_REASON_UNKNOWN, "unknown transfer")
		return
	}
	if len(msg.GetData()) == 0 || len(msg.GetData()) > maxChunk || job.unstored+len(msg.GetData()) > maxUnstored {
		s.refuse(ctx, peer, msg.GetTransfer(), logbase.Reason_REASON_INVALID,
			fmt.Sprintf("a chunk of %d bytes after %d unacknowledged bytes, want at most %d, and %d in total", len(msg.GetData()), job.unstored, maxChunk, maxUnstored))
		ctx.Stop(job.child)
		return
	}
	job.unstored += len(msg.GetData())
	job.lastMessage = actors.EnvOf(ctx).Boot()
	ctx.Send(job.child, msg)
}

// stopSilentTransfer makes room for another transfer. It stops the one whose sender was silent for longest, if a running sender would have
// sent a new offer since. It reports whether there was one.
func (s *manager) stopSilentTransfer(ctx actor.Context) bool {
	var oldest *receiveJob
	for _, key := range slices.SortedFunc(maps.Keys(s.receives), refKey.compare) {
		if job := s.receives[key]; oldest == nil || job.lastMessage < oldest.lastMessage {
			oldest = job
		}
	}
	if oldest == nil || actors.EnvOf(ctx).Boot()-oldest.lastMessage < 2*s.cfg.RetryAfter {
		return false
	}
	ctx.Stop(oldest.child)
	s.finishReceive(ctx, &receiveResult{key: keyOf(&oldest.ref), child: oldest.child})
	return true
}

// groupRuns reports whether this node has a replica of the group. Without one, no actor would use or remove the group's files.
func groupRuns(ctx actor.Context, group string) bool {
	_, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(actors.RaftName(group))
	return runs
}

const refusalLogEvery = time.Second

// refuse answers every message, but logs each reason at most once a second: a peer may send hundreds of thousands of messages.
func (s *manager) refuse(ctx actor.Context, peer *actors.PeerInfo, transfer uint64, reason logbase.Reason, message string) {
	s.meter.refused.Add(1)
	actors.Send(actors.Bulk, ctx, peerSnapshots(peer), &logbase.Refuse{Transfer: transfer, Reason: reason, Message: message})
	limit := s.refusals[reason]
	count := limit.Add(actors.EnvOf(ctx).Boot(), refusalLogEvery)
	s.refusals[reason] = limit
	if count == 0 {
		return
	}
	s.log.Warn("snapshot transfer refused", zap.Stringer("from", peer), zap.Stringer("reason", reason), zap.String("message", message),
		zap.Uint64("suppressed", uint64(count-1)))
}

func peerSnapshots(peer *actors.PeerInfo) *actor.PID {
	return actor.NewPID(peer.Address, actors.NameSnapshots)
}

func (s *manager) finishChunk(msg *chunkStored) {
	if job := s.receives[msg.key]; job != nil && job.child.Equal(msg.child) {
		job.unstored -= msg.bytes
	}
}

func (s *manager) finishReceive(ctx actor.Context, msg *receiveResult) {
	job := s.receives[msg.key]
	if job == nil || !job.child.Equal(msg.child) {
		return
	}
	delete(s.receives, msg.key)
	delete(s.transfers, job.from)
	s.meter.receiving.Set(float64(len(s.receives)))
	if msg.complete {
		s.meter.receivedBytes.Add(job.ref.Size)
		s.limitReceived(ctx, job.ref)
	}
}

// startTransfer tells a receiver from whom the next chunks come.
type startTransfer struct {
	peer     *actors.PeerInfo
	transfer uint64
}

type chunkStored struct {
	key   refKey
	child *actor.PID
	bytes int
}

type receiveResult struct {
	key      refKey
	child    *actor.PID
	complete bool
}

type idleCheck struct{}

// receiver writes one file. While it runs, a new offer of the same data continues a broken transfer where it ended.
type receiver struct {
	files  Files
	cfg    Config
	parent *actor.PID
	ref    logbase.SnapshotRef
	env    actors.Env

	peer         *actors.PeerInfo
	transfer     uint64
	file         Writer
	offset       uint64
	lastProgress time.Duration
	ended        bool
}

func (r *receiver) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		r.env = actors.EnvOf(ctx)
		r.lastProgress = r.env.Boot()
		r.env.After(2*r.cfg.StallTimeout, ctx.Self(), &idleCheck{})
	case *startTransfer:
		r.startTransfer(ctx, msg)
	case *logbase.Chunk:
		r.chunk(ctx, msg)
		ctx.Send(r.parent, &chunkStored{key: keyOf(&r.ref), child: ctx.Self(), bytes: len(msg.GetData())})
	case *idleCheck:
		idle := r.env.Boot() - r.lastProgress
		if idle >= 2*r.cfg.StallTimeout {
			r.end(ctx, false)
			return
		}
		r.env.After(2*r.cfg.StallTimeout-idle, ctx.Self(), &idleCheck{})
	case *actor.Stopping:
		if r.file != nil {
			r.file.Abort()
		}
	}
}

func (r *receiver) startTransfer(ctx actor.Context, msg *startTransfer) {
	if r.ended {
		return
	}
	r.peer, r.transfer, r.lastProgress = msg.peer, msg.transfer, r.env.Boot()
	if r.file == nil {
		if file, err := r.files.Open(r.ref); err == nil {
			_ = file.Close()
			r.respond(ctx, &logbase.Complete{Transfer: r.transfer})
			r.end(ctx, false)
			return
		}
		if err := checkpoint.CheckRoom(r.files, &r.ref); err != nil {
			r.fail(ctx, logbase.Reason_REASON_IO, err)
			return
		}
		file, err := r.files.Create(r.ref)
		if err != nil {
			r.fail(ctx, logbase.Reason_REASON_IO, err)
			return
		}
		r.file = file
	}
	r.respond(ctx, &logbase.Accept{Transfer: r.transfer, Offset: r.offset, Window: maxWindow})
}

func (r *receiver) chunk(ctx actor.Context, msg *logbase.Chunk) {
	if r.ended || r.file == nil || msg.GetTransfer() != r.transfer {
		return
	}
	if msg.GetOffset() != r.offset {
		// This chunk was sent before the transfer was resumed, or follows a chunk that was lost. Without progress the sender offers the
		// snapshot again.
		r.respond(ctx, &logbase.Ack{Transfer: r.transfer, Offset: r.offset})
		return
	}
	if crc32.Checksum(msg.GetData(), chunkTable) != msg.GetChecksum() {
		r.fail(ctx, logbase.Reason_REASON_CHECKSUM, fmt.Errorf("%w: chunk at offset %d", ErrChecksum, msg.GetOffset()))
		return
	}
	if _, err := r.file.Write(msg.GetData()); err != nil {
		r.fail(ctx, reasonOf(err), err)
		return
	}
	r.offset += uint64(len(msg.GetData()))
	r.lastProgress = r.env.Boot()
	r.respond(ctx, &logbase.Ack{Transfer: r.transfer, Offset: r.offset})
	if r.offset == r.ref.Size {
		r.commit(ctx)
	}
}

func (r *receiver) commit(ctx actor.Context) {
	file := r.file
	r.file = nil
	if _, err := file.Commit(); err != nil {
		r.fail(ctx, reasonOf(err), err)
		return
	}
	r.respond(ctx, &logbase.Complete{Transfer: r.transfer})
	r.end(ctx, true)
}

func reasonOf(err error) logbase.Reason {
	if errors.Is(err, ErrChecksum) {
		return logbase.Reason_REASON_CHECKSUM
	}
	return logbase.Reason_REASON_IO
}

func (r *receiver) fail(ctx actor.Context, reason logbase.Reason, err error) {
	r.respond(ctx, &logbase.Refuse{Transfer: r.transfer, Reason: reason, Message: err.Error()})
	r.end(ctx, false)
}

func (r *receiver) respond(ctx actor.Context, msg proto.Message) {
	actors.Send(actors.Bulk, ctx, peerSnapshots(r.peer), msg)
}

func (r *receiver) end(ctx actor.Context, complete bool) {
	if r.ended {
		return
	}
	r.ended = true
	ctx.Send(r.parent, &receiveResult{key: keyOf(&r.ref), child: ctx.Self(), complete: complete})
	ctx.Stop(ctx.Self())
}
