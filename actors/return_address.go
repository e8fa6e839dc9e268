package actors

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// returnAddress is the sender of a request of [Ask]: a process that accepts one answer.
type returnAddress struct {
	deliver  func(answer any)
	answered atomic.Bool
}

// registerReturnAddress adds a return address to a system. deliver is called with the first message that arrives there, on the goroutine that sends it; later messages are
// dropped. The caller removes the address from the process registry once it has the answer, or no longer waits.
//
// protoactor's future is no substitute: a second answer overwrites the first while a continuation reads it.
func registerReturnAddress(as *actor.ActorSystem, deliver func(answer any)) *actor.PID {
	pid, _ := as.ProcessRegistry.Add(&returnAddress{deliver: deliver}, "ask"+NextID(as))
	return pid
}

func (p *returnAddress) SendUserMessage(_ *actor.PID, message any) {
	if !p.answered.Swap(true) {
		_, answer, _ := actor.UnwrapEnvelope(message)
		p.deliver(answer)
	}
}

func (p *returnAddress) SendSystemMessage(pid *actor.PID, message any) {
	p.SendUserMessage(pid, message)
}

func (p *returnAddress) Stop(*actor.PID) {}
