package admin

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/status/repairnotes"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// These handlers end the findings that a repair leaves.

func (s *Server) writeNote(ctx context.Context, note repairnotes.Note) error {
	_, err := backend.Propose[*metadata.ConfigChanged](ctx, s.backend, &metadata.SetConfig{Key: note.Key, Value: note.Value})
	return err
}

func (s repairHandlers) acceptRepairs(_ http.ResponseWriter, r *http.Request) (none, error) {
	if err := s.server().writeNote(r.Context(), repairnotes.Accepted()); err != nil {
		return nil, err
	}
	return nil, nil
}

// rebuildUnique takes the next step of a rebuild. A rebuild only makes up for the repairs before its first step,
// so if there were any, its cursor ends with a dot and the newest revision of the notes at that time.
func (in inspection) rebuildUnique() (*client.UniqueCheck, error) {
	cursor, revision, err := in.rebuildCursor()
	if err != nil {
		return nil, err
	}
	index := in.PathValue("index")
	step, err := in.kind.CheckUnique(in.Context(), index, true, cursor)
	if err != nil || revision == 0 {
		return step, inSteps(err)
	}
	if step.Next != "" {
		step.Next = fmt.Sprintf("%s.%d", step.Next, revision)
		return step, nil
	}
	err = in.server.writeNote(in.Context(), repairnotes.Rebuilt(in.PathValue("name"), index, revision))
	return step, afterEffect("the index is rebuilt", err)
}

func (in inspection) rebuildCursor() (cursor string, revision uint64, err error) {
	cursor, suffix, hasRevision := strings.Cut(in.Get("after"), ".")
	if cursor == "" {
		notes, err := in.server.keys.All(in.Context(), repairnotes.Prefix)
		for _, note := range notes {
			revision = max(revision, note.Revision)
		}
		return "", revision, err
	}
	revision, err = strconv.ParseUint(suffix, 10, 64)
	if hasRevision && err != nil {
		return "", 0, invalid(`after is %.50q, want the "next" of the page before`, in.Get("after"))
	}
	return cursor, revision, nil
}
