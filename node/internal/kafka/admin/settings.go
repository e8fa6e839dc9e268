package admin

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/kafkasettings"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/records"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// ourPrefix begins the keys of our own settings, which clients may give beside Kafka's.
	ourPrefix = "log."
)

// An edit is what any request does to one setting. Only a deletion has no value.
type edit = kmsg.IncrementalAlterConfigsRequestResourceConfig

// newSettings returns the settings of a new topic in a cluster with defaults.
func newSettings(configs []kmsg.CreateTopicsRequestTopicConfig, factor int, in inheritance) (*kafkasettings.Change, error) {
	change := kafkasettings.New(factor).Change()
	var edits []edit
	given := map[string]string{}
	for _, c := range configs {
		switch {
		case c.Value == nil: // the default
		case c.Name == records.RecordsSetting: // it decides which timestamps the topic can have
			change.Put(c.Name, *c.Value)
		case c.Name == kafkasettings.CompactKey, c.Name == kafkasettings.DeleteKey: // they decide whether a retention takes effect
			change.Put(c.Name, *c.Value)
		default:
			given[c.Name] = *c.Value
			edits = append(edits, edit{Name: c.Name, Value: c.Value})
		}
	}
	if kafkasettings.NeedsCleaner(given, in.cleansAll) {
		change.Put(kafkasettings.CompactKey, "true")
	}
	err := applyEdits(change, edits)
	in.complete(change, edits)
	return change, err
}

// applyEdits lets our own keys win over their twins in Kafka.
func applyEdits(change *kafkasettings.Change, edits []edit) error {
	if len(edits) > len(kafkasettings.All)+metadata.MaxTopicSettings {
		return errcode.Refuse(kerr.InvalidConfig, "the request has %d settings for one topic, which is more than there are", len(edits))
	}
	for _, wantsOurs := range []bool{false, true} {
		for _, e := range edits {
			if strings.HasPrefix(e.Name, ourPrefix) != wantsOurs {
				continue
			}
			value := *cmp.Or(e.Value, new(""))
			if err := applyEdit(change, e.Op, e.Name, value); err != nil {
				return errcode.Refuse(kerr.InvalidConfig, "%.60s=%.60s: %v", e.Name, value, err)
			}
		}
	}
	if err := change.CheckCompaction(); err != nil {
		return errcode.Refuse(kerr.InvalidConfig, "%v", err)
	}
	if len(change.Settings) > metadata.MaxTopicSettings { // some tools send back all that they were shown
		change.DropDefaults()
	}
	if len(change.Settings) > metadata.MaxTopicSettings {
		return errcode.Refuse(kerr.InvalidConfig, "the topic would store %d settings, want at most %d", len(change.Settings), metadata.MaxTopicSettings)
	}
	return nil
}

func applyEdit(change *kafkasettings.Change, op kmsg.IncrementalAlterConfigOp, name, value string) error {
	s, isOurs := kafkasettings.Named(name), strings.HasPrefix(name, ourPrefix)
	switch {
	case len(value) > metadata.MaxTopicSettingValue:
		return errors.New("the value has more than 1 KiB")
	case op == kmsg.IncrementalAlterConfigOpDelete && name == kafkasettings.CleanupPolicy && change.IsCompacted():
		return kafkasettings.ErrCompactionIsFixed
	case op == kmsg.IncrementalAlterConfigOpDelete: // as in Kafka, an unknown name is no error here
		if isOurs {
			change.Remove(name)
		} else if s != nil {
			change.Reset(s)
		}
		return nil
	case isOurs && op == kmsg.IncrementalAlterConfigOpSet:
		if name != records.RecordsSetting && name != kafkasettings.CompactKey || change.Settings[name] != value { // those can be repeated, but not written
			change.Put(name, value)
		}
		return nil
	case s == nil:
		return errors.New("a topic in Kafka has no such setting")
	case op == kmsg.IncrementalAlterConfigOpAppend:
		return change.EditList(s, value, "")
	case op == kmsg.IncrementalAlterConfigOpSubtract:
		return change.EditList(s, "", value)
	}
	return change.Set(s, value)
}

// checkEdits refuses what is wrong with a request to alter settings, whatever the topic is.
func checkEdits(edits []edit) error {
	distinct, _ := withoutRepeats(edits, func(e edit) string { return e.Name })
	switch {
	case len(distinct) < len(edits):
		return errcode.Refuse(kerr.InvalidRequest, "a setting is given twice")
	case slices.ContainsFunc(edits, func(e edit) bool { return e.Op < 0 || e.Op > kmsg.IncrementalAlterConfigOpSubtract }):
		return errcode.Refuse(kerr.InvalidRequest, "an operation is unknown")
	case slices.ContainsFunc(edits, func(e edit) bool { return e.Value == nil && e.Op != kmsg.IncrementalAlterConfigOpDelete }):
		return errcode.Refuse(kerr.InvalidRequest, "a setting has no value")
	}
	return nil
}

// updateOf returns the zero Update if there is nothing to do.
func updateOf(change *kafkasettings.Change) (u topic.Update) {
	if removed := change.Removed(); len(removed)+len(change.Written) > 0 {
		u.Settings = &topic.SettingsChange{Set: change.Written, Remove: removed}
	}
	switch {
	case !change.SetsMinInSync:
	case change.MinInSyncFollows:
		u.MinInSyncFollows = true
	default:
		u.MinInSync = change.MinInSync
	}
	if change.SetsUncleanElection {
		u.UncleanElection = &change.UncleanElection
	}
	return u
}

// asConfigError gives the cluster's refusal of a setting its code.
func asConfigError(err error) error {
	if errors.Is(err, partition.ErrInvalid) {
		return errcode.Refuse(kerr.InvalidConfig, "%v", err)
	}
	return err
}
