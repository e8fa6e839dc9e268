package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// A request that stops splits waits for cancelPatience until they are cancelled.
const (
	cancelPatience = 2 * time.Second
	cancelPoll     = 20 * time.Millisecond
)

// A request that resizes a kind waits for resizePatience until none of its partitions moves.
const (
	resizePatience = 6 * time.Second
	resizePoll     = 50 * time.Millisecond
)

// updateKind changes the replication factor of a kind, whether it splits by itself, or which types it accepts.
func (s kindHandlers) updateKind(_ http.ResponseWriter, r *http.Request, decode func(*client.KindUpdate) error) (*client.KindStatus, error) {
	var update client.KindUpdate
	if err := decode(&update); err != nil {
		return nil, err
	}
	changes, _ := json.Marshal(update) // it has only numbers and flags
	noteDetail(r, "%s", changes)
	k, err := s.namedKind(r, false)
	if err != nil {
		return nil, err
	}
	if update.Partitions != 0 {
		return s.resizeKind(r, k.GetKind(), update)
	}
	name, id, batch := k.GetKind().GetName(), k.GetKind().GetId(), &metadata.Batch{}
	if update.AcceptTypes {
		command, err := s.acceptTypes(r, k.GetKind())
		if err != nil {
			return nil, err
		}
		batch.Commands = append(batch.Commands, consensus.Pack(command))
	}
	if update.ReplicationFactor != 0 || update.AutoSplit == nil && !update.AcceptTypes {
		batch.Commands = append(batch.Commands, consensus.Pack(&metadata.UpdateKind{Name: name, Id: id, ReplicationFactor: update.ReplicationFactor}))
	}
	if update.AutoSplit != nil {
		batch.Commands = append(batch.Commands, consensus.Pack(&metadata.SetKindSplits{Name: name, Id: id, AutoSplit: update.AutoSplit}))
	}
	applied, err := backend.Propose[*metadata.BatchApplied](r.Context(), s.backend, batch)
	if err != nil {
		return nil, err
	}
	changed := &metadata.KindChanged{Kind: k} // the types alone have no result
	if last := applied.GetResults()[len(batch.Commands)-1]; last.MessageIs(changed) {
		if err := last.UnmarshalTo(changed); err != nil {
			return nil, err
		}
	}
	if update.AcceptTypes {
		s.log.Warn("kind accepts types that conflict with its stored data", zap.String("kind", name), zap.String("client", r.RemoteAddr))
	}
	out := kindStatusOf(changed.GetKind())
	s.log.Info("kind updated", zap.String("kind", name), zap.Uint32("replication_factor", out.ReplicationFactor), zap.Bool("auto_split", out.AutoSplit), zap.String("client", r.RemoteAddr))
	return &out, nil
}

// resizeKind waits a while if partitions of the kind are moving, because the metadata refuses a resize meanwhile.
func (s kindHandlers) resizeKind(r *http.Request, k *metadata.Kind, update client.KindUpdate) (*client.KindStatus, error) {
	if update != (client.KindUpdate{Partitions: update.Partitions}) {
		return nil, invalid("give partitions without other settings")
	}
	poll := time.NewTicker(resizePoll)
	defer poll.Stop()
	for range resizePatience / resizePoll {
		view, err := backend.Query[*metadata.KindView](r.Context(), s.backend, &metadata.GetKind{Name: k.GetName()}, false)
		refusal, _ := errors.AsType[*consensus.Refusal](view.CanResize(update.Partitions))
		if err != nil || refusal == nil || refusal.Reason != metadata.ReasonStaleVersion {
			break
		}
		<-poll.C
	}
	resized, err := s.changeKind(r, &metadata.ResizeKind{Name: k.GetName(), Id: k.GetId(), Partitions: update.Partitions})
	if err != nil {
		return nil, err
	}
	s.log.Info("kind resized", zap.String("kind", k.GetName()), zap.Uint32("partitions", update.Partitions), zap.String("client", r.RemoteAddr))
	return new(kindStatusOf(resized)), nil
}

