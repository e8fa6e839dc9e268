package applier

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/prefetch"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/raftactor/internal/answers"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// reportAfter is the time after which the results so far go to the group, which measures the progress.
const reportAfter = 10 * time.Millisecond

type applier struct {
	group    string
	files    snapshots.Reader
	log      logstore.Reader
	factory  func() consensus.Machine
	machine  consensus.Machine
	sessions *sessions
	used     usedFields
	instance uint64
	index    uint64
	term     uint64
	digest   digestChain
	reason   string    // why it can't apply any further entry
	url      string    // of the last command's type
	decoded  []Decoded // the rest of those of the present batch
	evicted  actors.Counter
	crashes  *crashes.Guard // nil for the metadata
	measured Usage          // after the last batch

	checkpoints checkpoints

	// queue has the group's messages from the first one that waits for the disk, in order. Its batches
	// lose their entries as these are applied. RawNode bounds the entries, and the group the rest.
	queue  []any
	ahead  ahead
	peeked proto.Message // the command of the present entry, if ahead has decoded it
}

// Spawn starts the actor of a group's state machine as a child of the caller. files and log are the storage of this node, machine makes a new state
// machine, and evicted counts client sessions that are forgotten before they expire.
func Spawn(ctx actor.Context, group string, files snapshots.Reader, log logstore.Reader, machine func() consensus.Machine, evicted actors.Counter) *actor.PID {
	props := actor.PropsFromProducer(func() actor.Actor {
		return &applier{group: group, files: files, log: log, factory: machine, evicted: evicted, ahead: ahead{pool: prefetch.Pool{Width: fetchWidth}}}
	}, actors.Named(actors.RaftName(group)+"/apply"))
	pid, err := ctx.SpawnNamed(props, "apply")
	if err != nil {
		panic(fmt.Errorf("spawn the state machine's actor of group %s: %w", group, err))
	}
	return pid
}

func (a *applier) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *prefetch.Done:
		a.ahead.pool.Finish(ctx, m)
	case *Begin, *Restore, *Batch, *AnswerQueries, *Capture, *Settle, *Verify:
		a.queue = append(a.queue, m)
	case *nodeview.GetState:
		if v, ok := a.machine.(consensus.Viewer); ok && a.reason == "" {
			ctx.Respond(&nodeview.State{Index: a.index, View: v.View()})
		}
		return
	default:
		return
	}
	for len(a.queue) > 0 && a.handle(ctx, a.queue[0]) {
		a.queue[0], a.queue = nil, a.queue[1:]
	}
}

// handle handles the first message in the queue. It returns false if that has to wait for the disk.
func (a *applier) handle(ctx actor.Context, message any) bool {
	switch m := message.(type) {
	case *Begin:
		a.instance, a.reason = m.Instance, ""
		a.checkpoints = checkpoints{handle: m.Checkpoints}
		if a.group != actors.GroupMeta {
			a.crashes = crashes.Of(ctx.ActorSystem())
			a.crashes.Watch()
		}
		a.begin(ctx, m)
	case *Restore:
		if a.accepts(m.Instance) && a.load(ctx, m.Ref) {
			ctx.Send(ctx.Parent(), &Restored{instance(a.instance), m.Ref, a.usage(), a.checkpoints.imported})
		}
	case *Batch:
		for a.accepts(m.Instance) && len(m.Entries) > 0 {
			if a.lookAhead(ctx); a.ahead.waits() {
				return false
			}
			a.batch(ctx, m)
		}
	case *AnswerQueries:
		for _, q := range m.Queries {
			if q.From == nil {
				continue
			}
			answer := a.query(q.Query)
			if q.From.GetAddress() != ctx.Self().GetAddress() {
				answer = answers.ForPeer(answer)
			}
			actors.Send(actors.Default, ctx, q.From, answer)
		}
		ctx.Send(ctx.Parent(), &QueriesAnswered{len(m.Queries)})
	case *Capture:
		if a.accepts(m.Instance) {
			a.capture(ctx)
		}
	case *Settle:
		if a.accepts(m.Instance) {
			a.onSettle(ctx, m)
		}
	case *Verify:
		ctx.Send(ctx.Parent(), &Verified{instance(m.Instance), m.Ref, a.verify(m.Ref)})
	}
	return true
}

