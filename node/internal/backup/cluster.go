package backup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const (
	defaultTimeout = 10 * time.Second
	// answerTimeout limits the requests that a node answers from its memory.
	answerTimeout = 3 * time.Second
	retryInterval = 250 * time.Millisecond
)

// cluster is what one backup has learned about the nodes and their groups. Its methods ask the nodes, and block.
//
// It belongs to one task. When that task asks many groups or nodes at once, each worker changes only its own group or
// node, and the task waits until all workers have returned. Whatever else they share is marked as such.
type cluster struct {
	cfg     Config
	system  *actors.System
	env     actors.Env
	timeout time.Duration
	// archives reads the node's copy of the metadata.
	archives *archive.Catalog
	// isPublic says that anybody may read the errors, as with those of restore points.
	isPublic bool

	nodes  map[uint64]*node
	self   *node
	own    *group   // the node's own group, which is the first of groups
	groups []*group // in the order of the backup
	// level is the lowest feature level of the registered nodes. Only restore points know it.
	level uint32

	// The workers share the rest, also with the actor that has started the task.

	progressAt atomic.Int64 // when the backup has last got further, on Env.Boot
	ready      atomic.Int64 // how many groups have a source
	listed     atomic.Int64 // how many groups there are

	mu   sync.Mutex
	rand *rand.Rand
	cuts []*cut // those that haven't ended
}

func newCluster(ctx actor.Context, cfg Config, timeout time.Duration) *cluster {
	system := actors.Of(ctx)
	self := &node{id: cfg.NodeID, address: ctx.Self().GetAddress()}
	own := &group{name: cfg.Group}
	c := &cluster{
		cfg:     cfg,
		system:  system,
		env:     system.Env(),
		timeout: timeout,
		nodes:   map[uint64]*node{self.id: self},
		self:    self,
		own:     own,
		groups:  []*group{own},
		rand:    system.Env().Rand("backup"),
	}
	c.archives = topiclog.ArchivesOf(ctx.ActorSystem())
	c.noteProgress()
	c.countGroups()
	return c
}

// newPublicCluster returns a cluster for the schedule.
func newPublicCluster(ctx actor.Context, cfg Config) *cluster {
	c := newCluster(ctx, cfg, answerTimeout)
	c.isPublic = true
	return c
}

func (c *cluster) newID() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rand.Uint64()
}

func (c *cluster) noteProgress() { c.progressAt.Store(int64(c.env.Boot())) }

// isStalled reports whether the backup has waited long enough for any progress.
func (c *cluster) isStalled() bool {
	return c.env.Boot()-time.Duration(c.progressAt.Load()) >= c.timeout
}

// countGroups corrects the figures that the caller of a backup sees. Workers only add the sources that they find.
func (c *cluster) countGroups() {
	var ready int64
	for _, g := range c.groups {
		if g.source != nil {
			ready++
		}
	}
	c.listed.Store(int64(len(c.groups)))
	c.ready.Store(ready)
}

// quickTimeout is for a request that a node answers from its memory.
func (c *cluster) quickTimeout() time.Duration { return min(c.timeout, answerTimeout) }

func (c *cluster) sleep(ctx context.Context, d time.Duration) error {
	return live.Sleep(ctx, c.system.ActorSystem, d)
}

var (
	errNoAnswer   = fmt.Errorf("no answer: %w", context.DeadlineExceeded)
	errNotRunning = errors.New("not running, or not reachable")
	errNotAsked   = errors.New("the backup has ended before it has asked")
)

// each calls do for up to limit items at a time, and returns the error of each.
func (c *cluster) each(ctx context.Context, items, limit int, do func(i int) error) []error {
	faults := make([]error, items)
	for i := range faults {
		faults[i] = errNotAsked
	}
	live.Each(ctx, c.system, items, limit, func(i int) { faults[i] = do(i) })
	return faults
}

// eachGroup calls do for up to limit groups at a time. It returns those for which do has failed, and sets their err.
func (c *cluster) eachGroup(ctx context.Context, groups []*group, limit int, do func(*group) error) (failed []*group) {
	for i, err := range c.each(ctx, len(groups), limit, func(i int) error { return do(groups[i]) }) {
		if err != nil {
			groups[i].err = err
			failed = append(failed, groups[i])
		}
	}
	return failed
}

// ask sends a request to an actor, and waits for an answer of the type T.
func ask[T proto.Message](ctx context.Context, c *cluster, to *actor.PID, request any, limit time.Duration) (T, error) {
	if err := ctx.Err(); err != nil {
		var none T
		return none, err
	}
	res, err := live.AskWithin(ctx, c.system.ActorSystem, to, request, limit)
	return answerOf[T](res, err, c.isPublic)
}

// query sends a query to a replica, and returns its result with the index of the state that it has read.
func query[T proto.Message](
	ctx context.Context, c *cluster, replica *actor.PID, request proto.Message, limit time.Duration,
) (_ T, index uint64, _ error) {
	answer, err := ask[*consensus.Answer](ctx, c, replica, consensus.NewQuery(request), limit)
	result, err := consensus.Reply[T](answer, err)
	return result, answer.GetIndex(), err
}

// answerOf turns the outcome of a request into an answer of the type T, or into an error that an operator understands.
func answerOf[T proto.Message](res any, err error, isPublic bool) (T, error) {
	answer, ok := res.(T)
	failed, isRefused := res.(*consensus.Failed)
	switch {
	case errors.Is(err, actors.ErrTimeout), errors.Is(err, context.DeadlineExceeded):
		err = errNoAnswer
	case err != nil:
		err = errNotRunning
	case isRefused:
		err = errorOf(failed, isPublic)
	case !ok:
		err = fmt.Errorf("unexpected answer %T", res)
	}
	return answer, err
}

// errorOf leaves out the text of a replica's failure if anybody may read the error, because that text may
// quote the app's code.
func errorOf(failed *consensus.Failed, isPublic bool) error {
	if code := failed.GetCode(); isPublic && (code == consensus.CodeHalted || code == consensus.CodeDropped) {
		return consensus.NewFailed(code, "see the node's log", nil).AsError()
	}
	return failed.AsError()
}
