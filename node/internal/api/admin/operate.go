package admin

import (
	"context"

	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// keyOrAll returns the key that a request is for, or "" for the whole kind. A missing key must not
// silently mean all of them.
func (in inspection) keyOrAll() (string, error) {
	key := in.Get("key")
	if in.all == in.Has("key") || !in.all && key == "" {
		return "", invalid("give either a key that is not empty, or all for the whole kind")
	}
	return key, nil
}

func setPause(paused bool) inspector[*client.PauseSet] {
	return func(in inspection) (*client.PauseSet, error) {
		key, err := in.keyOrAll()
		if err != nil {
			return nil, err
		}
		set, err := in.kind.SetPause(in.Context(), key, paused)
		if in.all {
			err = inSteps(err)
		}
		return set, err
	}
}

func (in inspection) listPauses() (*client.Pauses, error) {
	return in.kind.Pauses(in.Context(), in.Get("after"), in.limit)
}

func (in inspection) purge() (*adminwire.Purged, error) {
	key, err := in.keyOrAll()
	if err != nil {
		return nil, err
	}
	senders := func() ([]string, error) { return in.server.durableKinds(in.Context()) }
	page, err := in.kind.Purge(key, in.keepReminders, senders).Continue(in.Context(), in.Get("after"))
	return page, inSteps(err)
}

func (in inspection) eraseKey() (*adminwire.Erasing, error) {
	return in.kind.Erase(in.Context(), in.PathValue("key"), in.Get("after"))
}

// durableKinds reads this node's copy of the metadata, so a purge works while those have no leader.
func (s *Server) durableKinds(ctx context.Context) (names []string, _ error) {
	for after, more := "", true; more; {
		list, err := backend.Query[*metadata.KindList](ctx, s.backend, &metadata.ListKinds{After: after}, true)
		if err != nil {
			return nil, err
		}
		for _, k := range list.GetKinds() {
			after = k.GetKind().GetName()
			if k.GetKind().GetType() == metadata.KindDurable {
				names = append(names, after)
			}
		}
		more = list.GetMore()
	}
	return names, nil
}

func (in inspection) getHistory() (*client.History, error) {
	return in.kind.History(in.Context(), in.PathValue("key"), in.before, in.limit)
}

func (in inspection) listPublished() (*adminwire.Published, error) {
	return in.kind.Published(in.Context(), in.PathValue("key"), in.before, in.limit)
}
