// The page of a key: its state, its items, its pending work, its last turns and its events.

import { pauseButton } from "./actions.js";
import { kindPath } from "./api.js";
import { h } from "./dom.js";
import { count, duration, plural, shortType, size } from "./format.js";
import { isRun } from "./journal.js";
import { lockDetails } from "./keys.js";
import { callout, dotted, empty, freshness, link, notAllowed, pager, payload, section, shown, table, tabs, time, title } from "./parts.js";
import { workList, workOf } from "./pending.js";
import { readData } from "./reads.js";
import { here, kindUrl, parameter, runUrl } from "./routes.js";
import { scheduleSection } from "./schedule.js";
import { addressLink } from "./shapes.js";
import { mayReadStates } from "./state.js";

const shortPage = 10;
const backInTime = ["Newest", "Older"];

const typeName = (type) => h("code", { title: type }, shortType(type));

// restraints says what keeps a key from taking turns.
export function restraints(kind, { paused, lock }) {
  return [
    paused && callout("degraded", paused.key ? "This key" : "The whole kind", " has been paused since ", time(paused.since), ". Its requests fail, and all other work waits."),
    lock && callout("degraded", h("p", {}, "A transaction has locked this key."), lockDetails(kind, lock)),
  ];
}

// ownPauseButton returns nothing for a key that is paused only with its kind.
export const ownPauseButton = (kind, { key, paused }) => (!paused || paused.key) && pauseButton(kind, key, Boolean(paused));

function stateSection({ state: stored }) {
  return section("State", stored ? [h("p", { class: "quiet" }, stored.type ? h("code", {}, stored.type) : "The leader doesn't know its type."), payload(stored, true)] : empty("The key has no state."));
}

function itemSection(kind, { key, collections }) {
  if (!collections.length) return null;
  const current = collections.find(({ name }) => name === parameter("items")) ?? collections[0];
  const page = readData(kindPath(kind, ["keys", key, "items", current.name], { after: parameter("after"), limit: shortPage }));
  return section(
    "Items",
    tabs("Collections", collections.map((c) => [here({ items: c.name, after: "" }), [c.name, " ", h("span", { class: "quiet" }, count(c.count))], c === current]), "choices"),
    h("p", { class: "quiet" }, dotted([h("code", {}, current.type), size(current.bytes)])),
    shown(page, ({ items, more }) => [table(["Name", "Value"], items.map((item) => [item.name, [item.name, payload(item)]])), pager(more && items.at(-1)?.name)]),
  );
}

function pendingSection(kind, answer) {
  const work = workOf(answer);
  const more = answer.next && h("p", { class: "pager" }, link(kindUrl(kind, { view: "pending", key: answer.key }), "All of its pending work"));
  return (work.length > 0 || more) && section("Pending", workList(kind, work, false), more);
}

function turnEntry(turn) {
  const effect = ({ action, type, to, name }) => h("li", {}, action, type && [" ", typeName(type)], to && [" to ", addressLink(to)], name && ` named ${JSON.stringify(name)}`);
  const changed = [turn.changed_state && "the state", turn.changed_items && "items"].filter(Boolean).join(" and ");
  const unlisted = turn.effect_count - turn.effects.length;
  return h(
    "li",
    { "data-key": turn.number },
    h("p", { class: "lead" }, typeName(turn.message.type), time(turn.time)),
    h("p", { class: "quiet" }, dotted([[turn.trigger, turn.from && [" from ", addressLink(turn.from)]], turn.name && `named ${JSON.stringify(turn.name)}`, changed && `changed ${changed}`, turn.deferred && "answers later"])),
    payload(turn.message),
    turn.answer && h("div", { class: "answer" }, h("span", { class: "quiet" }, "answer"), h("div", {}, payload(turn.answer).flat().some(Boolean) ? payload(turn.answer) : typeName(turn.answer.type))),
    turn.effect_count > 0 && h("ul", { class: "effects" }, turn.effects.map(effect), unlisted > 0 && h("li", {}, `and ${count(unlisted)} more`)),
  );
}

function historySection(kind, key) {
  const page = readData(kindPath(kind, ["keys", key, "history"], { before: parameter("turn"), limit: shortPage / 2 }));
  return section("History", shown(page, ({ turns, more, kept_turns: kept, kept_ms: keptMs }) => {
    if (!kept) return empty("This kind keeps no history. The option ", h("code", {}, "ringactor.History"), " switches it on.");
    return [h("p", { class: "quiet" }, `The last ${plural(kept, "turn")} that wrote are kept for ${duration(keptMs)}.`), turns.length ? h("ol", { class: "entries" }, turns.map(turnEntry)) : empty("There are none."), pager(more && turns.at(-1)?.number, "turn", backInTime)];
  }));
}

function eventSection(kind, key) {
  const page = readData(kindPath(kind, ["keys", key, "published"], { before: parameter("event"), limit: shortPage / 2 }));
  const entry = ({ sequence, time: at, message }) => h("li", { "data-key": sequence }, h("p", { class: "lead" }, h("span", {}, typeName(message.type), h("span", { class: "quiet" }, ` number ${sequence}`)), time(at)), payload(message));
  return section("Events", shown(page, ({ events, more }) => [events.length ? h("ol", { class: "entries" }, events.map(entry)) : empty("No event of this key is stored."), pager(more && events.at(-1)?.sequence, "event", backInTime)]));
}

export function keyPage(kind, key) {
  const trail = [link(kindUrl(kind), kind)];
  if (!mayReadStates()) return h("div", {}, title({ trail, name: key }), notAllowed());
  const read = readData(kindPath(kind, ["keys", key]));
  const { answer, error } = read;
  const gone = error?.code === "not_found"; // its events may outlast it
  const about = answer && dotted([`Partition ${answer.partition}`, answer.expires && ["expires ", time(answer.expires)], isRun(answer) && link(runUrl(kind, key), "Steps of this run")]);
  const column = (...sections) => h("div", {}, sections);
  return h(
    "div",
    {},
    title({ trail, name: key, about, actions: [answer && ownPauseButton(kind, answer), freshness(read)] }),
    shown(gone ? { answer: { key, collections: [], pending: [] } } : read, (found) => [
      h("div", {}, restraints(kind, found)),
      h("div", { class: "columns" }, column(scheduleSection(kind, found), stateSection(found), pendingSection(kind, found), itemSection(kind, found)), column(historySection(kind, key), eventSection(kind, key))),
    ]),
  );
}
