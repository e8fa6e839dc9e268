// The addresses of the pages. They follow the "#", so that the node serves one document, and a page opens even if the node is gone.
// An address only says what to show: none starts an action.

import { withQuery } from "./api.js";
import { state } from "./state.js";

const url = (segments, query) => withQuery(`#/${segments.map(encodeURIComponent).join("/")}`, query);

export const appUrl = (query) => url([], query);
export const clusterUrl = (query) => url(["cluster"], query);
export const coordinationUrl = (query) => url(["coordination"], query);
export const topicsUrl = (query) => url(["topics"], query);
export const topicUrl = (name, query) => url(["topics", name], query);
export const groupsUrl = (query) => url(["groups"], query);
export const groupUrl = (name) => url(["groups", name]);
export const consumerUrl = (name) => url(["consumers", name]);
export const transactionsUrl = () => url(["transactions"]);
export const kindUrl = (kind, query) => url(["kinds", kind], query);
export const keyUrl = (kind, key, query) => url(["kinds", kind, "keys", key], query);
export const runUrl = (kind, id, query) => url(["kinds", kind, "runs", id], query);

// here returns the present address with some parameters changed.
export function here(changes) {
  const { path, query } = state.route;
  return withQuery(`#${path}`, { ...Object.fromEntries([...query.keys()].map((name) => [name, query.getAll(name)])), ...changes });
}

// parameter returns one of the present address, or "".
export const parameter = (name) => state.route.query.get(name) ?? "";

export function go(address) {
  location.hash = address;
}

function pageOf([first, kind, sort, key, ...rest]) {
  if (!first) return { page: "app" };
  if (["cluster", "topics", "groups", "transactions", "coordination"].includes(first) && !kind) return { page: first };
  if (["topics", "groups", "consumers"].includes(first) && kind && !sort) return { page: first.slice(0, -1), name: kind };
  if (first !== "kinds" || !kind || rest.length) return { page: "unknown" };
  if (!sort) return { page: "kind", kind };
  return key && (sort === "keys" || sort === "runs") ? { page: sort.slice(0, -1), kind, key } : { page: "unknown" };
}

// routeOf returns the page, the kind, the key or the name, and the parameters in the fragment of an address.
function routeOf(hash) {
  const address = hash.slice(1).replace(/^(kind|topic)\//, "/cluster?$1="); // as the previous release wrote it
  const [, path, search] = /^([^?]*)\??(.*)$/s.exec(address);
  const route = { path: path || "/", query: new URLSearchParams(search) };
  try {
    return { ...route, ...pageOf(path.replace(/^\//, "").split("/").map(decodeURIComponent)) };
  } catch {
    return { ...route, page: "unknown" };
  }
}

// successorOf returns the address that has replaced one of the page of logs, which people have in their bookmarks.
function successorOf(query) {
  if (query.get("topic")) return topicUrl(query.get("topic"));
  if (query.get("group")) return groupUrl(query.get("group"));
  if (query.get("consumer")) return consumerUrl(query.get("consumer"));
  return topicsUrl({ find: query.get("prefix") });
}

// presentRoute returns the route of the window's address.
export function presentRoute() {
  const { path, query } = routeOf(location.hash);
  if (path === "/logs") history.replaceState(null, "", successorOf(query));
  return routeOf(location.hash);
}
