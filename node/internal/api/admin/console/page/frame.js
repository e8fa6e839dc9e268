// What surrounds every page, and what stands in for one: the header, the lost connection, and the form for the token.

import { token } from "./api.js";
import { clusterPage } from "./cluster.js";
import { consumerPage } from "./consumer.js";
import { coordinationPage } from "./coordination.js";
import { devSection } from "./dev.js";
import { dialog, notice } from "./dialog.js";
import { h } from "./dom.js";
import { clock, sentence } from "./format.js";
import { groupPage } from "./group.js";
import { groupsPage } from "./groups.js";
import { keyPage } from "./key.js";
import { kindPage } from "./kind.js";
import { onUnauthorized, refresh } from "./live.js";
import { verdictOf } from "./model.js";
import { overviewPage } from "./overview.js";
import { button, command, empty, symbol, title, withCommands } from "./parts.js";
import { appUrl, clusterUrl, coordinationUrl, groupsUrl, topicsUrl, transactionsUrl } from "./routes.js";
import { runPage } from "./run.js";
import { isCutOff, isReady, isTeam, kindNamed, state } from "./state.js";
import { topicPage } from "./topic.js";
import { topicsPage } from "./topics.js";
import { transactionsPage } from "./transactions.js";

// areas are the entries of the navigation, each with the pages that belong to it.
const areas = [
  { name: "App", href: appUrl(), pages: ["app", "kind", "key", "run"] },
  { name: "Cluster", href: clusterUrl(), pages: ["cluster"] },
  { name: "Topics", href: topicsUrl(), pages: ["topics", "topic"], isForTeams: true },
  { name: "Groups", href: groupsUrl(), pages: ["groups", "group", "consumer"], isForTeams: true },
  { name: "Transactions", href: transactionsUrl(), pages: ["transactions"], isForTeams: true },
  { name: "Coordination", href: coordinationUrl(), pages: ["coordination"] },
];

// A team's first page is its list of topics.
const pageName = () => (isTeam() && state.route.page === "app" ? "topics" : state.route.page);
const presentArea = () => areas.find(({ pages }) => pages.includes(pageName()));

function navigation() {
  const item = (area) => h("a", { href: area.href, "aria-current": area === presentArea() ? "page" : null }, area.name);
  return h("nav", { "aria-label": "Pages" }, areas.filter((area) => area.isForTeams || !isTeam()).map(item));
}

function forgetToken() {
  token.clear();
  onUnauthorized();
}

function header() {
  const { status, members, sender, route } = state;
  const [dot, connection] = state.error ? ["lost", "Reconnecting"] : state.connected ? ["live", "Live"] : ["waiting", "Connecting"];
  const self = status?.nodes.find((node) => node.id === members?.self);
  const verdict = status && !state.error && route.page !== "app" && route.page !== "cluster" && verdictOf(status);
  return h(
    "header",
    {},
    h("span", { class: "brand" }, h("img", { src: "console/icon.svg", alt: "", width: 22, height: 22 }), "rivven"),
    isReady() && navigation(),
    h(
      "div",
      { class: "session", "data-key": "session" },
      verdict && verdict.level !== "healthy" && h("a", { href: appUrl(), class: "alarm", "data-key": "alarm", "aria-label": verdict.headline }, symbol(verdict.level), h("span", {}, verdict.headline)),
      status?.cluster_id && h("span", { class: "quiet optional", "data-key": "id", title: `Cluster ${status.cluster_id}` }, "cluster ", h("code", {}, status.cluster_id.slice(0, 8))),
      !state.needsToken && h("span", { class: "connection" }, h("span", { class: `dot ${dot}`, "aria-hidden": "true" }), connection, self && h("span", { class: "quiet optional" }, ` ${state.error ? "to" : "from"} ${self.name || `node ${self.id}`}`)),
      token.get() !== "" && button("Forget token", forgetToken, { title: sender?.name && `${sender.name} has the role ${sender.role}` }),
    ),
  );
}

function banner() {
  return h(
    "div",
    { class: "banner", role: "alert", "data-key": "banner" },
    h("strong", {}, withCommands(sentence(state.error.message))),
    ` This is the state of ${clock(state.at)}. The page reconnects by itself.`,
  );
}

function useToken({ target }) {
  const text = new FormData(target).get("token").trim();
  const foreign = /[^\x20-\x7e]/u.exec(text); // a browser sends no request with it
  if (foreign) {
    const code = foreign[0].codePointAt(0).toString(16).toUpperCase().padStart(4, "0");
    state.refused = `This is no token: its character ${foreign.index + 1} is U+${code}. Copy it again, whole and as plain text.`;
    return;
  }
  token.set(text);
  refresh();
}

function tokenForm() {
  return h(
    "section",
    { class: "gate" },
    h("h1", {}, "This node asks for a token"),
    h("p", {}, "A team's token for Kafka's clients shows its own topics and groups, and a read-only token all of them. An administrator makes the latter with ", command("rivven-node access create NAME --read-only --read-states"), ". The page keeps it until you close this tab."),
    h(
      "form",
      { onsubmit: useToken },
      h("label", { for: "token" }, "Token"),
      h("input", { id: "token", name: "token", type: "password", autocomplete: "off", required: true, "aria-describedby": state.refused ? "refused" : null, "aria-invalid": state.refused ? "true" : null }),
      h("button", { type: "submit", class: "primary" }, "Continue"),
    ),
    state.refused && h("p", { id: "refused", class: "fault", role: "alert" }, state.refused),
  );
}

function failure() {
  return h(
    "section",
    { class: "gate" },
    h("h1", { role: "status" }, symbol("unavailable"), "No answer yet"),
    h("p", {}, withCommands(sentence(state.error.message))),
    h("p", { class: "quiet" }, "The page tries again by itself."),
    devSection(), // its buttons may be the remedy
  );
}

const pages = {
  app: overviewPage,
  kind: kindPage,
  key: keyPage,
  run: runPage,
  cluster: clusterPage,
  topics: topicsPage,
  topic: topicPage,
  groups: groupsPage,
  group: groupPage,
  consumer: consumerPage,
  transactions: transactionsPage,
  coordination: coordinationPage,
};
const missing = (why) => h("div", {}, title({ root: null, name: "Not found" }), empty(why));

function page() {
  if (state.needsToken) return tokenForm();
  if (!isReady()) return state.error ? failure() : h("p", { class: "gate quiet" }, "Asking the node.");
  const { kind, key, name } = state.route;
  if (isTeam() && !presentArea()?.isForTeams) return missing("Your token has only the pages of its topics, groups and transactions.");
  if (kind && !kindNamed(kind)) return missing(`${isCutOff() ? "This node knows of" : "The cluster has"} no kind ${JSON.stringify(kind)}.`);
  return pages[pageName()]?.(kind ?? name, key) ?? missing("The console has no page with this address.");
}

export function frame() {
  const main = h("main", { "data-key": isReady() ? state.route.path : "gate" }, page());
  return h("div", { id: "app", class: state.error ? "outdated" : "" }, header(), state.error && isReady() && banner(), main, notice(), dialog());
}

// titleOf returns the title of the browser's tab.
export function titleOf() {
  const { status, error, route } = state;
  const area = presentArea() !== areas[0] && presentArea()?.name;
  return [route.key, route.kind, route.name, area, status && !error && !route.kind && verdictOf(status).headline, "rivven"].filter(Boolean).join(" – ");
}
