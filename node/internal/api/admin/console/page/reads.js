// What the present page reads. A view asks for it while it is drawn, and is drawn again when the answer has come. What no view asks for
// any more is forgotten, so a late answer never appears on another page.

import { attempt, get } from "./api.js";
import { render, state } from "./state.js";

const atOnce = 3; // a browser opens six connections to a host, and the status and the events need theirs
const firstRetryDelay = 2_000;
const maxRetryDelay = 60_000;
const followInterval = 2_000;
const auditedFollowing = 5 * 60_000;

const reads = new Map();
let timer;

// read returns an object that gets the answer of load, or its error, and the time. load is called with a signal and the previous answer,
// and again every so many milliseconds. After an error that may pass, the previous answer stays.
export function read(name, load, every = Infinity) {
  if (!reads.has(name)) reads.set(name, { outdated: true });
  return Object.assign(reads.get(name), { load, every, used: true });
}

export const readPath = (path, every) => read(path, (signal) => get(path, signal), every);

// isFollowing says whether users' data is read again and again. Each such request is audited, so with an audit stream the user must ask for it.
export const isFollowing = () => (state.followUntil === null ? !state.sender.audited && Boolean(state.route.key) : Date.now() < state.followUntil);

export function setFollowing(on) {
  state.followUntil = on ? Date.now() + (state.sender?.audited === false ? Infinity : auditedFollowing) : 0;
}

// readData reads keys, states or messages. Without load, the name is a path.
export const readData = (name, load = (signal) => get(name, signal)) => read(name, load, isFollowing() ? followInterval : Infinity);

// renew reads everything again.
export function renew() {
  for (const r of reads.values()) r.outdated = true;
}

async function start(r) {
  Object.assign(r, { running: new AbortController(), outdated: false });
  const { answer, error } = await attempt(() => r.load(r.running.signal, r.answer));
  const retryDelay = !error?.passing ? 0 : r.retryDelay ? Math.min(2 * r.retryDelay, maxRetryDelay) : firstRetryDelay;
  Object.assign(r, { running: null, at: Date.now(), retryDelay, error, answer: error?.passing ? r.answer : answer });
  render();
}

const dueOf = (r) => (r.outdated ? 0 : r.at + Math.min(r.every, r.retryDelay || Infinity));

// startReads is called after the page has been drawn. Those that have waited longest go first.
export function startReads() {
  for (const [name, r] of reads) {
    if (!r.used) {
      r.running?.abort();
      reads.delete(name);
    }
    r.used = false;
  }
  clearTimeout(timer);
  if (document.hidden || state.error?.status === 0) return;
  const idle = [...reads.values()].filter((r) => !r.running && dueOf(r) < Infinity).sort((a, b) => dueOf(a) - dueOf(b) || (a.at ?? 0) - (b.at ?? 0));
  const free = atOnce - [...reads.values()].filter((r) => r.running).length;
  for (const r of idle.slice(0, free)) {
    if (dueOf(r) > Date.now()) {
      timer = setTimeout(render, dueOf(r) - Date.now());
      return;
    }
    start(r);
  }
}
