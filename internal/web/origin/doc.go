// Package origin refuses what a browser sends for a page of another site, for the admin API and for
// the messages that kinds expose.
package origin
