package inspect

import "github.com/hupe1980/rivven-cluster/internal/web/adminwire"

// These answers are declared where the client of the admin API can import them.
type (
	Published      = adminwire.Published
	Event          = adminwire.Event
	Purged         = adminwire.Purged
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
