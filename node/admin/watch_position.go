package admin

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// levelCheckInterval is how often a watch asks whether the upgrade of the cluster is complete.
const levelCheckInterval = time.Second

// positions writes the ids of one watch as REVISION@CLUSTER. A revision alone doesn't name a state,
// because a restore or recovery goes back and then uses revisions again. Both create a new cluster id.
//
// Older nodes accept only revisions, so the ids lack the cluster until all nodes are upgraded.
type positions struct {
	server   *Server
	upgraded bool
	checked  time.Time
}

// resume returns the revision in an id, and whether it belongs to the history of this cluster.
func (p *positions) resume(ctx context.Context, id string) (revision uint64, ours bool, err error) {
	number, cluster, named := strings.Cut(id, "@")
	if revision, err = strconv.ParseUint(number, 10, 64); err != nil || named && cluster == "" {
		return 0, false, invalid("the position to continue after is %.100q, want a revision or the id of a frame", id)
	}
	p.upgraded = named
	if named && cluster != p.server.cfg.Self.ClusterID() {
		return revision, false, nil
	}
	return revision, p.reached(ctx, revision), nil
}

// reached returns false if no write can have had this revision yet.
func (p *positions) reached(ctx context.Context, revision uint64) bool {
	if revision <= p.server.cfg.History.Config.Last() {
		return true
	}
	index, err := p.server.backend.ReadIndex(ctx)
	return err != nil || revision <= index
}

func (p *positions) id(ctx context.Context, revision uint64) string {
	if !p.upgraded && time.Since(p.checked) >= levelCheckInterval {
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		info, _ := backend.Query[*metadata.CoordinationInfo](ctx, p.server.backend, &metadata.GetCoordination{}, true) // it is asked again
		p.upgraded, p.checked = info.GetMinFeatureLevel() >= metadata.LevelWatchPositions, time.Now()
	}
	id := strconv.FormatUint(revision, 10)
	if cluster := p.server.cfg.Self.ClusterID(); p.upgraded && cluster != "" {
		return id + "@" + cluster
	}
	return id
}
