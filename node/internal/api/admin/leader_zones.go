package admin

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// maxZone is the longest value of the setting zone, in bytes.
const maxZone = 128

// isLeaderZoneKey reports whether a key holds a preferred zone. These are the only reserved keys that operators write.
func isLeaderZoneKey(key string) bool {
	_, ok := leaderrank.TargetOf(key)
	return ok
}

// checkLeaderZone refuses a preference that could never apply. It accepts any value for other keys.
func checkLeaderZone(key string, value []byte) error {
	target, ok := leaderrank.TargetOf(key)
	if !ok {
		return nil
	}
	zone := string(value)
	switch {
	case zone == "" || len(zone) > maxZone || !utf8.ValidString(zone) || strings.ContainsFunc(zone, func(r rune) bool { return !unicode.IsPrint(r) }):
		return invalid("zone %.50q is invalid: want 1 to %d bytes of printable text", zone, maxZone)
	case target.Scope == leaderrank.ScopeKind:
		return metadata.ValidKindName(target.Name)
	case target.Scope == leaderrank.ScopeTopic:
		return metadata.ValidTopicName(target.Name)
	}
	return nil
}
