// Package incoming has what our HTTP servers must do alike with a request: check its origin, split its
// path, and tell its handler that the server stops.
package incoming
