// What every page needs and keeps up to date: the status of the cluster, its events, and what the token allows.

import { attempt, follow, get, token } from "./api.js";
import { addEvent, assignColors } from "./model.js";
import { renew } from "./reads.js";
import { isTeam, render, state } from "./state.js";

const refreshInterval = 5_000; // without events
const minRefreshInterval = 500;
const retryInterval = 2_000;
const firstEvents = 200;

const ask = (path) => attempt(() => get(`v1/${path}`));

// askAll first finds out whose the token is, because the node would refuse and audit a team's requests for the rest.
async function askAll() {
  const sender = ask("whoami");
  const { answer, error } = state.sender ? { answer: state.sender } : await sender;
  if (error || answer.role.startsWith("kafka:")) return [{}, await sender, {}];
  return Promise.all([ask("status?summary"), sender, ask("members")]);
}

function accept(status, sender, members) {
  Object.assign(state, { sender: sender.answer ?? state.sender, members: members.answer ?? state.members });
  const error = isTeam() ? sender.error : (status.error ?? sender.error);
  if (error?.status === 401) onUnauthorized(error);
  else if (error) Object.assign(state, { error, needsToken: false });
  else if (isTeam()) {
    if (state.error) renew();
    stopFollowing(); // an operator may have changed the token's role
    Object.assign(state, { status: null, at: new Date(), error: null, needsToken: false, refused: false, connected: true });
  } else if (!status.answer) outdated = true; // the token was a team's until now
  else {
    assignColors(state.colors, status.answer.nodes);
    if (state.error || state.route.page === "cluster") renew(); // the ring shows an election as soon as the list of events does
    Object.assign(state, { status: status.answer, at: new Date(), error: null, needsToken: false, refused: false });
    startFollowing();
  }
}

let timer;
let reading = false;
let outdated = false; // something happened while the state was read

// refresh reads the state of the cluster, and again after a while. It never does so twice at the same time.
export async function refresh() {
  clearTimeout(timer);
  if (reading) {
    outdated = true;
    return;
  }
  reading = true;
  outdated = false;
  const usedToken = token.get();
  const answers = await askAll();
  reading = false;
  if (token.get() !== usedToken) return refresh(); // the answers say nothing about the new one
  accept(...answers);
  render();
  if (!state.needsToken && !document.hidden) timer = setTimeout(refresh, outdated ? minRefreshInterval : state.error ? retryInterval : refreshInterval);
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

export function onUnauthorized(error) {
  state.refused = token.get() !== "" && `The node does not accept this token: ${error.message}.`;
  token.clear();
  Object.assign(state, { needsToken: true, error: null, status: null, members: null, sender: null, dialog: null, notice: null });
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
      state.connected = true;
      render();
    },
    onLost() {
      state.connected = false;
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
  Object.assign(state, { connected: false, events: [] });
}
