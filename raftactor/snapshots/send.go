package snapshots

import (
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

var chunkTable = crc32.MakeTable(crc32.Castagnoli)

// RefusedError is returned if the receiver ended a transfer.
type RefusedError struct {
	Reason  logbase.Reason
	Message string
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the receiver refused the snapshot: %s: %s", e.Reason, e.Message)
}

// sendJob is a transfer and everything that waits for its result.
type sendJob struct {
	transfer uint64
	ref      logbase.SnapshotRef
	to       *actor.PID
	child    *actor.PID
	peer     uint64 // node id of the receiver, 0 until its first answer
	refusals int    // as busy, in a row
	waiters  []sendWaiter
	size     *atomic.Uint64 // of the data, once the child has opened it
	sharers  atomic.Uint64  // the running transfers to the same node, including this one
}

type sendWaiter struct {
	sender  *actor.PID
	token   uint64
	percent *atomic.Uint32
}

func (j *sendJob) answer(ctx actor.Context, err error) {
	for _, w := range j.waiters {
		respond(ctx, w.sender, &Sent{Ref: j.ref, Token: w.token, Err: err})
	}
}

func (j *sendJob) acknowledged(bytes uint64) {
	size := max(j.size.Load(), 1)
	for _, w := range j.waiters {
		if w.percent != nil {
			w.percent.Store(uint32(100 * min(bytes, size) / size))
		}
	}
}

func (s *manager) send(ctx actor.Context, msg *Send) {
	waiter := sendWaiter{sender: ctx.Sender(), token: msg.Token, percent: msg.Percent}
	job := &sendJob{ref: msg.Ref, to: msg.To, waiters: []sendWaiter{waiter}, size: new(atomic.Uint64)}
	if msg.Ref.Size == 0 {
		job.answer(ctx, nil)
		return
	}
	if same := s.findSend(msg); same != nil {
		same.waiters = append(same.waiters, waiter)
		return
	}
	if len(s.sendQueue) >= s.cfg.MaxWaiting {
		s.meter.failed("busy").Add(1)
		job.answer(ctx, ErrBusy)
		return
	}
	s.sendQueue = append(s.sendQueue, job)
	s.startSends(ctx)
}

func (s *manager) findSend(msg *Send) *sendJob {
	same := func(j *sendJob) bool {
		return sameData(&j.ref, &msg.Ref) && j.to.Equal(msg.To) && len(j.waiters) < s.cfg.MaxWaiting
	}
	for _, transfer := range slices.Sorted(maps.Keys(s.sends)) {
		if j := s.sends[transfer]; same(j) {
			return j
		}
	}
	for _, j := range s.sendQueue {
		if same(j) {
			return j
		}
	}
	return nil
}

func (s *manager) startSends(ctx actor.Context) {
	for len(s.sends) < s.cfg.MaxSends && len(s.sendQueue) > 0 {
		job := s.sendQueue[0]
		s.sendQueue = s.sendQueue[1:]
		job.transfer = s.rand()
		for job.transfer == 0 || s.sends[job.transfer] != nil {
			job.transfer = s.rand()
		}
		parent := ctx.Self()
		job.child = ctx.Spawn(actor.PropsFromProducer(func() actor.Actor {
			return &sender{files: s.files, cfg: s.cfg, parent: parent, transfer: job.transfer, ref: job.ref, size: job.size, to: job.to, window: window{sharers: &job.sharers}}
		}))
		ctx.Watch(job.child)
		s.sends[job.transfer] = job
	}
	s.shareWindows()
	s.meter.sending.Set(float64(len(s.sends)))
}

func (s *manager) shareWindows() {
	transfers, byAddress := slices.Sorted(maps.Keys(s.sends)), map[string]uint64{}
	for _, transfer := range transfers {
		byAddress[s.sends[transfer].to.GetAddress()]++
	}
	for _, transfer := range transfers {
		job := s.sends[transfer]
		job.sharers.Store(byAddress[job.to.GetAddress()])
	}
}

func (s *manager) finishSend(ctx actor.Context, transfer uint64, err error) {
	job, ok := s.sends[transfer]
	if !ok {
		return
	}
	delete(s.sends, transfer)
	if err != nil {
		s.meter.failed("send").Add(1)
	} else {
		s.meter.sentBytes.Add(job.ref.Size)
	}
	job.answer(ctx, err)
	s.startSends(ctx)
	s.prune(ctx, job.ref.Group)
}

// forwardToSender passes a receiver's answer to the sending child. The first answer binds the transfer to the node that sent it.
func (s *manager) forwardToSender(ctx actor.Context, peer *actors.PeerInfo, transfer uint64, msg proto.Message) {
	job, ok := s.sends[transfer]
	if !ok || (job.peer != 0 && job.peer != peer.NodeID) {
		s.meter.ignored.Add(1)
		return
	}
	job.peer = peer.NodeID
	if ack, ok := msg.(*logbase.Ack); ok {
		job.acknowledged(ack.GetOffset())
	}
	if refusal, _ := msg.(*logbase.Refuse); refusal.GetReason() != logbase.Reason_REASON_BUSY {
		job.refusals = 0
	} else if job.refusals++; job.refusals >= maxRefusals && len(s.sendQueue) > 0 {
		ctx.Send(job.child, &RefusedError{Reason: refusal.GetReason(), Message: refusal.GetMessage()})
		return
	}
	ctx.Send(job.child, msg)
}

type sendResult struct {
	transfer uint64
	ref      logbase.SnapshotRef
	err      error
}

// sender sends one file to one peer. It offers the snapshot, sends chunks from the offset that the receiver asks for, as far as the window
// allows, and offers the snapshot again if there is no progress.
type sender struct {
	files    Files
	cfg      Config
	parent   *actor.PID
	transfer uint64
	ref      logbase.SnapshotRef
	size     *atomic.Uint64
	to       *actor.PID
	env      actors.Env

	file         io.ReadCloser
	offset       uint64 // offset of the next byte to read from file
	acked        uint64
	window       window
	accepted     bool
	attempts     int
	progressed   bool // since the last progress check
	lastProgress time.Duration
	ended        bool
}

type checkProgress struct{}

func (s *sender) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Started:
		s.env = actors.EnvOf(ctx)
		if err := s.reopen(); err != nil {
			s.end(ctx, err)
			return
		}
		s.lastProgress = s.env.Boot()
		s.offer(ctx)
		s.schedule(ctx)
	case *checkProgress:
		s.checkProgress(ctx)
	case *logbase.Accept:
		s.window.granted = uint64(msg.GetWindow())
		s.accept(ctx, msg.GetOffset())
	case *logbase.Ack:
		if s.accepted && msg.GetOffset() > s.acked && msg.GetOffset() <= s.offset {
			s.window.acknowledged(s.env.Boot(), msg.GetOffset()-s.acked)
			s.acked, s.progressed = msg.GetOffset(), true
			s.sendChunks(ctx)
		}
	case *logbase.Complete:
		s.end(ctx, nil)
	case *logbase.Refuse:
		s.refused(ctx, msg)
	case *RefusedError: // it gives way to another transfer
		s.end(ctx, msg)
	case *actor.Stopping:
		if s.file != nil {
			_ = s.file.Close()
		}
	}
}

