package observer

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// followWait is how long a feed waits for a command before it answers an observer.
	followWait = 500 * time.Millisecond
	// The newest commands that a feed keeps. An observer that is further behind loads the state.
	commandsMax      = 4_096
	commandBytesMax  = 8 << 20
	answerBytesMax   = 1 << 20 // of the commands in one answer
	followersMax     = 1_024   // observers that wait for an answer
	partBytes        = 256 << 10
	stateKept        = 30 * time.Second // after its last use
	localAskTimeout  = 10 * time.Second
	remoteAskTimeout = 3 * time.Second // longer than followWait
)

// WireTypes returns the messages that a feed accepts from other nodes.
func WireTypes() []proto.Message { return []proto.Message{&Follow{}, &GetState{}} }

// FeedProps returns the props of the feed of a node with a replica of the metadata group, whose actor is group. Its id is [actors.NameMetadataFeed].
func FeedProps(group *actor.PID) *actor.Props {
	return actor.PropsFromProducer(func() actor.Actor { return &feed{group: group} }, actors.Named(actors.NameMetadataFeed))
}

// feed passes the commands that the local replica applies on to observers. It keeps the newest ones even while no observer follows, because a node whose link
// to the leader breaks needs those that it has just missed.
type feed struct {
	group      *actor.PID
	env        actors.Env
	busy       actors.Counter
	subscribed bool
	commands   []keptCommand // all that the replica applied above the index after
	bytes      int
	after      uint64
	followers  []follower
	asking     bool // for the replica's status
	waiting    bool // the timer for the followers runs
	state      *encodedState
}

// keptCommand is encoded when the first observer asks for it.
type keptCommand struct {
	entry   consensus.Entry
	size    int
	encoded *Command
}

func (c *keptCommand) encode() *Command {
	if c.encoded == nil {
		c.encoded = &Command{Index: c.entry.Index, Term: c.entry.Term, Id: c.entry.ID, Command: consensus.Pack(c.entry.Command)}
	}
	return c.encoded
}

// follower is an observer that waits for an answer.
type follower struct {
	pid   *actor.PID
	after uint64
}

// encodedState is the metadata at an index. Several observers may load it at the same time.
type encodedState struct {
	index  uint64
	data   []byte
	usedAt time.Duration
}

// Timers.
type (
	subscriptionDue struct{}
	followOver      struct{}
	stateOver       struct{}
)

func (f *feed) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		sys := actors.Of(ctx)
		f.env = sys.Env()
		f.busy = sys.Metrics().Counter("rivven_ring_feed_busy_total", "Observers that this node refused because too many follow the metadata through it.")
		f.subscribe(ctx)
	case *subscriptionDue, *actor.Terminated: // another replica may take the place of one that has stopped
		f.subscribe(ctx)
	case *followOver:
		f.waiting, f.asking = false, false // the replica may have restarted before it answered
		f.answerAll(ctx)
	case *stateOver:
		f.dropState(ctx)
	case *consensus.Subscribed:
		if !f.subscribed {
			f.subscribed = true
			f.restart(m.GetApplied())
			f.answerAll(ctx)
		}
	case *consensus.Restored:
		f.restart(m.Index)
		f.answerAll(ctx)
	case *consensus.Applied:
		f.add(m)
		f.answerAll(ctx)
	case *consensus.Status:
		f.onStatus(ctx, m)
	case *consensus.LeaderChanged:
		f.answerAll(ctx)
	case *actors.Inbound:
		f.serve(ctx, m.Message)
	}
}

func (f *feed) subscribe(ctx actor.Context) {
	f.subscribed = false
	if !subscribeTo(ctx, f.group) {
		f.env.After(subscribeInterval, ctx.Self(), &subscriptionDue{})
	}
}

// restart discards all commands, because some up to index are missing.
func (f *feed) restart(index uint64) { f.commands, f.bytes, f.after = nil, 0, index }

func (f *feed) add(m *consensus.Applied) {
	c := keptCommand{entry: m.Entry, size: proto.Size(m.Entry.Command)}
	f.commands = append(f.commands, c)
	f.bytes += c.size
	for len(f.commands) > commandsMax || f.bytes > commandBytesMax && len(f.commands) > 1 {
		f.after = f.commands[0].entry.Index
		f.bytes -= f.commands[0].size
		f.commands[0] = keptCommand{}
		f.commands = f.commands[1:]
	}
}

