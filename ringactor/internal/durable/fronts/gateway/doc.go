// Package gateway serves the exposed messages and events of kinds over HTTP, as protobuf JSON. It implements
// ringactor.Handler; docs/actors/http.md describes the routes. It also implements both ends of ringactor.Via, whose requests
// package relay describes.
//
// It reaches a kind only through the functions in [Kind], and runs on the goroutines of an HTTP server. It splits paths
// itself, because http.ServeMux can't match the key "/".
package gateway
