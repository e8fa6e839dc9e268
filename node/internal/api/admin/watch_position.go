package admin

import (
	"context"
	"strconv"
	"strings"
)

// positions writes the ids of one watch as REVISION@CLUSTER. A revision alone doesn't name a state,
// because a restore or recovery goes back and then uses revisions again. Both create a new cluster id.
type positions struct {
	server *Server
}

// resume returns the revision in an id, and whether it belongs to the history of this cluster.
func (p *positions) resume(ctx context.Context, id string) (revision uint64, ours bool, err error) {
	number, cluster, named := strings.Cut(id, "@")
	if revision, err = strconv.ParseUint(number, 10, 64); err != nil || named && cluster == "" {
		return 0, false, invalid("the position to continue after is %.100q, want a revision or the id of a frame", id)
	}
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

func (p *positions) id(revision uint64) string {
	id := strconv.FormatUint(revision, 10)
	if cluster := p.server.cfg.Self.ClusterID(); cluster != "" {
		return id + "@" + cluster
	}
	return id
}