func (a *applier) accepts(instance uint64) bool { return instance == a.instance && a.reason == "" }

// stop ends applying for good. The command would fail again at every start, so the group halts with the reason.
// After a shortage, it ends applying only until the group begins again.
func (a *applier) stop(ctx actor.Context, format string, args ...any) {
	err := fmt.Errorf(format, args...)
	a.reason = err.Error()
	a.ahead.forget()
	ctx.Send(ctx.Parent(), &Stopped{instance(a.instance), a.reason, err})
	if errors.Is(err, checkpoint.ErrPostponed) {
		a.machine, a.instance, a.reason = nil, 0, ""
	}
}

// shortageIn returns the cause of a panic if that is a read which a shortage has postponed, otherwise nil.
func shortageIn(recovered any) error {
	if fault, ok := recovered.(*stored.Fault); ok && errors.Is(fault, checkpoint.ErrPostponed) {
		return fault.Err
	}
	return nil
}

// begin restores the snapshot that the log starts at. If its file is damaged or missing, an earlier snapshot can replace it. Any other failure would
// happen again.
func (a *applier) begin(ctx actor.Context, m *Begin) {
	err := a.restore(m.Ref)
	if err == nil {
		ctx.Send(ctx.Parent(), &Begun{instance(a.instance), m.Ref, a.usage(), a.checkpoints.imported})
		return
	}
	var damage *logstore.DamageError
	if errors.As(err, &damage) || errors.Is(err, snapshots.ErrNotFound) {
		earlier, notFound := snapshots.Earlier(a.files, a.log, m.Ref)
		if filesystem.IsShortage(notFound) {
			err = checkpoint.Postpone(notFound)
		} else if notFound == nil {
			ctx.Send(ctx.Parent(), &Unreadable{instance(a.instance), m.Ref, earlier, err})
			a.machine, a.instance = nil, 0 // nothing is applied until the group begins again
			return
		}
	}
	a.stop(ctx, "snapshot at index %d can't be restored: %w", m.Ref.Index, err)
}

// load restores a snapshot, or stops the applier.
func (a *applier) load(ctx actor.Context, ref *logstore.SnapshotRef) bool {
	if err := a.restore(ref); err != nil {
		a.stop(ctx, "snapshot at index %d can't be restored: %w", ref.Index, err)
		return false
	}
	return true
}

func (a *applier) restore(ref *logstore.SnapshotRef) error {
	a.machine, a.sessions = a.factory(), newSessions()
	a.used = usedFields{}
	a.measured.Fields = nil
	var err error
	if fault := stored.Catch(func() { err = a.restoreState(ref) }); fault != nil || err != nil {
		return cmp.Or(fault, err)
	}
	a.index, a.term, a.digest = ref.Index, ref.Term, digestChain{complete: ref.Index <= 1}
	return nil
}

func (a *applier) verify(ref *logstore.SnapshotRef) error {
	in, err := a.files.Open(*ref)
	if err != nil {
		return err
	}
	return in.Close()
}

