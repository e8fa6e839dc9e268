package membership

import (
	"slices"
	"strings"
)

// Tags with a meaning of their own. An application may add others.
const (
	// TagZone is the member's failure domain, such as an availability zone. Replicas are spread over zones.
	TagZone = "zone"
	// TagRack is a smaller failure domain within the zone.
	TagRack = "rack"
	// TagRoles is a list of roles that the application assigns to the member, separated by commas. See [View.WithRole].
	TagRoles = "roles"
	// TagVersion is the software version of the member.
	TagVersion = "version"
	// TagNodeRole has the member's setting node_role, unless that is the default. Only the node itself sets it.
	TagNodeRole = "cluster$role"
)

// IsClient reports whether the member has the setting node_role: client. It then never votes, and stores no replica.
func (m *Member) IsClient() bool { return m.GetTags()[TagNodeRole] == "client" }

// Zone returns the member's failure domain, which may be empty.
func (m *Member) Zone() string { return m.GetTags()[TagZone] }

// Roles returns the member's roles without duplicates, in the order of its tag.
func (m *Member) Roles() []string {
	var roles []string
	for role := range strings.SplitSeq(m.GetTags()[TagRoles], ",") {
		if role = strings.TrimSpace(role); role != "" && !slices.Contains(roles, role) {
			roles = append(roles, role)
		}
	}
	return roles
}

// HasRole reports whether the member has a role.
func (m *Member) HasRole(role string) bool { return slices.Contains(m.Roles(), role) }

// WithRole returns the members that are up and have a role, in the order of their node ids. Where zone is not empty, it returns only those in the zone.
func (v View) WithRole(role, zone string) []*Member {
	return slices.DeleteFunc(v.Sorted(), func(m *Member) bool {
		return !m.Up() || !m.HasRole(role) || zone != "" && m.Zone() != zone
	})
}
