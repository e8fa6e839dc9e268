// Package sse writes server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html),
// for the admin API and for the events that kinds expose.
package sse