func (f *feed) serve(ctx actor.Context, request any) {
	switch m := request.(type) {
	case *Follow:
		if len(f.followers) >= followersMax {
			f.busy.Add(1)
			ctx.Respond(consensus.NewFailed(consensus.CodeBusy, "", nil))
			return
		}
		f.followers = append(f.followers, follower{ctx.Sender(), m.GetAfter()})
		if !f.waiting {
			f.waiting = true
			f.env.After(followWait, ctx.Self(), &followOver{})
		}
		if f.subscribed && f.has(m.GetAfter()) {
			f.answerAll(ctx)
		}
	case *GetState:
		f.serveState(ctx, m)
	}
}

// has reports whether the feed has news for an observer that has all commands up to an index.
func (f *feed) has(after uint64) bool {
	return after < f.after || len(f.commands) > 0 && f.commands[len(f.commands)-1].entry.Index > after
}

// answerAll answers all observers that wait, once the replica has sent its status. The status is a message, and not the answer to actors.Ask, which could overtake the events of
// commands that the status counts as applied.
func (f *feed) answerAll(ctx actor.Context) {
	if !f.asking && f.subscribed && len(f.followers) > 0 {
		f.asking = true
		ctx.Request(f.group, &consensus.GetStatus{})
	}
}

func (f *feed) onStatus(ctx actor.Context, status *consensus.Status) {
	f.asking = false
	waiting := f.followers
	f.followers = nil
	for _, w := range waiting {
		ctx.Send(w.pid, f.answer(w.after, status))
	}
}

func (f *feed) answer(after uint64, status *consensus.Status) *Followed {
	status = proto.CloneOf(status)
	status.Progress = nil
	if status.GetLoading() || status.GetHalted() != "" { // it may count a snapshot of which no event has told
		status.Applied = 0
	}
	a := &Followed{Status: status, Compacted: after < f.after}
	if a.Compacted {
		return a
	}
	bytes := 0
	for i := range f.commands {
		c := &f.commands[i]
		if c.entry.Index <= after {
			continue
		}
		if bytes += c.size; bytes > answerBytesMax && len(a.Commands) > 0 {
			a.More = true
			return a
		}
		a.Commands = append(a.Commands, c.encode())
	}
	return a
}

// serveState sends a part of the state. The first part is of the last state that was encoded, if all later commands are still there.
func (f *feed) serveState(ctx actor.Context, m *GetState) {
	if f.keeps(m) {
		ctx.Respond(f.part(m.GetOffset()))
		return
	}
	if m.GetIndex() != 0 {
		ctx.Respond(consensus.NewFailed(consensus.CodeDropped, "the state is no longer kept, load it from the beginning", nil))
		return
	}
	observer := ctx.Sender()
	actors.Ask(ctx, f.group, consensus.NewStaleQuery(&metadata.GetExport{}), localAskTimeout, func(res any, err error) {
		answer, ok := res.(*consensus.Answer)
		if err != nil || !ok {
			ctx.Send(observer, consensus.NewFailed(consensus.CodeBusy, "the replica does not answer", nil))
			return
		}
		if f.state == nil {
			f.env.After(stateKept, ctx.Self(), &stateOver{})
		}
		f.state = &encodedState{index: answer.GetIndex(), data: answer.GetResult().GetValue()}
		ctx.Send(observer, f.part(0))
	})
}

// keeps reports whether the last state that was encoded is the one that an observer asks for. The first part is asked for with index 0, which is also the index of a replica
// without entries.
func (f *feed) keeps(m *GetState) bool {
	switch {
	case f.state == nil:
		return false
	case m.GetIndex() == 0:
		return f.state.index >= max(f.after, m.GetAtLeast())
	}
	return f.state.index == m.GetIndex()
}

func (f *feed) part(offset uint64) *StatePart {
	s := f.state
	s.usedAt = f.env.Boot()
	size := uint64(len(s.data))
	offset = min(offset, size)
	return &StatePart{Index: s.index, Size: size, Data: s.data[offset:min(offset+partBytes, size)]}
}

// dropState frees the memory of a state that nobody has loaded for a while.
func (f *feed) dropState(ctx actor.Context) {
	if f.state == nil {
		return
	}
	if unused := f.env.Boot() - f.state.usedAt; unused < stateKept {
		f.env.After(stateKept-unused, ctx.Self(), &stateOver{})
		return
	}
	f.state = nil
}
