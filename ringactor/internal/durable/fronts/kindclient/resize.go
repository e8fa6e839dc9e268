package kindclient

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	resizePause    = 100 * time.Millisecond
	resizeAttempts = 300
	// metadataTimeout limits one request to the metadata.
	metadataTimeout = 10 * time.Second
)

// Resize gives a kind of ordinary actors another number of partitions. It waits while some of them move.
func Resize(ctx context.Context, system *actor.ActorSystem, kind string, partitions uint32) error {
	for attempt := 1; ; attempt++ {
		err := resizeOnce(ctx, system, kind, partitions)
		if !errors.Is(err, partition.ErrBusy) || attempt == resizeAttempts || live.Sleep(ctx, system, resizePause) != nil {
			return err
		}
	}
}

func resizeOnce(ctx context.Context, system *actor.ActorSystem, kind string, partitions uint32) error {
	meta := system.NewLocalPID(actors.NameMetadata)
	query := consensus.NewQuery(&metadata.GetKind{Name: kind})
	view, err := consensus.Reply[*metadata.KindView](live.AskWithin(ctx, system, meta, query, metadataTimeout))
	if err == nil {
		err = view.CanResize(partitions)
	}
	if err != nil || view.GetKind().GetPartitions() == partitions {
		return resizeError(kind, err, false)
	}
	command := consensus.NewPropose(&metadata.ResizeKind{Name: kind, Id: view.GetKind().GetId(), Partitions: partitions})
	_, err = consensus.Reply[*consensus.Proposed](live.AskWithin(ctx, system, meta, command, metadataTimeout))
	return resizeError(kind, err, true)
}

// resizeError gives an error of the metadata the meaning that it has for callers of kinds.
func resizeError(kind string, err error, wasProposed bool) error {
	if err == nil {
		return nil
	}
	var reason string
	if refusal, ok := errors.AsType[*consensus.Refusal](err); ok {
		reason = refusal.Reason
	} else if failure, ok := errors.AsType[*consensus.Error](err); ok && failure.Code == consensus.CodeRefused {
		reason = failure.Reason
	}
	code := partition.CodeInvalid
	switch {
	case reason == metadata.ReasonStaleVersion:
		code = partition.CodeBusy
	case reason == metadata.ReasonNotFound:
		code = partition.CodeNotFound
	case reason != "":
	case wasProposed && errors.Is(err, consensus.ErrUnknownOutcome):
		code = partition.CodeUnknownOutcome
	default:
		code = partition.CodeUnavailable
	}
	return &partition.Error{Code: code, Message: fmt.Sprintf("resize kind %q: %v", kind, err)}
}
