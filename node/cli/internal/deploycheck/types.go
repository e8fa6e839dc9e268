package deploycheck

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

func (k *kindCheck) checkTypes() {
	if len(k.old) == 0 && len(k.running.Programs) > 0 {
		k.say(Unchecked, "its types were not compared, because no node describes the kind.")
	}
	for _, old := range k.old {
		switch {
		case old.TooLarge:
			k.say(Unchecked, "its types were not compared, because the description of the running program is larger than %d MiB.", schema.MaxBytes>>20)
		case old.Format() != k.next.Format():
			k.say(Error, "%v", schema.Conflicts(old, k.next)[0])
		default:
			k.checkRetention(old.Keeps)
			changes := schema.Compare(old, k.next)
			for i := range changes {
				k.judge(&changes[i])
			}
			if k.lacksStatesOf(old) {
				k.say(Error, "the cluster stores states in version %d, which this program can't read. It needs that version, or a Migrate from it.", old.Version)
			}
		}
	}
	if k.migrates() {
		k.say(Warning, "states will be stored in version %d. After that you can't roll back.", k.next.Version)
	}
}

// checkAccepted reports why the nodes would refuse to serve the kind with this program.
func (k *kindCheck) checkAccepted() {
	for _, conflict := range k.accepted.Conflicts(k.next) {
		k.say(Error, "%v", conflict)
	}
}

func (k *kindCheck) judge(c *schema.Change) {
	severity := Warning
	switch {
	case c.Sort == schema.TypeGone && (strings.Contains(c.Type.Name, "@") || strings.HasSuffix(c.Type.Name, ".Result")):
		return // versions are checked against the data, and a result goes with its method
	case c.Breaks():
		severity = Error
	case c.Sort == schema.Opaque, c.Sort == schema.CutOff:
		severity = Unchecked
	}
	k.say(severity, "%v. %s", c, c.Advice())
}

func (k *kindCheck) migrates() bool {
	return slices.ContainsFunc(k.old, func(old *schema.Kind) bool { return !old.Workflow && old.Version > 0 && old.Version < k.next.Version })
}

// lacksStatesOf reports whether the program can't read the version in which another program stores states.
func (k *kindCheck) lacksStatesOf(old *schema.Kind) bool {
	return !old.Workflow && old.Version > 0 && k.next.Type(schema.StateName(old.Version)) == nil
}

// checkVersions reads the states if the running programs can read a version that this one can't.
func (k *kindCheck) checkVersions(ctx context.Context) error {
	lacks := func(version int) bool { return version > 0 && k.next.Type(schema.StateName(version)) == nil }
	if k.next.Workflow || k.next.Version == 0 {
		return nil
	}
	mayRemain := false
	for _, old := range k.old {
		if k.lacksStatesOf(old) {
			return nil // checkTypes has reported it
		}
		mayRemain = mayRemain || slices.ContainsFunc(old.Types, func(t schema.Type) bool { return lacks(t.StateVersion()) })
	}
	if !mayRemain {
		return nil
	}
	var unreadable tallies[int]
	err := k.readExport(ctx, func(export io.Reader) error {
		return eachVersion(export, func(key string, version int) {
			if lacks(version) {
				unreadable.add(version, key, "")
			}
		})
	})
	for _, t := range unreadable.all {
		k.say(Error, "this program can't read version %d, which is stored for %s, for example %.100q. Keep its Migrate.", t.group, plural.Of(t.count, "key"), t.key)
	}
	return err
}

func eachVersion(export io.Reader, found func(key string, version int)) error {
	for lines := json.NewDecoder(export); ; {
		var line struct {
			Key   string
			State struct{ Value json.RawMessage }
		}
		if err := lines.Decode(&line); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		var envelope struct {
			Version int `json:"$version"`
		}
		if line.State.Value != nil {
			_ = json.Unmarshal(line.State.Value, &envelope) // version 1 has no envelope, and needn't be an object
			found(line.Key, max(envelope.Version, 1))
		}
	}
}

func (k *kindCheck) checkIndexes(ctx context.Context) error {
	stored, err := k.data.Indexes(ctx)
	if err != nil {
		return err
	}
	k.checkExpiry(stored.ExpireAfterMs)
	indexes := slices.DeleteFunc(stored.Indexes, func(x client.Index) bool { return x.State == client.IndexRemoving })
	for _, name := range slices.Sorted(maps.Keys(k.next.Indexes)) {
		switch version := k.next.Indexes[name]; {
		case !slices.ContainsFunc(indexes, func(x client.Index) bool { return x.Name == name && x.Version == version }):
			k.say(Warning, "version %d of the index %s will be filled. Its queries fail until then.", version, name)
		case k.migrates():
			k.say(Warning, "the index %s will be filled again, because the state has a new version. Its queries fail until then.", name)
		}
	}
	for _, x := range indexes {
		if _, stays := k.next.Indexes[x.Name]; !stays && x.State != client.IndexUnused {
			k.say(Warning, "the index %s is gone, so its entries will be deleted after an hour.", x.Name)
		}
	}
	k.checkUniques(slices.DeleteFunc(stored.Uniques, func(u client.UniqueIndex) bool { return u.State == client.IndexRemoving }))
	return nil
}

func (k *kindCheck) checkUniques(stored []client.UniqueIndex) {
	added := maps.Clone(k.next.Uniques)
	for _, u := range stored {
		delete(added, u.Name)
		switch version, isDeclared := k.next.Uniques[u.Name]; {
		case !isDeclared:
			k.say(Error, "the unique index %s is gone, so the keys would refuse changes. Declare it with RemovedUnique.", u.Name)
		case version == 0:
			k.say(Warning, "the unique index %s will be removed, and its values released.", u.Name)
		case version != u.Version || k.migrates():
			k.say(Warning, "the unique index %s will be filled again. Changes of its values are refused until then.", u.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(added)) {
		if added[name] != 0 {
			k.say(Warning, "the unique index %s will be filled, which fails if keys share a value. A rollback then has to remove it.", name)
		}
	}
}