// batch applies the next entries of a batch and removes them from it. It ends before an entry whose
// records are being fetched or were not looked at yet, and after about reportAfter.
func (a *applier) batch(ctx actor.Context, m *Batch) {
	a.checkpoints.handle.NoteBusy()
	a.decoded = m.Decoded
	defer func() { m.Decoded, a.decoded, a.peeked = a.decoded, nil, nil }()
	entries, env := m.Entries, actors.Of(ctx).Env()
	if seen := len(a.ahead.entries); seen > 0 {
		entries = entries[:min(seen, len(entries))]
	}
	out, began := newApplied(a.instance, len(entries)), env.Boot()
	for i, e := range entries {
		// The clock is read at powers of two, because it costs as much as a small command.
		if i > 0 && (a.ahead.waits() || i&(i-1) == 0 && env.Boot()-began >= reportAfter) {
			out.Results = out.Results[:i]
			break
		}
		r := &out.Results[i]
		a.peeked = a.ahead.pop()
		if err := a.apply(r, e); err != nil {
			*r, out.Results = Result{}, out.Results[:i]
			out.Usage = a.measured // the machine may be broken
			ctx.Send(ctx.Parent(), out)
			if errors.Is(err, checkpoint.ErrPostponed) || errors.Is(err, stored.ErrDiverged) {
				a.stop(ctx, "command at index %d: %w", e.GetIndex(), err)
			} else if !a.stopAtDamage(ctx) {
				a.stop(ctx, "command at index %d: %v", e.GetIndex(), err)
			}
			return
		}
		a.index, a.term = e.GetIndex(), e.GetTerm()
		r.Digest = a.digest.add(e, r.Event.Err != nil, a.machine)
	}
	if m.Entries = m.Entries[len(out.Results):]; len(m.Entries) == 0 {
		out.Responses = m.Responses
	}
	out.Usage = a.usage()
	ctx.Send(ctx.Parent(), out)
}

// apply applies an entry and fills in its result. It returns an error only if this replica can't continue.
func (a *applier) apply(r *Result, e *raftpb.Entry) error {
	r.Entry = e
	if e.GetType() != raftpb.EntryNormal || len(e.GetData()) == 0 {
		return nil
	}
	entry, err := wire.DecodeEntry(e.GetData())
	if err != nil {
		return err
	}
	if entry.Format != wire.EntryFormat {
		return fmt.Errorf("entry of format %d, this version knows %d: run a newer one", entry.Format, wire.EntryFormat)
	}
	r.Origin, r.Number = entry.Origin, entry.Number
	switch {
	case entry.OpensSession:
		if a.sessions.open(e.GetIndex()) {
			a.evicted.Add(1)
		}
		r.Reply = &consensus.Session{Id: e.GetIndex()}
		return nil
	case entry.HasCommand:
		return a.command(r, entry.ID, entry.Command)
	}
	return errors.New("entry of unknown kind: run a newer version")
}

// command applies a command, unless its session says that it was applied before.
func (a *applier) command(r *Result, id *consensus.ProposalID, packed wire.Command) error {
	index := r.Entry.GetIndex()
	var s *session
	if id.GetSession() != 0 {
		var stored *wire.StoredResult
		if s, stored = a.sessions.find(id, index); s == nil {
			r.Reply = consensus.NewFailed(consensus.CodeSessionExpired,
				fmt.Sprintf("session %d has expired or has forgotten number %d: the command was not applied now, open a new session", id.GetSession(), id.GetSequence()), nil)
			return nil
		}
		if stored != nil {
			r.Reply = answerOf(stored.GetIndex(), stored.GetResult(), stored.GetRefusal())
			return nil
		}
	}
	command, err := a.unpack(r, packed)
	if err != nil {
		return err
	}
	runsApp := a.runsApp()
	if runsApp && r.Origin != a.instance { // otherwise this replica has checked it as the leader
		if err := checkFields(command); err != nil {
			return err
		}
	}
	entry := consensus.Entry{Group: a.group, Index: index, Term: r.Entry.GetTerm(), ID: id, Command: command}
	// The result is packed only if it may be sent: by the proposer's replica, or by any replica when a session repeats the command.
	value, out, refusal, err := a.call(entry, s != nil || r.Origin == a.instance)
	if errors.Is(err, consensus.ErrHalt) || errors.Is(err, checkpoint.ErrPostponed) {
		return fmt.Errorf("%s: %w", packed.URL, err)
	}
	if runsApp && err == nil { // a refused command leaves no trace in the state
		a.used.addCommand(command, packed.Value)
	}
	r.Applied, r.Event = true, consensus.Applied{Entry: entry, Result: value, Err: err}
	if v, ok := a.machine.(consensus.Viewer); ok {
		r.Event.State = v.View()
	}
	if s != nil {
		a.sessions.size -= s.size
		s.remember(id.GetSequence(), index, out, refusal)
		a.sessions.size += s.size
	}
	if r.Origin == a.instance { // the others know no proposer
		r.Reply = answerOf(index, out, refusal)
	}
	return nil
}

