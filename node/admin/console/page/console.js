// The state of the page. Answers of the API and the user change it, and render shows it.

import { ApiError, follow, get, token } from "./api.js";
import { coordinationActions, coordinationSection, newCoordination, readCoordination } from "./coordination.js";
import { patch } from "./dom.js";
import { insideActions, insideSection, readStats } from "./inside.js";
import { addEvent, assignColors, collectionsOf, verdictOf } from "./model.js";
import { page } from "./views.js";

const refreshInterval = 5_000; // without events
const minRefreshInterval = 500;
const retryInterval = 2_000;
const firstEvents = 200;

const state = {
  status: null, // of the cluster
  members: null,
  kinds: new Map(), // descriptions by name
  at: null, // when the status was read
  error: null, // why the last request failed
  needsToken: false,
  refused: false, // the token
  hasToken: token.get() !== "",
  following: false, // the events
  events: [], // the newest first
  colors: new Map(), // by node id
  selected: decodeURIComponent(location.hash.slice(1)), // kind/NAME or topic/NAME
  partition: null, // that the user points to
  node: null, // that the user points to
  filter: "all",
  inside: null, // what was read of the selected durable kind
  coordination: newCoordination(),
};

let drawn = false;

// render shows the state before the browser draws the next frame.
function render() {
  if (drawn) return;
  drawn = true;
  queueMicrotask(() => {
    drawn = false;
    patch(document.getElementById("app"), page(state, [insideSection(state), coordinationSection(state)]));
    if (state.needsToken && document.activeElement === document.body) document.getElementById("token").focus();
    document.title = state.status && !state.error ? `${verdictOf(state.status).headline} – rivven` : "rivven";
  });
}

async function readState() {
  const [status, members] = await Promise.all([get("v1/status"), get("v1/members").catch(() => null)]);
  assignColors(state.colors, status.nodes);
  Object.assign(state, { status, members, at: new Date(), error: null, needsToken: false, refused: false });
  render(); // the leaders of a kind's partitions take longer if nodes don't answer
  const collections = collectionsOf(status);
  const selected = collections.find(({ id }) => id === state.selected) ?? collections[0];
  const durable = selected?.type === "kind" && status.kinds.some(({ name, type }) => name === selected.name && type === "durable");
  readStats(state, durable ? selected.name : undefined).then(render);
  readCoordination(state).then(render);
  if (selected?.type === "kind") {
    const kind = await get(`v1/kinds/${encodeURIComponent(selected.name)}?stale=true`).catch(() => null);
    if (kind) state.kinds.set(selected.name, kind);
  }
}

let timer;
let reading = false;
let outdated = false; // something happened while the state was read

// refresh reads the state of the cluster, and again after a while. It never does so twice at the same time.
async function refresh() {
  clearTimeout(timer);
  if (reading) {
    outdated = true;
    return;
  }
  reading = true;
  outdated = false;
  let next = refreshInterval;
  try {
    await readState();
    startFollowing();
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    next = retryInterval;
    if (error.status === 401) onUnauthorized();
    else state.error = error;
  } finally {
    reading = false;
  }
  render();
  if (!state.needsToken && !document.hidden) timer = setTimeout(refresh, outdated ? minRefreshInterval : next);
}

// refreshSoon waits for further events, because one failure causes many.
function refreshSoon() {
  if (document.hidden) return;
  if (reading) outdated = true;
  else {
    clearTimeout(timer);
    timer = setTimeout(refresh, minRefreshInterval);
  }
}

function onUnauthorized() {
  state.refused = token.get() !== "";
  token.clear();
  Object.assign(state, { needsToken: true, hasToken: false, error: null, status: null, inside: null, coordination: newCoordination() });
  stopFollowing();
}

let following = null;

function startFollowing() {
  if (following) return;
  following = new AbortController();
  follow(firstEvents, {
    signal: following.signal,
    onConnected(anew) {
      if (anew) state.events = [];
      state.following = true;
      render();
    },
    onLost() {
      state.following = false;
      refresh();
    },
    onEvent(event) {
      if (event.type !== "reset") addEvent(state.events, event);
      refreshSoon();
      render();
    },
  });
}

function stopFollowing() {
  following?.abort();
  following = null;
  Object.assign(state, { following: false, events: [] });
}

const actions = {
  ...insideActions(state),
  ...coordinationActions(state),
  select(element) {
    state.selected = element.value;
    state.partition = null;
    history.replaceState(null, "", `#${element.value}`);
    refresh();
  },
  filter(element) {
    state.filter = element.dataset.filter;
  },
  forget() {
    token.clear();
    onUnauthorized();
  },
  token(form) {
    token.set(new FormData(form).get("token").trim());
    state.hasToken = true;
    refresh();
  },
};

for (const [type, selector] of [["click", "button[data-action]"], ["change", "select[data-action]"], ["submit", "form[data-action]"]]) {
  document.addEventListener(type, (event) => {
    const element = event.target.closest(selector);
    if (!element) return;
    if (type === "submit") event.preventDefault();
    actions[element.dataset.action](element)?.then(render);
    render();
  });
}

function pointTo(partition, node) {
  if (partition === state.partition && node === state.node) return;
  Object.assign(state, { partition, node });
  render();
}

const numberOf = (element, name) => (element ? Number(element.dataset[name]) : null);

document.addEventListener("pointerover", (event) => {
  pointTo(numberOf(event.target.closest("[data-partition]"), "partition"), numberOf(event.target.closest("[data-node]"), "node"));
});

// The arrow keys go through the partitions while the ring has the focus.
document.addEventListener("keydown", (event) => {
  if (!event.target.matches(".ring")) return;
  const all = [...event.target.querySelectorAll("[data-partition]")].map((element) => numberOf(element, "partition"));
  const at = all.indexOf(state.partition);
  const steps = {
    ArrowRight: at + 1, ArrowDown: at + 1, ArrowLeft: at < 0 ? all.length - 1 : at - 1, ArrowUp: at < 0 ? all.length - 1 : at - 1, Home: 0, End: all.length - 1,
  };
  if (event.key === "Escape") pointTo(null, null);
  else if (event.key in steps) pointTo(all.at(steps[event.key] % all.length), null);
  else return;
  event.preventDefault();
});

document.addEventListener("focusout", (event) => {
  if (event.target.matches(".ring")) pointTo(null, null);
});

document.addEventListener("visibilitychange", () => {
  if (!document.hidden) refresh();
});

render();
refresh();
