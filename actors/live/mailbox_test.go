package live

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"pgregory.net/rapid"
)

// manualActor is the invoker and the dispatcher of a mailbox. It records what it receives, and panics at negative numbers.
type manualActor struct {
	mailbox actor.Mailbox
	turns   []func()
	seen    []string
}

func (*manualActor) Throughput() int             { return 3 }
func (a *manualActor) Schedule(fn func())        { a.turns = append(a.turns, fn) }
func (a *manualActor) InvokeSystemMessage(m any) { a.seen = append(a.seen, fmt.Sprint("system ", m)) }

func (a *manualActor) InvokeUserMessage(m any) {
	a.seen = append(a.seen, fmt.Sprint("user ", m, " before ", a.mailbox.UserMessageCount()))
	if n, _ := m.(int); n < 0 {
		panic("negative")
	}
}

func (a *manualActor) EscalateFailure(reason, m any) {
	a.seen = append(a.seen, fmt.Sprint("failure ", reason, m))
	a.mailbox.PostSystemMessage(&actor.SuspendMailbox{})
}

func (a *manualActor) run() {
	for ; len(a.turns) > 0; a.turns = a.turns[1:] {
		a.turns[0]()
	}
}

type batch []any

func (b batch) GetMessages() []any { return b }

func TestMailboxBehavesLikeThatOfProtoactor(t *testing.T) {
	steps := []func(a *manualActor, n int){
		func(a *manualActor, n int) { a.mailbox.PostUserMessage(n) },
		func(a *manualActor, n int) { a.mailbox.PostUserMessage(batch{n, -n, batch{n}}) },
		func(a *manualActor, n int) { a.mailbox.PostUserMessage(&actor.MessageEnvelope{Message: batch{n, n}}) },
		func(a *manualActor, n int) { a.mailbox.PostSystemMessage(n) },
		func(a *manualActor, _ int) { a.mailbox.PostSystemMessage(&actor.ResumeMailbox{}) },
		func(a *manualActor, _ int) { a.run() },
	}
	rapid.Check(t, func(t *rapid.T) {
		plan := rapid.SliceOfN(rapid.IntRange(0, len(steps)-1), 30, 200).Draw(t, "steps")
		play := func(m actor.Mailbox) []string {
			a := &manualActor{mailbox: m}
			m.RegisterHandlers(a, a)
			for n, step := range plan {
				steps[step](a, n)
			}
			a.run()
			return append(a.seen, fmt.Sprint("left ", m.UserMessageCount()))
		}
		if got, want := play(newMailbox()), play(actor.Unbounded()()); !slices.Equal(got, want) {
			t.Fatalf("got  %q\nwant %q", got, want)
		}
	})
}

func TestMailboxKeepsTheOrderOfEachSender(t *testing.T) {
	const senders, each = 8, 5000
	system := NewSystem()
	var next [senders]int
	var done sync.WaitGroup
	done.Add(senders * each)
	pid := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().([2]int); ok {
			if m[1] != next[m[0]] {
				t.Errorf("message %d of sender %d came in place of %d", m[1], m[0], next[m[0]])
			}
			next[m[0]]++
			done.Done()
		}
	}))
	for sender := range senders {
		done.Go(func() {
			system.Root.Send(pid, nil) // is dropped
			for n := range each {
				system.Root.Send(pid, [2]int{sender, n})
			}
		})
	}
	done.Wait()
}
