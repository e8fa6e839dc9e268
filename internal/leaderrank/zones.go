package leaderrank

import (
	"cmp"
	"strings"
)

// This file says where the cluster stores the zones that an operator prefers for leaders.
//
// Each preference is a key of the replicated configuration, whose value is the name of a zone. All nodes therefore
// agree on the preferences, and backups contain them. The preference of a kind or a topic overrides the cluster's.

// ZonePrefix begins the key of every preference. The keys are a stored format.
const ZonePrefix = "cluster$leader-zone/"

// PauseKey exists while an operator has paused the moves of replicas for balance. It is no preference, but shares
// their prefix, because the controller plans again whenever such a key changes.
const PauseKey = ZonePrefix + "balance-paused"

// The scopes of preferences, as they appear in keys.
const (
	ScopeCluster = "cluster"
	ScopeKind    = "kind"
	ScopeTopic   = "topic"
)

// Target names the leaders that a preference applies to. Name is empty for the cluster.
type Target struct{ Scope, Name string }

// Cluster returns the target that stands for all leaders, including the metadata's.
func Cluster() Target { return Target{Scope: ScopeCluster} }

// Kind returns the target for the partitions of a kind.
func Kind(name string) Target { return Target{ScopeKind, name} }

// Topic returns the target for the partitions of a topic.
func Topic(name string) Target { return Target{ScopeTopic, name} }

// Key returns the key of the target's own preference.
func (t Target) Key() string {
	if t == Cluster() {
		return ZonePrefix + t.Scope
	}
	return ZonePrefix + t.Scope + "/" + t.Name
}

// TargetOf is the inverse of [Target.Key]. It doesn't validate the name of a kind or a topic.
func TargetOf(key string) (Target, bool) {
	rest, ok := strings.CutPrefix(key, ZonePrefix)
	scope, name, named := strings.Cut(rest, "/")
	return Target{scope, name}, ok && (rest == ScopeCluster || named && (scope == ScopeKind || scope == ScopeTopic))
}

// Zone returns the zone that is preferred for the target, or "". valueOf returns "" for a key that doesn't exist.
func (t Target) Zone(valueOf func(key string) string) string {
	return cmp.Or(valueOf(t.Key()), valueOf(Cluster().Key()))
}

// String returns the target as a part of a sentence.
func (t Target) String() string {
	if t == Cluster() {
		return "the cluster"
	}
	return t.Scope + " " + t.Name
}
