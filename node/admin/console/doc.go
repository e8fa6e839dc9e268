// Package console serves a page that shows the state of a cluster in a browser: the verdict, the nodes, the partitions with their leaders, and
// what happens.
//
// Apps don't need this package: it is part of the implementation of node.
//
//	handler = console.Handler(handler) // the page is at /, its files are below /console/
//
// The page is static and contains no data, so it needs no token. Its script reads the admin API like any other client: /v1/status,
// /v1/members, /v1/kinds/{name}, what is below that, and /v1/events. If the API requires a token, the page asks for it and keeps it in the browser's tab.
//
// The files in page are served as they are, without a build step:
//
//   - api.js requests JSON and follows the events.
//   - dom.js creates elements, and changes the document to match them.
//   - model.js derives what is shown from the answers of the API.
//   - views.js and ring.js turn that into elements.
//   - inside.js reads and shows the figures, keys, items and pending work of a durable kind.
//   - console.js has the state of the page and reacts to the user.
//
// The browser executes only these files, because the Content-Security-Policy forbids inline scripts and styles.
package console
