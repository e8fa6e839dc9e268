// The addresses of the pages. They follow the "#", so that the node serves one document, and a page opens even if the node is gone.
// An address only says what to show: none starts an action.

import { withQuery } from "./api.js";
import { state } from "./state.js";

const url = (segments, query) => withQuery(`#/${segments.map(encodeURIComponent).join("/")}`, query);

export const appUrl = (query) => url([], query);
export const clusterUrl = (query) => url(["cluster"], query);
export const coordinationUrl = (query) => url(["coordination"], query);
export const logsUrl = (query) => url(["logs"], query);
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
  if (["cluster", "logs", "coordination"].includes(first) && !kind) return { page: first };
  if (first !== "kinds" || !kind || rest.length) return { page: "unknown" };
  if (!sort) return { page: "kind", kind };
  return key && (sort === "keys" || sort === "runs") ? { page: sort.slice(0, -1), kind, key } : { page: "unknown" };
}

// routeOf returns the page, the kind, the key and the parameters in the fragment of an address.
export function routeOf(hash) {
  const address = hash.slice(1).replace(/^(kind|topic)\//, "/cluster?$1="); // as the previous release wrote it
  const [, path, search] = /^([^?]*)\??(.*)$/s.exec(address);
  const route = { path: path || "/", query: new URLSearchParams(search) };
  try {
    return { ...route, ...pageOf(path.replace(/^\//, "").split("/").map(decodeURIComponent)) };
  } catch {
    return { ...route, page: "unknown" };
  }
}
