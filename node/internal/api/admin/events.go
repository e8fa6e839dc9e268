package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/streams"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// eventsPerRead is the number of records that a stream copies from a log at once.
const eventsPerRead = 64

// afterOf returns the position after which a client continues. Browsers repeat the request with the header.
func afterOf(r *http.Request) string {
	return cmp.Or(r.Header.Get("Last-Event-ID"), r.URL.Query().Get("after"))
}

// getEvents streams what this node has seen happen.
func (s eventHandlers) getEvents(w http.ResponseWriter, r *http.Request) error {
	q := parametersOf(r)
	tail := q.count("tail")
	if q.err != nil {
		return q.err
	}
	history := s.cfg.History
	position, complete := history.Tail(uint64(tail)), false
	if after := afterOf(r); after != "" {
		var err error
		if position, complete, err = history.Resume(after); err != nil {
			return invalid("%v", err)
		}
	}
	return s.serveStream(w, r, func(out *streams.Stream) error {
		for {
			page := history.Events.Read(position, eventsPerRead)
			if !complete || page.Lost {
				complete = true
				if page.Lost {
					position = page.Last
				}
				reset := client.Event{ID: history.Position(position), Type: client.EventReset, Message: "earlier events may be missing: read the state of the cluster again"}
				if err := out.Send(reset.ID, reset); err != nil {
					return err
				}
				continue
			}
			showsKeys := s.server().mayReadStates(r)(allKinds)
			for _, e := range page.Values {
				if e.Key != "" && !showsKeys {
					e.Key, e.Message = "", "a key of the configuration has changed"
				}
				if err := out.Send(e.ID, e); err != nil {
					return err
				}
			}
			position = page.Last
			if page.Changed != nil && !out.Wait(page.Changed, history.Position(position)) {
				return nil
			}
		}
	})
}

// serveStream answers with a stream of events. Each stream also counts as a request.
func (s eventHandlers) serveStream(w http.ResponseWriter, r *http.Request, run func(*streams.Stream) error) error {
	follow := true
	if r.URL.Query().Has("follow") {
		var err error
		if follow, err = flag(r, "follow"); err != nil {
			return err
		}
	}
	err := s.streams.Serve(w, r, follow, run)
	if errors.Is(err, streams.ErrTooMany) {
		s.server().countRefusal(client.CodeBusy)
		w.Header().Set("Retry-After", "1")
		return &client.Error{Code: client.CodeBusy, Message: err.Error() + ": try again, or ask another node"}
	}
	return err
}

// watch selects keys of the configuration.
type watch struct {
	*parts
	key, prefix string
	positions   *positions
}

func (q watch) selects(key string) bool {
	return q.key == "" && strings.HasPrefix(key, q.prefix) || q.key == key && key != ""
}

// watchConfig streams the changes of configuration keys that this node's replica applies.
func (s eventHandlers) watchConfig(w http.ResponseWriter, r *http.Request) error {
	q := watch{s.parts, r.URL.Query().Get("key"), r.URL.Query().Get("prefix"), &positions{server: s.server()}}
	if q.key+q.prefix == "" && r.URL.Query().Has("key") {
		return invalid("parameter key is empty: leave it out to watch all keys")
	}
	if q.key != "" && q.prefix != "" {
		return invalid("both key and prefix are given")
	}
	if err := scopeOf(r).check(q.key + q.prefix); err != nil {
		return err
	}
	if name := q.key + q.prefix; name != "" {
		if err := metadata.ValidConfigKey(name); err != nil {
			return err
		}
	}
	position, complete := uint64(0), false
	if text := afterOf(r); text != "" {
		var err error
		if position, complete, err = q.positions.resume(r.Context(), text); err != nil {
			return err
		}
	}
	log := s.cfg.History.Config
	return s.serveStream(w, r, func(out *streams.Stream) error {
		if out.Follows() { // it would call old values current
			if err := s.currency.Await(r.Context()); err != nil {
				return err
			}
		}
		var known listing
		for {
			page := log.Read(position, eventsPerRead)
			if !complete || page.Lost {
				position, complete = log.Last(), true
				var err error
				if known, err = q.sendEntries(r.Context(), out); err != nil {
					return err
				}
				continue
			}
			for _, changes := range page.Values {
				if err := q.sendChanges(out, changes, known); err != nil {
					return err
				}
			}
			position = page.Last
			if page.Changed != nil && !out.Wait(page.Changed, q.positions.id(position)) {
				return nil
			}
		}
	})
}

// sendChanges sends the changes of one revision. Only the last one has an id, so that a client gets all of them or none.
func (q watch) sendChanges(out *streams.Stream, changes []client.ConfigEvent, known listing) error {
	var selected []client.ConfigEvent
	for _, c := range changes {
		if q.selects(c.Key) && !known.contains(c.Key, c.Revision) {
			selected = append(selected, c)
		}
	}
	for i, c := range selected {
		id := ""
		if i == len(selected)-1 {
			id = q.positions.id(c.Revision)
		}
		if err := out.Send(id, c); err != nil {
			return err
		}
	}
	return nil
}

// listing says up to which revision a client has received the keys. Its pages were read one after the other, so they may differ.
type listing []listedPage

type listedPage struct {
	last  string // key; "" for the last page
	index uint64
}

// contains reports whether the listing has the effect of a change.
func (l listing) contains(key string, revision uint64) bool {
	for _, p := range l {
		if p.last == "" || key <= p.last {
			return revision <= p.index
		}
	}
	return false
}

// sendEntries sends the selected keys as they are now, between a ConfigReset and a ConfigCurrent.
func (q watch) sendEntries(ctx context.Context, out *streams.Stream) (listing, error) {
	var pages listing
	request := &metadata.ListConfig{Prefix: q.key + q.prefix}
	if q.key != "" {
		request.Limit = 1 // the key itself comes first
	}
	for {
		list, err := q.appliedConfig(ctx, request)
		if err != nil {
			return nil, err
		}
		if len(pages) == 0 {
			if err := out.Send("", client.ConfigEvent{Type: client.ConfigReset}); err != nil {
				return nil, err
			}
		}
		for _, e := range list.Entries {
			request.After = e.Key
			if !q.selects(e.Key) {
				continue
			}
			if err := out.Send("", client.ConfigEvent{Type: client.ConfigPut, Key: e.Key, Value: e.Value, Revision: e.Revision, Lease: e.Lease}); err != nil {
				return nil, err
			}
		}
		if list.More && q.key == "" {
			pages = append(pages, listedPage{request.After, list.Revision})
			continue
		}
		pages = append(pages, listedPage{"", list.Revision})
		first := pages[0].index // changes since then may follow
		return pages, out.Send(q.positions.id(first), client.ConfigEvent{Type: client.ConfigCurrent, Revision: first, Cluster: q.cfg.Self.ClusterID()})
	}
}

func (q watch) appliedConfig(ctx context.Context, request *metadata.ListConfig) (coordapi.Page[coord.Entry], error) {
	ctx, cancel := context.WithTimeout(ctx, q.cfg.RequestTimeout)
	defer cancel()
	return q.keys.List(ctx, request, true)
}
