package dispatch

import (
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

const (
	// A link is cut if a probe gets no answer within probeTimeout. It is probed at most every probePause, and only
	// while callers need it. A verdict is forgotten after verdictLife.
	probeTimeout, probePause, verdictLife = time.Second, time.Second, time.Minute
)

// links remembers which nodes don't answer this one. A late answer doesn't show that, because it may be waiting for a
// disk or in a slow link. So it only causes a probe, which waits for neither.
type links struct {
	mu     sync.Mutex
	byNode map[uint64]link
}

// link is the result of the last probe of a node, which ended at judgedAt. isProbed means that the next is on its way.
type link struct {
	isCut, isProbed bool
	judgedAt        time.Duration
	// roundTrip is how long the last probe took.
	roundTrip time.Duration
}

// probe makes the dispatcher's actor send an empty request to a node.
type probe struct {
	quiet
	node uint64
}

func (l *links) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.byNode)
}

// IsCut reports whether a node has not answered the last probe.
func (d *Dispatcher) IsCut(node uint64) bool {
	d.links.mu.Lock()
	l := d.links.byNode[node]
	d.links.mu.Unlock()
	if l.isCut {
		d.probeSoon(node)
	}
	return l.isCut && d.Env.Boot()-l.judgedAt < verdictLife
}

// IsNear reports whether a node has answered its last probe within a time. It also asks for another probe.
func (d *Dispatcher) IsNear(node uint64, within time.Duration) bool {
	d.probeSoon(node)
	d.links.mu.Lock()
	defer d.links.mu.Unlock()
	l := d.links.byNode[node]
	return node == d.View.Table().Node || l.judgedAt > 0 && !l.isCut && l.roundTrip < within
}

// probeSoon probes the link to a node, unless that has just been done.
func (d *Dispatcher) probeSoon(node uint64) {
	d.links.mu.Lock()
	l, known := d.links.byNode[node]
	isDue := node != d.View.Table().Node && !l.isProbed && (!known || d.Env.Boot()-l.judgedAt >= probePause)
	if isDue {
		l.isProbed = true
		d.links.byNode[node] = l
	}
	d.links.mu.Unlock()
	if isDue {
		d.system.Root.Send(d.PID, probe{node: node})
	}
}

func (d *Dispatcher) probe(ctx actor.Context, node uint64) {
	to := actor.NewPID(d.View.Table().State.Node(node).GetAddress(), exchange.Name)
	sentAt := d.Env.Boot()
	actors.AskClass(actors.Control, ctx, to, &logpb.Request{}, probeTimeout, func(_ any, err error) {
		d.links.mu.Lock()
		defer d.links.mu.Unlock()
		d.links.byNode[node] = link{isCut: err != nil, judgedAt: d.Env.Boot(), roundTrip: d.Env.Boot() - sentAt}
	})
}
