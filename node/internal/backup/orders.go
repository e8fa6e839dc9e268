package backup

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/client"
)

// Renew asks for a point with new snapshots of all groups, and for a check of the kept points. Any node
// takes it. The answer is a [Noted]. Local message.
type Renew struct {
	// Unencrypted lets a majority of the nodes end encryption with that point.
	Unencrypted bool
}

// AcceptLosses ends the finding about the points that are known to be broken. The answer is a [Noted].
// Local message.
type AcceptLosses struct{}

// Expire gives up the last point with complete logs, if that has outlived the time for which points are kept. The next point
// deletes it. The answer is a [Noted]. Local message.
type Expire struct{}

// Noted says whether an order is stored in the metadata.
type Noted struct{ Err error }

// order is what an operator asks of the schedule.
type order interface{ addTo(n *note) }

func (r *Renew) addTo(n *note) {
	n.Renew, n.Waived, n.Checks.Wanted = n.Ticket, r.Unencrypted, true
	n.Logs.Renew = n.Ticket
}

func (*AcceptLosses) addTo(n *note) { n.Losses.Accepted = n.Losses.Broken }

func (*Expire) addTo(n *note) { n.Logs.Released = n.Logs.Outlived }

func (s *service) noteOrder(ctx actor.Context, o order) {
	noSchedule := &client.Error{Code: client.CodeRefused, Message: "the cluster takes no backups on a schedule: give its nodes the setting backup.to"}
	if !s.cfg.HoldsMetadata {
		ctx.Respond(&Noted{noSchedule})
		return
	}
	c, sender := newPublicCluster(ctx, s.cfg), ctx.Sender()
	actors.Go(ctx, 0, func(ctx context.Context) { // each request has a timeout of its own
		_, err := c.changeNote(ctx, func(n *note) error {
			if n.Ticket == 0 && c.cfg.Schedule == nil {
				return noSchedule
			}
			if _, expires := o.(*Expire); expires && n.Logs.Outlived == 0 {
				return &client.Error{Code: client.CodeRefused, Message: "no restore point has outlived backup.keep"}
			}
			o.addTo(n)
			return nil
		})
		c.system.Root.Send(sender, &Noted{err})
	})
}
