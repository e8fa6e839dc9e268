package admin

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func (s configHandlers) getConfig(w http.ResponseWriter, r *http.Request) (*coordwire.Entry, error) {
	key, err := configKey(r)
	if err != nil {
		return nil, err
	}
	stale, err := flag(r, "stale")
	if err != nil {
		return nil, err
	}
	entry, err := s.keys.Get(r.Context(), key, stale)
	if err != nil {
		return nil, err
	}
	w.Header().Set("ETag", etag(entry.Revision))
	return new(encodeEntry(entry)), nil
}

// readKeys reads several keys, each on its own. A fault of a key is its result, and one of the
// cluster that of the request, so that the client asks another node.
func (s configHandlers) readKeys(_ http.ResponseWriter, r *http.Request) (*coordwire.Reads[client.Error], error) {
	keys, allowed := r.URL.Query()["keys"], scopeOf(r)
	if len(keys) == 0 || len(keys) > coordwire.MaxReads {
		return nil, invalid("parameter keys is given %d times, want 1 to %d", len(keys), coordwire.MaxReads)
	}
	out := coordwire.Reads[client.Error]{Results: make([]coordwire.Read[client.Error], len(keys))}
	faults := fanout.Wait(len(keys), len(keys), func(i int) error { // at the same time, so that they share a round of the group
		result := &out.Results[i]
		if err := cmp.Or(allowed.check(keys[i]), metadata.ValidConfigKey(keys[i])); err != nil {
			result.Error = backend.APIError(err)
			return nil
		}
		entry, err := s.keys.Get(r.Context(), keys[i], false)
		if err == nil {
			result.Entry = encodeEntry(entry)
			return nil
		}
		result.Error = backend.APIError(err)
		if result.Error.Code == client.CodeNotFound {
			return nil
		}
		return result.Error
	})
	if err := cmp.Or(faults...); err != nil {
		return nil, err
	}
	return &out, nil
}

func encodeEntry(e coord.Entry) coordwire.Entry {
	return coordwire.Entry{Key: e.Key, Value: coordwire.EncodeValue(e.Value), Revision: e.Revision, Lease: e.Lease}
}

func (s configHandlers) putConfig(w http.ResponseWriter, r *http.Request, decode func(*client.ConfigWrite) error) (*client.ConfigChanged, error) {
	key, err := writableKey(r)
	if err != nil {
		return nil, err
	}
	var in client.ConfigWrite
	if err := decode(&in); err != nil {
		return nil, err
	}
	if len(in.Value) > metadata.MaxConfigValue {
		return nil, &client.Error{Code: client.CodeTooLarge, Message: "value has " + strconv.Itoa(len(in.Value)) +
			" bytes, allowed are " + strconv.Itoa(metadata.MaxConfigValue)}
	}
	if err := checkLeaderZone(key, in.Value); err != nil {
		return nil, err
	}
	expected, err := expectedRevision(r, in.Revision)
	if err != nil {
		return nil, err
	}
	return s.changeConfig(w, r, &metadata.SetConfig{Key: key, Value: in.Value, ExpectedRevision: expected})
}

func (s configHandlers) deleteConfig(w http.ResponseWriter, r *http.Request) (*client.ConfigChanged, error) {
	key, err := writableKey(r)
	if err != nil {
		return nil, err
	}
	expected, err := expectedRevision(r, nil)
	if err != nil {
		return nil, err
	}
	return s.changeConfig(w, r, &metadata.SetConfig{Key: key, Delete: true, ExpectedRevision: expected})
}

func (s configHandlers) changeConfig(w http.ResponseWriter, r *http.Request, command *metadata.SetConfig) (*client.ConfigChanged, error) {
	changed, err := backend.Propose[*metadata.ConfigChanged](r.Context(), s.backend, command)
	if err != nil {
		return nil, err
	}
	if !command.GetDelete() {
		w.Header().Set("ETag", etag(changed.GetRevision()))
	}
	return &client.ConfigChanged{Key: command.GetKey(), Revision: changed.GetRevision()}, nil
}

func (s configHandlers) listConfig(_ http.ResponseWriter, r *http.Request) (*client.ConfigList, error) {
	p, err := pageOf(r)
	if err != nil {
		return nil, err
	}
	if err := scopeOf(r).check(p.prefix); err != nil {
		return nil, err
	}
	list, err := s.keys.List(r.Context(), &metadata.ListConfig{Prefix: p.prefix, After: p.after, Limit: p.limit}, p.stale)
	if err != nil {
		return nil, err
	}
	out := client.ConfigList{Entries: []client.ConfigEntry{}, More: list.More, Revision: list.Revision, Cluster: s.cfg.Self.ClusterID()}
	for _, e := range list.Entries {
		out.Entries = append(out.Entries, client.ConfigEntry(e))
	}
	return &out, nil
}

// writableKey refuses the keys that the cluster uses for its own state.
func writableKey(r *http.Request) (string, error) {
	key, err := configKey(r)
	if err == nil && strings.HasPrefix(key, actors.ReservedPrefix) && !isLeaderZoneKey(key) {
		err = invalid("key %.50q is reserved: keys must not start with %s", key, actors.ReservedPrefix)
	}
	return key, err
}

func configKey(r *http.Request) (string, error) {
	key := r.PathValue("key")
	if err := scopeOf(r).check(key); err != nil {
		return "", err
	}
	return key, metadata.ValidConfigKey(key)
}

func etag(revision uint64) string { return `"` + strconv.FormatUint(revision, 10) + `"` }

// expectedRevision returns the revision that a write is conditional on: the one in the body or query, If-Match with one entity tag, or
// 0 for "If-None-Match: *". More than one of them is an error.
func expectedRevision(r *http.Request, given *uint64) (*uint64, error) {
	conditions := 0
	if given != nil {
		conditions++
	}
	if text := r.URL.Query().Get("revision"); text != "" {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, invalid("parameter revision is %.50q, want a number", text)
		}
		if given == nil || *given != n {
			conditions++
		}
		given = &n
	}
	if match := r.Header.Get("If-Match"); match != "" {
		text, quoted := strings.CutPrefix(match, `"`)
		text, closed := strings.CutSuffix(text, `"`)
		n, err := strconv.ParseUint(text, 10, 64)
		if !quoted || !closed || err != nil {
			return nil, invalid("header If-Match is %.50q, want one revision in double quotes", match)
		}
		given = &n
		conditions++
	}
	if none := r.Header.Get("If-None-Match"); none != "" {
		if none != "*" {
			return nil, invalid("header If-None-Match is %.50q, want *", none)
		}
		given = new(uint64)
		conditions++
	}
	if conditions > 1 {
		return nil, invalid("more than one of revision, If-Match and If-None-Match is given")
	}
	return given, nil
}