func (s *sender) reopen() error {
	if s.file != nil {
		_ = s.file.Close()
		s.file = nil
	}
	ref, file, err := checkpoint.OpenSnapshot(s.files, &s.ref)
	if err != nil {
		return err
	}
	s.ref, s.file, s.offset = *ref, file, 0
	s.size.Store(ref.Size)
	return nil
}

func (s *sender) offer(ctx actor.Context) {
	s.accepted = false
	actors.Send(actors.Bulk, ctx, s.to, &logbase.Offer{Transfer: s.transfer, Ref: s.ref.ToProto()})
}

func (s *sender) schedule(ctx actor.Context) {
	s.env.After(s.cfg.RetryAfter, ctx.Self(), &checkProgress{})
}

func (s *sender) checkProgress(ctx actor.Context) {
	now := s.env.Boot()
	switch {
	case s.ended:
		return
	case s.progressed:
		s.progressed, s.lastProgress = false, now
	case now-s.lastProgress >= s.cfg.StallTimeout:
		s.end(ctx, fmt.Errorf("%w: %d of %d bytes acknowledged, no progress for %s", errStalled, s.acked, s.ref.Size, now-s.lastProgress))
		return
	default:
		s.offer(ctx)
	}
	s.schedule(ctx)
}

func (s *sender) accept(ctx actor.Context, offset uint64) {
	if offset > s.ref.Size {
		s.end(ctx, &RefusedError{Reason: logbase.Reason_REASON_INVALID, Message: fmt.Sprintf("the receiver asks for byte %d of %d", offset, s.ref.Size)})
		return
	}
	if s.accepted && offset <= s.acked {
		return
	}
	if err := s.seek(offset); err != nil {
		s.end(ctx, err)
		return
	}
	s.progressed = s.progressed || offset > s.acked
	s.accepted, s.acked = true, offset
	s.sendChunks(ctx)
}

func (s *sender) seek(offset uint64) error {
	if seeker, ok := s.file.(io.Seeker); ok {
		s.offset = offset
		_, err := seeker.Seek(int64(offset), io.SeekStart)
		return err
	}
	if offset < s.offset {
		if err := s.reopen(); err != nil {
			return err
		}
	}
	n, err := io.CopyN(io.Discard, s.file, int64(offset-s.offset))
	s.offset += uint64(n)
	return err
}

// sendChunks sends as much as the window allows.
func (s *sender) sendChunks(ctx actor.Context) {
	limit := min(uint64(s.cfg.ChunkBytes*s.cfg.WindowChunks), s.window.size(s.env.Boot()))
	for s.offset < s.ref.Size && s.offset-s.acked+uint64(s.cfg.ChunkBytes) <= limit {
		n := min(uint64(s.cfg.ChunkBytes), s.ref.Size-s.offset)
		data := make([]byte, n)
		if _, err := io.ReadFull(s.file, data); err != nil {
			s.end(ctx, fmt.Errorf("read the snapshot of group %q at index %d: %w", s.ref.Group, s.ref.Index, err))
			return
		}
		actors.Send(actors.Bulk, ctx, s.to, &logbase.Chunk{Transfer: s.transfer, Offset: s.offset, Data: data, Checksum: crc32.Checksum(data, chunkTable)})
		s.offset += n
	}
}

// refused ends the transfer, or leaves it to the next progress check to offer the snapshot again.
func (s *sender) refused(ctx actor.Context, msg *logbase.Refuse) {
	s.accepted = false
	switch msg.GetReason() {
	case logbase.Reason_REASON_BUSY, logbase.Reason_REASON_UNKNOWN:
		return
	case logbase.Reason_REASON_CHECKSUM, logbase.Reason_REASON_IO:
		if s.attempts++; s.attempts < maxAttempts {
			s.acked = 0
			return
		}
	}
	s.end(ctx, &RefusedError{Reason: msg.GetReason(), Message: msg.GetMessage()})
}

func (s *sender) end(ctx actor.Context, err error) {
	if s.ended {
		return
	}
	s.ended = true
	ctx.Send(s.parent, &sendResult{transfer: s.transfer, ref: s.ref, err: err})
	ctx.Stop(ctx.Self())
}
