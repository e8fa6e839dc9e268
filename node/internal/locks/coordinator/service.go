package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/configkeys"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// startPause is the time between two looks at a node that doesn't belong to a cluster yet.
const startPause = 50 * time.Millisecond

// Service implements [coordapi.Service], which describes its methods, with the node's coordinator.
type Service struct {
	System *actor.ActorSystem
	// ClusterID returns "" until the node belongs to a cluster.
	ClusterID func() string
}

// send asks the coordinator. That starts when the node belongs to a cluster.
func send[T any](ctx context.Context, s *Service, request any) (none T, err error) {
	if err := ctx.Err(); err != nil {
		return none, err
	}
	for waited := time.Duration(0); s.ClusterID() == ""; waited += startPause {
		if waited >= callTimeout {
			return none, coordapi.Errorf(coordapi.ErrUnavailable, "this node doesn't belong to a cluster yet")
		}
		if err := live.Sleep(ctx, s.System, startPause); err != nil {
			return none, err
		}
	}
	pid, c := s.System.NewLocalPID(Name), &call{request: request, timeout: min(live.Remaining(ctx, callTimeout), callTimeout)}
	res, err := live.Ask(ctx, s.System, pid, c)
	if m, ok := res.(*answer); ok {
		value, _ := m.value.(T)
		return value, m.err
	}
	if errors.Is(err, actors.ErrDeadLetter) {
		return none, coordapi.Errorf(coordapi.ErrUnavailable, "this node has stopped, or runs without the metadata")
	}
	s.System.Root.Send(pid, &abandoned{c})
	if hasEffect(request) {
		err = fmt.Errorf("%w: %w", coordapi.ErrUnknownOutcome, err)
	}
	return none, err
}

func (s *Service) read(ctx context.Context, q *consensus.Query) (*consensus.Answer, error) {
	return send[*consensus.Answer](ctx, s, q)
}

func query[T proto.Message](ctx context.Context, s *Service, q proto.Message) (none T, err error) {
	m, err := s.read(ctx, consensus.NewQuery(q))
	if err != nil {
		return none, err
	}
	return consensus.Reply[T](m, nil)
}

// newWrite checks a command before it is encoded, so that the error names what is wrong with it.
func newWrite(command proto.Message, needsEpoch bool) (write, error) {
	if err := metadata.Check(command); err != nil {
		return write{}, invalid(err)
	}
	return write{consensus.NewPropose(command).GetCommand(), needsEpoch}, nil
}

func apply[T proto.Message](ctx context.Context, s *Service, command proto.Message, needsEpoch bool) (none T, err error) {
	w, err := newWrite(command, needsEpoch)
	if err != nil {
		return none, err
	}
	m, err := send[*consensus.Proposed](ctx, s, w)
	if err != nil {
		return none, err
	}
	return consensus.Reply[T](m, nil)
}

func invalid(err error) error {
	if err == nil {
		return nil
	}
	return coordapi.Errorf(coordapi.ErrInvalid, "%v", err)
}

// checkBound checks a prefix, or the key after which a page begins.
func checkBound(key string) error {
	if key == "" {
		return nil
	}
	return invalid(metadata.ValidConfigKey(key))
}

func checkWait(wait time.Duration) error {
	if wait < 0 || wait > coordapi.MaxWait {
		return coordapi.Errorf(coordapi.ErrInvalid, "a request can't wait for %v, want 0 to %v", wait, coordapi.MaxWait)
	}
	return nil
}

func pageLimit(limit int) uint32 { return uint32(min(max(limit, 0), metadata.MaxPage)) }

// Get implements coordapi.Backend.
func (s *Service) Get(ctx context.Context, key string) (coord.Entry, error) {
	if err := metadata.ValidConfigKey(key); err != nil {
		return coord.Entry{}, invalid(err)
	}
	return configkeys.Reader(s.read).Get(ctx, key, false)
}

// List implements coordapi.Backend.
func (s *Service) List(ctx context.Context, prefix, after string, limit int) (coordapi.Page[coord.Entry], error) {
	if err := cmp.Or(checkBound(prefix), checkBound(after)); err != nil {
		return coordapi.Page[coord.Entry]{}, err
	}
	page, err := configkeys.Reader(s.read).List(ctx, &metadata.ListConfig{Prefix: prefix, After: after, Limit: pageLimit(limit)}, false)
	page.Cluster = s.ClusterID()
	return page, err
}

// Changes implements coordapi.Backend.
func (s *Service) Changes(ctx context.Context, r coordapi.ChangesRequest) (coordapi.Changes[coord.Update], error) {
	if err := cmp.Or(checkBound(r.Prefix), checkWait(r.Wait)); err != nil {
		return coordapi.Changes[coord.Update]{}, err
	}
	changes, err := send[coordapi.Changes[coord.Update]](ctx, s, r)
	for _, update := range changes.Updates {
		for i := range update.Changes {
			update.Changes[i].Value = bytes.Clone(update.Changes[i].Value) // it is the replica's own
		}
	}
	return changes, err
}

