// Package bundlelog keeps the last lines of a node's log for debug bundles, without users' data.
//
// The log itself names keys, and has the errors and panics of the app's code. A bundle is made to be
// passed on, so it gets only what is known to be harmless: a new field or logger is left out until
// it is listed here.
package bundlelog
