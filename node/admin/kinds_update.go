package admin

import (
	"fmt"
	"net/http"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/node/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// updateKind changes the replication factor of a kind.
func (s kindHandlers) updateKind(w http.ResponseWriter, r *http.Request) error {
	name := r.PathValue("name")
	if err := metadata.ValidKindName(name); err != nil {
		return err
	}
	var update client.KindUpdate
	if err := decode(w, r, &update); err != nil {
		return err
	}
	k, err := backend.Query[*metadata.KindView](r.Context(), s.backend, &metadata.GetKind{Name: name}, false)
	if err != nil {
		return err
	}
	nodes, err := backend.Query[*metadata.NodeList](r.Context(), s.backend, &metadata.ListNodes{}, false)
	if err != nil {
		return err
	}
	for _, n := range nodes.GetNodes() {
		if n.GetFeatureLevel() < metadata.LevelRepair {
			return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf(
				"node %d has feature level %d, and the change needs %d: upgrade or remove the node first", n.GetNodeId(), n.GetFeatureLevel(), metadata.LevelRepair)}
		}
	}
	command := &metadata.UpdateKind{Name: name, Id: k.GetKind().GetId(), ReplicationFactor: update.ReplicationFactor}
	changed, err := backend.Propose[*metadata.KindChanged](r.Context(), s.backend, command)
	if err != nil {
		return err
	}
	s.log.Info("kind updated", zap.String("kind", name), zap.Uint32("replication_factor", update.ReplicationFactor), zap.String("client", r.RemoteAddr))
	return s.answer(w, http.StatusOK, kindStatusOf(changed.GetKind()))
}