// acceptTypes returns the command with which a kind accepts the types of the running programs that conflict.
func (s kindHandlers) acceptTypes(r *http.Request, k *metadata.Kind) (*metadata.AcceptTypes, error) {
	o := s.cluster.overview(r.Context())
	if o.err != nil {
		return nil, o.err
	}
	before, err := schema.DecodeAccepted(k.GetAcceptedTypes())
	if err != nil {
		return nil, err
	}
	after := before
	for _, p := range o.view.Programs().Programs {
		if own := schema.Find(p.Kinds, k.GetName()); own != nil && len(before.Conflicts(own)) > 0 && !after.Has(own) {
			after = after.With(own)
		}
	}
	if len(after) == len(before) {
		return nil, &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf(
			"no running node has types that conflict with those of kind %s: start a node with the new program first", k.GetName())}
	}
	return &metadata.AcceptTypes{Name: k.GetName(), Id: k.GetId(), Revision: k.GetTypesRevision(), Types: after.Encode()}, nil
}

// splitKind begins the split of one partition, tells the controller how many a kind should have, or
// cancels the splits.
func (s kindHandlers) splitKind(_ http.ResponseWriter, r *http.Request, decode func(*client.KindSplit) error) (*client.KindStatus, error) {
	var split client.KindSplit
	if err := decode(&split); err != nil {
		return nil, err
	}
	if split.To != 0 && split.Partition != nil || split.Stop && (split.To != 0 || split.Partition != nil) {
		return nil, invalid("give only one of to, partition and stop")
	}
	k, err := s.namedKind(r, false)
	if err != nil {
		return nil, err
	}
	switch {
	case split.Stop:
		k, err = s.stopSplits(r, k.GetKind())
	case split.Partition != nil:
		k, err = s.splitOne(r, k, *split.Partition)
	default:
		k, err = s.splitTo(r, k, split)
	}
	if err != nil {
		return nil, err
	}
	out := kindStatusOf(k)
	s.log.Info("kind splits", zap.String("kind", out.Name), zap.Uint32("splits", out.Splitting), zap.String("client", r.RemoteAddr))
	return &out, nil
}

func (s kindHandlers) splitTo(r *http.Request, k *metadata.KindView, split client.KindSplit) (*metadata.KindView, error) {
	status := kindStatusOf(k)
	to := cmp.Or(split.To, 2*status.Partitions)
	switch {
	case to < status.Partitions:
		return nil, invalid(`kind %s has %d partitions, and they can't be joined; "kinds split --stop" cancels the splits that have not finished`, status.Name, status.Partitions)
	case split.To == 0 && status.Splitting > 0:
		message := fmt.Sprintf("kind %s is still splitting: wait for that, or say how many partitions it should have", status.Name)
		return nil, &client.Error{Code: client.CodeRefused, Message: message}
	}
	return s.changeKind(r, &metadata.SetKindSplits{Name: status.Name, Id: k.GetKind().GetId(), MinPartitions: &to})
}

func (s kindHandlers) changeKind(r *http.Request, command proto.Message) (*metadata.KindView, error) {
	changed, err := backend.Propose[*metadata.KindChanged](r.Context(), s.backend, command)
	return changed.GetKind(), err
}

// stopSplits cancels the splits of a kind.
func (s kindHandlers) stopSplits(r *http.Request, kind *metadata.Kind) (*metadata.KindView, error) {
	k, err := s.changeKind(r, &metadata.StopSplits{Name: kind.GetName(), Id: kind.GetId()})
	if err != nil {
		return nil, err
	}
	// The parents remove their children. That mostly takes moments, so the answer can show the result.
	ctx, cancel := context.WithTimeout(r.Context(), cancelPatience)
	defer cancel()
	poll := time.NewTicker(cancelPoll)
	defer poll.Stop()
	for ctx.Err() == nil && slices.ContainsFunc(k.GetPartitions(), (*metadata.KindPartition).GetStopped) {
		<-poll.C
		if later, err := backend.Query[*metadata.KindView](ctx, s.backend, &metadata.GetKind{Name: kind.GetName()}, false); err == nil {
			k = later
		}
	}
	return k, nil
}

func (s kindHandlers) splitOne(r *http.Request, k *metadata.KindView, index uint32) (*metadata.KindView, error) {
	kind := k.GetKind()
	command := &metadata.BeginSplit{Kind: kind.GetName(), Id: kind.GetId(), Partition: index, Reason: "an operator has asked for it"}
	for _, p := range k.GetPartitions() {
		if p.GetPartition() == index {
			command.Child = kind.Child(p)
		}
	}
	begun, err := backend.Propose[*metadata.KindPartitionChanged](r.Context(), s.backend, command)
	return &metadata.KindView{Kind: kind, Partitions: append(slices.Clip(k.GetPartitions()), begun.GetPartition())}, err
}
