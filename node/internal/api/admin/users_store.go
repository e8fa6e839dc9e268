package admin

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/access"
	"github.com/hupe1980/rivven-cluster/node/internal/access/users"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

const (
	// spreadTimeout is how long a change waits for the nodes that are alive.
	spreadTimeout = 5 * time.Second
	statePoll     = 10 * time.Millisecond
)

// userStore reads and changes the cluster's users.
type userStore struct {
	system    *actor.ActorSystem
	meta      *actor.PID
	backend   *backend.Client
	clusterID func() string
	tokens    *access.Tokens
	patience  time.Duration // at most spreadTimeout
}

// change stores what edit does to the users, and waits until the nodes have it. It begins again if another change has
// come first, until ctx ends.
func (s userStore) change(ctx context.Context, edit func(*users.Registry) error) (*client.UsersChanged, error) {
	for {
		draft, command, err := s.prepare(ctx, edit)
		if err != nil {
			return nil, err
		}
		applied, err := backend.Propose[*metadata.BatchApplied](ctx, s.backend, command)
		if err != nil && errors.Is(backend.APIError(err), client.CodeRevisionMismatch) {
			continue
		}
		if err != nil {
			return nil, err
		}
		revision, err := users.RevisionIn(applied)
		if err != nil {
			return nil, err
		}
		return &client.UsersChanged{Changed: draft.Changed(), Lagging: s.awaitSpread(ctx, draft.State(), revision)}, nil
	}
}

func (s userStore) prepare(ctx context.Context, edit func(*users.Registry) error) (*users.Registry, *metadata.Batch, error) {
	draft, err := s.read(ctx)
	if err != nil {
		return nil, nil, err
	}
	if err := edit(draft); err != nil {
		return nil, nil, err
	}
	command, err := draft.Command()
	return draft, command, err
}

// read returns the users as they are now.
func (s userStore) read(ctx context.Context) (*users.Registry, error) {
	now, err := s.backend.Read(ctx, consensus.NewQuery(&metadata.GetDigest{})) // only its index matters
	if err != nil {
		return nil, err
	}
	for {
		if state, applied := s.localState(ctx); applied >= now.GetIndex() {
			return users.Read(state, s.clusterID(), s.tokens.Lines(), time.Now())
		}
		if live.Sleep(ctx, nil, statePoll) != nil {
			return nil, &client.Error{Code: client.CodeUnavailable, Message: "this node's metadata lags: ask another node"}
		}
	}
}

// localState returns the index 0 if there is no answer.
func (s userStore) localState(ctx context.Context) (_ metadata.State, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, s.backend.AttemptTimeout)
	defer cancel()
	res, _ := live.Ask(ctx, s.system, s.meta, &nodeview.GetState{})
	if answer, isAnswered := res.(*nodeview.State); isAnswered {
		if state, isMetadata := answer.View.(metadata.State); isMetadata {
			return state, answer.Index
		}
	}
	return metadata.State{}, 0
}

// awaitSpread takes any earlier state, and returns the nodes that aren't known to have a revision.
func (s userStore) awaitSpread(ctx context.Context, known metadata.State, revision uint64) []uint64 {
	ctx, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	for {
		if state, index := s.localState(ctx); index >= revision {
			known = state
		}
		lagging, isAnyAlive := users.Lagging(known, revision)
		if !isAnyAlive || live.Sleep(ctx, nil, statePoll) != nil {
			return lagging
		}
	}
}
