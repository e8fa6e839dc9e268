// Package incoming has what our HTTP servers must do alike: limit their connections, check a request's origin, split
// its path, stream server-sent events, and tell a handler that the server stops.
package incoming
