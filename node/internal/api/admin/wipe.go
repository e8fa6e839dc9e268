package admin

import (
	"context"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/wipe"
)

type wipeHandlers struct{ *parts }

func (s wipeHandlers) cluster() (wipe.Cluster, error) {
	id := s.cfg.Self.ClusterID()
	if id == "" {
		return wipe.Cluster{}, &client.Error{Code: client.CodeUnavailable, Message: "this node hasn't joined a cluster yet"}
	}
	return wipe.Cluster{ID: id, Read: s.backend.Read, Propose: func(ctx context.Context, command proto.Message) error {
		_, err := backend.Propose[*consensus.Proposed](ctx, s.backend, command)
		return err
	}}, nil
}

func (s wipeHandlers) getWipe(_ http.ResponseWriter, r *http.Request) (*client.WipeStatus, error) {
	cluster, err := s.cluster()
	if err != nil {
		return nil, err
	}
	return cluster.Status(r.Context())
}

func (s wipeHandlers) beginWipe(_ http.ResponseWriter, r *http.Request) (*client.WipeStatus, error) {
	cluster, err := s.cluster()
	if err != nil {
		return nil, err
	}
	propose, hasBegun := cluster.Propose, false
	cluster.Propose = func(ctx context.Context, command proto.Message) error {
		err := propose(ctx, command)
		hasBegun = hasBegun || err == nil
		return err
	}
	status, err := cluster.Begin(r.Context(), time.Now())
	if hasBegun {
		err = afterEffect("the wipe has begun", err)
	}
	return status, err
}
