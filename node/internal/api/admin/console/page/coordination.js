// The page with the cluster's locks, leases, configuration keys and limits.

import { withQuery } from "./api.js";
import { h } from "./dom.js";
import { count, duration } from "./format.js";
import { command, dotted, empty, field, finder, pager, pageSize, shown, table, tabs } from "./parts.js";
import { readPath } from "./reads.js";
import { coordinationUrl, go, here, parameter } from "./routes.js";

const interval = 5_000;
const maxValue = 80; // characters that are shown without a click

const seconds = (ms) => `${(ms / 1000).toLocaleString("en", { maximumFractionDigits: 1 })} s`;

function valueOf({ value, value_base64: base64 }) {
  if (base64 !== undefined) return h("span", { class: "quiet" }, `${count(atob(base64).length)} bytes that are no text`);
  if (!value) return null;
  if (value.length <= maxValue) return h("code", {}, value);
  return h("details", {}, h("summary", {}, `${count(value.length)} characters`), h("pre", { tabindex: 0 }, value));
}

const leaseLink = (id) => h("a", { href: here({ lease: id, lock: "" }), class: "id", "aria-label": `Lease ${id}` }, String(id));
const lockLink = (name) => h("a", { href: here({ lock: name, lease: "" }), "aria-label": `Lock ${name}` }, name);
const holdersOf = (lock) => Math.min(lock.claim_count, lock.limit);

const ruleOf = ({ running, per_tenant: perTenant, rate, per_ms: period }) => dotted([running && `${count(running)} at once`, perTenant && `${count(perTenant)} per tenant`, rate && `${count(rate)} in ${duration(period)}`]);

const views = {
  locks: {
    name: "Locks",
    path: "v1/locks",
    byPrefix: true,
    rows: (answer) => answer.locks,
    id: (lock) => lock.name,
    columns: ["Lock", "Holders", "Waiters"],
    cells: (lock) => [lockLink(lock.name), `${count(holdersOf(lock))} of ${count(lock.limit)}`, count(lock.claim_count - holdersOf(lock))],
    nothing: ["Nobody holds such a lock. To hold one, run ", "rivven-node lock NAME -- COMMAND"],
  },
  leases: {
    name: "Leases",
    path: "v1/leases",
    rows: (answer) => answer.leases,
    id: (lease) => lease.id,
    columns: ["Lease", "Name", "Time to live", "Keys"],
    cells: (lease) => [leaseLink(lease.id), lease.name, [seconds(lease.ttl_ms), lease.remaining_ms > 0 && h("span", { class: "fault" }, ", silent")], count(lease.key_count)],
    nothing: ["There are no leases. To grant one, run ", "rivven-node leases grant"],
  },
  keys: {
    name: "Configuration",
    path: "v1/config",
    byPrefix: true,
    rows: (answer) => answer.entries,
    id: (entry) => entry.key,
    columns: ["Key", "Value", "Revision", "Lease"],
    cells: (entry) => [entry.key, valueOf(entry), String(entry.revision), entry.lease && leaseLink(entry.lease)],
    nothing: ["There are no such keys. To set one, run ", "rivven-node kv put KEY VALUE"],
  },
  limits: {
    name: "Limits",
    path: "v1/limits",
    whole: true,
    rows: (answer) => answer.limits,
    id: (limit) => limit.name,
    columns: ["Limit", "In force", "Running", "Waiting"],
    cells: ({ name, in_force: rule, override, usage, problem }) => [
      name,
      [ruleOf(rule), Object.keys(override).length > 0 && h("span", { class: "quiet" }, " (set by an operator)"), problem && h("p", { class: "fault" }, problem)],
      usage ? count(usage.running) : "unknown",
      usage ? count(usage.waiting) : "unknown",
    ],
    nothing: ["There are no limits on activities. An app declares one with ", "ringactor.Limit"],
  },
};

const further = (n) => n > 0 && h("p", { class: "quiet" }, `And ${count(n)} more.`);

function lockDetail(lock) {
  if (!lock?.holders.length) return empty("Nobody holds it.");
  const row = (claim, place) => [`${claim.lease}/${claim.number}`, [place, leaseLink(claim.lease), claim.token && h("span", { class: "id" }, String(claim.token)), valueOf(claim)]];
  const rows = [...lock.holders.map((claim) => row(claim, "Holds")), ...lock.waiters.map((claim, i) => row(claim, `Waits, ${i + 1}.`))];
  return [table(["State", "Lease", "Token", "Value"], rows), further(lock.claim_count - rows.length)];
}

function leaseDetail({ name, owner, ttl_ms: ttl, remaining_ms: remaining, keys = [], claims = [], key_count: keyCount, claim_count: claimCount }) {
  const facts = [name, owner && `granted to ${owner}`, `${seconds(ttl)} to live`, remaining > 0 && `silent, with at most ${seconds(remaining)} left`];
  return [
    h("p", { class: "quiet" }, facts.filter(Boolean).join(" · ")),
    claims.length > 0 && table(["Lock", "Token"], claims.map((claim) => [`${claim.number}/${claim.lock}`, [lockLink(claim.lock), claim.token ? String(claim.token) : "waits"]])),
    keys.length > 0 && table(["Key"], keys.map((key) => [key, [key]])),
    further(keyCount + claimCount - keys.length - claims.length),
  ];
}

function detail(name, path, show) {
  const read = readPath(path, interval);
  return h("section", { class: "detail", "data-key": path, "data-target": true, tabindex: -1, "aria-label": name }, h("h2", {}, name), read.error?.code === "lease_ended" ? empty("It has ended.") : shown(read, show));
}

function detailPane() {
  const [lease, name] = [parameter("lease"), parameter("lock")];
  if (lease) return detail(`Lease ${lease}`, `v1/leases/${encodeURIComponent(lease)}`, leaseDetail);
  if (name === "." || name === "..") { // a browser removes them from a path
    return detail(`Lock ${name}`, `v1/locks?limit=1&prefix=${name}`, ({ locks }) => lockDetail(locks.find((lock) => lock.name === name)));
  }
  return name && detail(`Lock ${name}`, `v1/locks/${encodeURIComponent(name)}`, lockDetail);
}

function listPane(view) {
  const { name, path, whole, byPrefix, rows, id, columns, cells, nothing } = view;
  const prefix = byPrefix ? parameter("prefix") : "";
  const show = (answer) => [
    rows(answer).length ? table(columns, rows(answer).map((row) => [String(id(row)), cells(row)])) : empty(nothing[0], command(nothing[1])),
    pager(answer.more && id(rows(answer).at(-1))),
  ];
  return h(
    "section",
    { class: "list", "data-key": name, tabindex: -1, "aria-label": name },
    byPrefix && h("div", { class: "toolbar" }, finder((form) => go(here({ prefix: form.get("prefix"), after: "" })), field("Begins with", "prefix", prefix))),
    shown(readPath(whole ? path : withQuery(path, { prefix, after: parameter("after"), limit: pageSize }), interval), show),
  );
}

export function coordinationPage() {
  const current = Object.hasOwn(views, parameter("list")) ? parameter("list") : "locks";
  return h(
    "div",
    { class: "coordination" },
    h("div", { class: "title" }, h("h1", { tabindex: -1 }, "Coordination")),
    tabs("Lists", Object.entries(views).map(([list, { name }]) => [coordinationUrl({ list }), name, list === current])),
    h("div", { class: "panes" }, listPane(views[current]), detailPane()),
  );
}
