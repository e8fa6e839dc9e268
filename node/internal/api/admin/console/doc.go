// Package console serves the pages on which a browser shows an app's topics, groups, kinds, keys and runs,
// and the cluster that they run on.
//
//	handler = console.Handler(handler) // the page is at /, its files are below /console/
//
// The page is static and contains no data, so it needs no token. Its script uses the admin API like any other client, so the node checks
// and audits each of its requests. If the API requires a token, the page asks for it and keeps it in the browser's tab.
//
// The files in page are served as they are, without a build step. A page is a function of the state (state.js) and the address
// (routes.js). It asks for the answers that it needs while it is drawn, and is drawn again when they come:
//
//   - console.js draws, and frame.js chooses the page. dom.js creates elements, and changes the document to match them.
//   - api.js sends requests. live.js follows the status and the events, and reads.js has the answers for the present page.
//   - overview.js, kind.js, key.js, run.js, cluster.js and coordination.js are pages. parts.js and format.js have what they share.
//   - topics.js, topic.js, groups.js, group.js, consumer.js and transactions.js are the pages about logs, and share lists.js.
//     A topic's page shows partitions.js and records.js. The latter draws itself, in a place that mount.js keeps for it.
//   - keys.js, indexes.js, runs.js and pending.js are the lists of a kind. figures.js collects its figures for chart.js.
//   - journal.js derives the steps of a run from its state, for timeline.js. model.js does the like for the cluster and ring.js.
//   - actions.js, signals.js, transactions.js and dev.js have all that changes something, and dialog.js asks before it.
//
// The browser executes only these files, because the Content-Security-Policy forbids inline scripts and styles, and any HTML made of text.
package console
