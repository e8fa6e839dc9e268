package kafkasettings

import "strings"

// A new log gets a copy of the cluster's default retention. Kafka's clients must see that copy as the broker's setting, and
// a topic must return to it when a client deletes a value of its own. With a default of 7d, a purge goes like this:
//
//	                        log.max_age   log.max_age.inherited   clients see retention.ms as
//	after the creation      7d                                    604800000, the broker's
//	set retention.ms=1000   1s            7d                      1000, the topic's
//	delete retention.ms     7d            7d                      604800000, the broker's
//
// A reset never tightens a limit, because that would delete records. The topic then has no limit, like one that never had a copy.

// inheritedSuffix follows the key of a limit in the key that remembers its copy. It is stored in the metadata, so it never changes.
const inheritedSuffix = ".inherited"

// Limits has the settings that a topic can inherit from the cluster's defaults.
var Limits = []*Setting{retentionMs, retentionBytes}

// IsInheritedKey reports whether a key remembers the default that a topic has inherited.
func IsInheritedKey(key string) bool {
	limit, ok := strings.CutSuffix(key, inheritedSuffix)
	return ok && (limit == maxAgeKey || limit == maxBytesKey)
}

// Inherits reports whether a topic has a setting from the cluster's defaults, and not from a client or an operator.
func (t Topic) Inherits(s *Setting, defaults map[string]string) bool {
	key := s.Ours()
	text := t.Settings[key]
	if text == "" || !IsInheritedKey(key+inheritedSuffix) {
		return false
	}
	if given, isGiven := t.Settings[s.key()]; isGiven && t.twinAgrees(s, given) {
		return false
	}
	return text == t.Settings[key+inheritedSuffix] || text == defaults[key]
}

// limitIn returns what a value of a limit's own key means in Kafka's unit, or -1 if it sets no limit.
func limitIn(s *Setting, text string) int64 {
	value, _ := Topic{Settings: map[string]string{s.Ours(): text}}.getTwin(s)
	return number(value)
}

// MarkAsOwn follows [Change.Set] for one of [Limits]. It keeps a client's value from being taken for a default with the same spelling.
func (c *Change) MarkAsOwn(s *Setting, defaults map[string]string) {
	if c.Inherits(s, defaults) {
		value, _ := c.Get(s)
		c.Put(s.key(), value)
	}
}

// RememberInherited notes which default the topic had before this change, if the change replaces it.
func (c *Change) RememberInherited(s *Setting, defaults map[string]string) {
	before := Topic{Settings: c.before}
	if before.Inherits(s, defaults) && !c.Inherits(s, defaults) {
		c.Put(s.Ours()+inheritedSuffix, c.before[s.Ours()])
	}
}

// DropInherited follows a switch to the policy compact. An inherited limit would otherwise stay behind as the topic's own.
func (c *Change) DropInherited(s *Setting, defaults map[string]string) {
	if (Topic{Settings: c.before}).Inherits(s, defaults) {
		c.Reset(s)
	}
}

// ReturnToInherited follows [Change.Reset] for one of [Limits]. It gives the topic the default that it once had, unless that is
// tighter than its limit before this change. A limit that equals the cluster's default stays in any case.
func (c *Change) ReturnToInherited(s *Setting, defaults map[string]string) {
	key := s.Ours()
	present, inherited := limitIn(s, c.before[key]), c.before[key+inheritedSuffix]
	if present == limitIn(s, defaults[key]) {
		inherited = defaults[key]
	}
	if present < 0 || present > limitIn(s, inherited) {
		return
	}
	c.Put(key, inherited)
	if inherited == c.before[key] { // MirrorMaker resets every topic every ten minutes
		delete(c.Written, key)
	}
}
