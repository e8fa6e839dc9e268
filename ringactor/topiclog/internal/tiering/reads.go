package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
)

// askTimeout limits the wait for one part. Its download goes on, and the reader's next attempt joins it.
const askTimeout = 10 * time.Second

// ErrPending is for a reader that doesn't wait. What it needs is being downloaded.
var ErrPending = errors.New("the events are being downloaded")

var (
	errNoDestination = errors.New("this node has no backup.to")
	errElsewhere     = errors.New("this node has another backup.to than the archive")
)

// noBucket is the destination of a node that has none. Readers only get and list.
type noBucket struct{ bucket.Bucket }

func (noBucket) Get(context.Context, string, int64, int64) ([]byte, error) {
	return nil, errNoDestination
}

func (noBucket) List(context.Context, string, string) ([]bucket.Object, error) {
	return nil, errNoDestination
}

// Reader returns a reader that uses the node's cache.
func (n *Node) Reader(log logcopy.Key, x *archive.Index) *archive.Reader {
	b := bucket.Witnessed(cmp.Or[bucket.Bucket](n.destination().Bucket, noBucket{}), n.findMarker)
	r := &archive.Reader{Bucket: b, Log: log, Index: x, Keys: n.Keys}
	r.Cache = func(ctx context.Context, p archive.Part) (any, error) { return n.ask(ctx, &get{Part: p}) }
	return r
}

// findMarker is a [bucket.Witness]. Until its first restore point, a restored cluster has only the markers of its ancestors.
func (n *Node) findMarker(ctx context.Context, b bucket.Bucket) error {
	if state := n.State(); state.Marker != 0 {
		if state.To != n.destination().To { // a copy can have the marker before it has the sections
			return errElsewhere
		}
		return archive.CheckMarker(ctx, b, state.Owner, state.Marker)
	}
	for _, owner := range n.Keys().Owners() {
		if isHere, _, err := archive.Markers(ctx, b, owner); isHere || err != nil {
			return err
		}
	}
	return archive.ErrNoMarker
}

func (n *Node) cache() (*actor.PID, error) {
	return n.life.Spawn(cacheName, func() actor.Actor { return &cache{} })
}

func (n *Node) ask(ctx context.Context, request *get) (any, error) {
	pid, err := n.cache()
	if err != nil {
		return nil, err
	}
	res, err := n.life.Ask(ctx, pid, request, askTimeout)
	if answer, ok := res.(*got); ok {
		return answer.value, answer.err
	}
	return nil, fmt.Errorf("the destination has not answered: %w", err)
}

// Reading says how to read.
type Reading struct {
	// Until is the offset up to which the reader may go on in the archive. The node fetches ahead for it.
	Until uint64
	// IsHasty returns ErrPending instead of waiting for the bucket.
	IsHasty bool
}

// Read is [archive.Reader.At] for a reader of events. Unlike that, it returns an *archive.LossError only for events that
// are really lost, and records those in the index.
func (n *Node) Read(ctx context.Context, r *archive.Reader, offset uint64, how Reading) (logcopy.Piece, error) {
	at := *r
	at.Cache = func(ctx context.Context, p archive.Part) (any, error) {
		return n.ask(ctx, &get{Part: p, isHasty: how.IsHasty})
	}
	piece, err := at.At(ctx, offset)
	if pid, stopped := n.cache(); err == nil && stopped == nil {
		n.system.Root.Send(pid, &readAhead{reader: *r, offset: offset, until: how.Until})
	}
	loss, isLost := errors.AsType[*archive.LossError](err)
	switch {
	case !isLost || r.Index.GapAt(offset) != nil:
		return piece, err
	case how.IsHasty:
		return piece, ErrPending
	}
	confirm := archive.Part{ID: archive.PartID{Log: r.Log, End: loss.End.Offset, Offset: -2}}
	confirm.Load = func(ctx context.Context) (any, error) { return nil, n.confirm(ctx, *r, offset, loss) }
	if _, err := n.ask(ctx, &get{Part: confirm, isBrief: true}); err != nil {
		return piece, err
	}
	return piece, loss
}

// confirm records the loss of the event at an offset, unless the node may have looked in the wrong place. A directory may
// have been mounted again since the read, so it repeats that between two looks for the marker.
func (n *Node) confirm(ctx context.Context, r archive.Reader, offset uint64, loss *archive.LossError) error {
	if err := n.checkDestination(ctx, &r, loss); err != nil {
		return err
	}
	r.Cache = nil
	_, err := r.At(ctx, offset)
	again, isLost := errors.AsType[*archive.LossError](err)
	if !isLost || again.Gap() != loss.Gap() {
		return errors.New("the destination has changed during the read")
	}
	if err := n.checkDestination(ctx, &r, loss); err != nil {
		return err
	}
	return n.NoteLoss(ctx, archive.Log{Key: r.Log, Index: r.Index}, loss)
}

// checkDestination fails unless the reader's bucket has the markers of all clusters that may own the lost objects.
func (n *Node) checkDestination(ctx context.Context, r *archive.Reader, loss *archive.LossError) error {
	state := n.State()
	if state.Marker != 0 && (state.To != n.destination().To || state.Pause != "") {
		return errors.New(cmp.Or(state.Pause, errElsewhere.Error()))
	}
	owners := []string{loss.Owner}
	if loss.Owner == "" {
		owners = n.Keys().Owners()
	}
	for _, owner := range owners {
		isHere, _, err := archive.Markers(ctx, r.Bucket, owner)
		switch {
		case err != nil:
		case !isHere:
			err = archive.ErrNoMarker
		case owner == state.Owner:
			err = archive.CheckMarker(ctx, r.Bucket, owner, state.Marker)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