// Txn implements coordapi.Backend.
func (s *Service) Txn(ctx context.Context, t coord.Txn) (coordapi.TxnResult, error) {
	command, needsEpoch := &metadata.Txn{}, false
	for _, c := range t.If {
		command.Conditions = append(command.Conditions, &metadata.Condition{
			Type: conditionTypes[c.Type], Key: c.Key, Revision: c.Revision, Value: c.Value, Token: c.Token,
		})
		needsEpoch = needsEpoch || c.Type == coordapi.IfHeld
	}
	for _, op := range t.Then {
		command.Operations = append(command.Operations, &metadata.Operation{Type: opTypes[op.Type], Key: op.Key, Value: op.Value, Lease: op.Lease})
		needsEpoch = needsEpoch || op.Lease != 0
	}
	applied, err := apply[*metadata.TxnApplied](ctx, s, command, needsEpoch)
	if applied.GetFailure() != "" {
		return coordapi.TxnResult{}, &coordapi.ConditionError{Index: int(applied.GetFailedCondition()), Message: applied.GetFailure()}
	}
	return coordapi.TxnResult{Revision: applied.GetRevision(), Deleted: int(applied.GetDeleted())}, err
}

var conditionTypes = map[coordapi.ConditionType]metadata.Condition_Type{
	coordapi.IfRevision: metadata.Condition_REVISION,
	coordapi.IfValue:    metadata.Condition_VALUE,
	coordapi.IfExists:   metadata.Condition_EXISTS,
	coordapi.IfHeld:     metadata.Condition_HELD,
}

var opTypes = map[coordapi.OpType]metadata.Operation_Type{
	coordapi.OpPut:          metadata.Operation_PUT,
	coordapi.OpDelete:       metadata.Operation_DELETE,
	coordapi.OpDeletePrefix: metadata.Operation_DELETE_PREFIX,
}

// Grant implements coordapi.Backend.
func (s *Service) Grant(ctx context.Context, r coordapi.GrantRequest) (uint64, error) {
	if r.TTL < metadata.MinLeaseTTL || r.TTL > metadata.MaxLeaseTTL || r.TTL%time.Millisecond != 0 {
		return 0, coordapi.Errorf(coordapi.ErrInvalid, "the time to live is %v, want whole milliseconds from %v to %v", r.TTL, metadata.MinLeaseTTL, metadata.MaxLeaseTTL)
	}
	granted, err := apply[*metadata.LeaseGranted](ctx, s, &metadata.GrantLease{TtlMs: uint32(r.TTL.Milliseconds()), Name: r.Name, Owner: r.Owner}, true)
	return granted.GetId(), err
}

// KeepAlive implements coordapi.Backend.
func (s *Service) KeepAlive(ctx context.Context, lease uint64) (time.Duration, error) {
	ttls, err := s.KeepAliveAll(ctx, []uint64{lease})
	if err != nil {
		return 0, err
	}
	if ttls[0] == 0 {
		return 0, coordapi.Errorf(coordapi.ErrLeaseEnded, "lease %d has ended, or never existed", lease)
	}
	return ttls[0], nil
}

// KeepAliveAll implements coordapi.Service.
func (s *Service) KeepAliveAll(ctx context.Context, leases []uint64) ([]time.Duration, error) {
	if len(leases) == 0 || len(leases) > coordapi.MaxKeepAlives {
		return nil, coordapi.Errorf(coordapi.ErrInvalid, "the keep-alive has %d leases, want 1 to %d", len(leases), coordapi.MaxKeepAlives)
	}
	ttlMs, err := send[[]uint32](ctx, s, &KeepAlive{Leases: slices.Clone(leases)})
	var ttls []time.Duration
	for _, ms := range ttlMs {
		ttls = append(ttls, milliseconds(ms))
	}
	return ttls, err
}

// Revoke implements coordapi.Backend.
func (s *Service) Revoke(ctx context.Context, lease uint64) error {
	_, err := apply[*metadata.Noop](ctx, s, &metadata.RevokeLease{Id: lease}, true)
	return err
}

// Acquire implements coordapi.Backend.
func (s *Service) Acquire(ctx context.Context, r coordapi.AcquireRequest) (uint64, error) {
	if r.Limit < 0 || r.Limit > metadata.MaxHolders {
		return 0, coordapi.Errorf(coordapi.ErrInvalid, "a lock can't have %d holders, want 1 to %d", r.Limit, metadata.MaxHolders)
	}
	w, err := newWrite(&metadata.AcquireLock{Lock: r.Lock, Lease: r.Lease, Number: r.Number, Limit: uint32(max(r.Limit, 1)), Value: r.Value, Try: r.Try}, true)
	if err = cmp.Or(err, checkWait(r.Wait)); err != nil {
		return 0, err
	}
	return send[uint64](ctx, s, acquire{w, r.ClaimID, r.Wait})
}

// Release implements coordapi.Backend.
func (s *Service) Release(ctx context.Context, c coordapi.ClaimID) error {
	_, err := apply[*metadata.Noop](ctx, s, &metadata.ReleaseLock{Lock: c.Lock, Lease: c.Lease, Number: c.Number}, true)
	return err
}

// Lock implements coordapi.Backend.
func (s *Service) Lock(ctx context.Context, r coordapi.LockRequest) (coordapi.LockInfo, error) {
	if err := cmp.Or(invalid(metadata.ValidLockName(r.Name)), checkWait(r.Wait)); err != nil {
		return coordapi.LockInfo{}, err
	}
	view, err := send[*metadata.LockView](ctx, s, r)
	return lockOf(view), err
}
