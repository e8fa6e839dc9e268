package backend

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/handover"
)

// Replica returns the actor of this node's replica of a Raft group.
func (c *Client) Replica(group string) *actor.PID {
	return actor.NewPID(c.pid.GetAddress(), actors.RaftName(group))
}

// AskReplica sends a message to a replica of a Raft group, once.
func AskReplica[T any](ctx context.Context, c *Client, replica *actor.PID, message any) (T, error) {
	res, err := live.Ask(ctx, c.system, replica, message)
	var none T
	switch m := res.(type) {
	case T:
		return m, err
	case *consensus.Failed:
		return none, m.AsError()
	}
	if err == nil {
		err = fmt.Errorf("unexpected answer %T", res)
	}
	return none, err
}

// HandOver gives a group to the best voter other than its leader.
func (c *Client) HandOver(ctx context.Context, group string, replica *actor.PID) error {
	to, request := handover.Route(c.system, group, replica)
	_, err := AskReplica[*consensus.LeadershipTransferred](ctx, c, to, request)
	return err
}

// AskPartitionManager sends a change to the partition manager. It retries while there is no leader, because then the change had no
// effect. It does not retry after a timeout, because the change is not idempotent.
func AskPartitionManager[T proto.Message](ctx context.Context, c *Client, message any) (T, error) {
	retryUntil := time.Now().Add(c.leaderTimeout)
	for pause := retries.Min; ; pause = retries.After(pause) {
		out, err := partition.Reply[T](live.Ask(ctx, c.system, c.partitions, message))
		again := errors.Is(err, partition.ErrNoLeader) || errors.Is(err, partition.ErrBusy) && !errors.Is(err, partition.ErrOverBudget)
		if !again || time.Now().After(retryUntil) || live.Sleep(ctx, nil, pause) != nil {
			return out, err
		}
	}
}

// ReadIndex returns the commit index of the metadata group. It asks once.
func (c *Client) ReadIndex(ctx context.Context) (uint64, error) {
	res, err := c.ask(ctx, &consensus.ReadIndex{})
	index, err := consensus.Reply[*consensus.ReadIndexed](res, err)
	return index.GetIndex(), err
}
