package kindadmin

import "github.com/hupe1980/rivven-cluster/internal/web/adminwire"

// These result types are declared in package adminwire, so that the client of the admin API can import them.
type (
	Published      = adminwire.Published
	Event          = adminwire.Event
	Purged         = adminwire.Purged
	Erasing        = adminwire.Erasing
	Resolved       = adminwire.Resolved
	IndexCount     = adminwire.IndexCount
	Owner          = adminwire.Owner
	Exported       = adminwire.Exported
	Line           = adminwire.Line
	Reminder       = adminwire.Reminder
	LineCollection = adminwire.LineCollection
	Imported       = adminwire.Imported
	UnknownField   = adminwire.UnknownField
)