// unpack decodes a command by its registered type, unless that was done before.
func (a *applier) unpack(r *Result, packed wire.Command) (proto.Message, error) {
	if a.peeked != nil {
		return a.peeked, nil
	}
	for r.Origin == a.instance && len(a.decoded) > 0 && a.decoded[0].Number <= r.Number {
		d := a.decoded[0]
		a.decoded = a.decoded[1:]
		if d.Number == r.Number {
			return d.Command, nil
		}
	}
	return a.decode(packed)
}

func (a *applier) decode(packed wire.Command) (proto.Message, error) {
	if a.url != string(packed.URL) {
		a.url = string(packed.URL)
	}
	return consensus.Unpack(&anypb.Any{TypeUrl: a.url, Value: packed.Value})
}

func answerOf(index uint64, out *anypb.Any, refusal *consensus.Failed) proto.Message {
	if refusal != nil {
		return refusal
	}
	return &consensus.Proposed{Index: index, Result: out}
}

// call applies a command. A panic of the state machine becomes ErrHalt, because it would happen on every replica after every restart.
func (a *applier) call(e consensus.Entry, pack bool) (value proto.Message, packed *anypb.Any, failure *consensus.Failed, err error) {
	defer func() {
		if p := recover(); p != nil {
			value, packed, err = nil, nil, cmp.Or(shortageIn(p), fmt.Errorf("%w: Apply panicked: %v", consensus.ErrHalt, p))
		}
	}()
	if a.crashes.ScreensTurns() {
		run, err := a.admit(e)
		if err != nil {
			return nil, nil, nil, err
		}
		defer run.Acquit()
	}
	if value, err = a.machine.Apply(e); err != nil {
		return nil, nil, consensus.FailedFrom(err), err
	}
	if pack {
		if packed, err = consensus.TryPack(value); err != nil {
			// Sessions store this text, so it omits the error, whose wording differs between builds.
			failure = answers.ResultLost(answers.Unencodable)
		}
	}
	return value, packed, failure, nil
}

// admit returns ErrHalt for a command that keeps ending the process. Skipping it would make the replicas differ.
func (a *applier) admit(e consensus.Entry) (*crashes.Run, error) {
	if _, ours := a.machine.(stored.Machine); ours { // that of a durable kind runs no code of the app
		return nil, nil
	}
	run, verdict := a.crashes.Begin(crashes.Piece{Sort: crashes.Command, Kind: a.group, Type: "entry " + strconv.FormatUint(e.Index, 10)})
	if verdict == crashes.SetAside || verdict == crashes.Suspected {
		return nil, fmt.Errorf("%w: Apply keeps ending the process", consensus.ErrHalt)
	}
	return run, nil
}

func (a *applier) query(q *consensus.Query) (answer proto.Message) {
	if a.reason != "" {
		return consensus.NewFailed(consensus.CodeHalted, a.reason, nil)
	}
	if a.machine == nil {
		return consensus.NewFailed(consensus.CodeDropped, "replica is starting", nil)
	}
	request, err := consensus.Unpack(q.GetRequest())
	if err != nil {
		return consensus.NewFailed(consensus.CodeInvalid, err.Error(), nil)
	}
	defer func() {
		p := recover()
		if err := shortageIn(p); err != nil {
			answer = consensus.NewFailed(consensus.CodeBusy, err.Error(), nil)
		} else if p != nil {
			answer = consensus.NewFailed(consensus.CodeRefused, fmt.Sprintf("query panicked: %v", p), nil)
		}
	}()
	value, err := a.machine.Query(request)
	if err != nil {
		return consensus.FailedFrom(err)
	}
	packed, err := consensus.TryPack(value)
	if err != nil {
		return consensus.FailedFrom(fmt.Errorf("the answer %T can't be encoded: %w", value, err))
	}
	return &consensus.Answer{Index: a.index, Result: packed}
}
