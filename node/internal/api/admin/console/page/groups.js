// The list of Kafka's groups and the app's consumers, for the whole cluster or for one topic.

import { withQuery } from "./api.js";
import { h } from "./dom.js";
import { count, plural, rate } from "./format.js";
import { lagText, listControls, listSection, matchesSearch, pageOf, skipPager, sortOf } from "./lists.js";
import { cards, command, empty, link, none, shown, time, title } from "./parts.js";
import { queueMark } from "./queue.js";
import { readPath } from "./reads.js";
import { consumerUrl, groupUrl, parameter, topicUrl } from "./routes.js";
import { isTeam } from "./state.js";

const interval = 10_000; // each read asks all partitions for their ends
const maxTopics = 3; // that a row names

const orders = { name: "Name", size: "Members", rate: "Growth", lag: "Lag" };
const measures = {
  name: () => 0,
  size: (group) => group.member_count ?? 0,
  rate: (group) => group.lag_per_second ?? 0,
  lag: (group) => group.lag,
};

// fromConsumer gives one of the app's consumers the form of a group.
function fromConsumer(consumer) {
  const { topic, lag, unknown } = consumer;
  return { ...consumer, isConsumer: true, topics: topic ? [topic] : [], topic_lags: [{ topic, lag, unknown }] };
}

// within returns a group with only its lag in one topic.
function within(group, topic) {
  const part = group.topic_lags?.find((it) => it.topic === topic) ?? { lag: 0 };
  return { ...group, lag: part.lag, unknown: part.unknown, topic_lags: [part] };
}

// readGroups returns the groups and the consumers as one read, which has an answer once both have come or failed.
export function readGroups(topic) {
  const groups = readPath(withQuery("v1/kafka-groups", { topic }), interval);
  const consumers = readPath("v1/consumers", interval);
  const error = groups.error ?? consumers.error;
  const reads = [groups, consumers];
  if (!reads.every((read) => read.answer || read.error) || !reads.some((read) => read.answer)) return { error };
  const all = [...(groups.answer?.groups ?? []), ...(consumers.answer?.consumers ?? []).map(fromConsumer)];
  if (!topic) return { answer: all, error };
  const mayRead = (group) => group.topics.includes(topic) || (group.problem && !group.topics.length);
  return { answer: all.filter(mayRead).map((group) => within(group, topic)), error };
}

// markOf returns in a few words what is wrong with a group or a consumer, or undefined.
function markOf({ failing, stalled_since: stalled, stopped, queue }) {
  if (queue) return queueMark(queue);
  if (failing) return `failing in ${plural(failing, "partition")}`;
  return stopped ? "stopped" : stalled && "stalled";
}

export function stateOf(group) {
  const mark = markOf(group);
  const [ofApp, ofKafka] = group.queue ? ["App's queue", `${group.state} share group`] : ["App's consumer", group.state];
  return [group.isConsumer ? ofApp : ofKafka, mark && [", ", h("strong", { class: "fault" }, mark)]];
}

// growthOf says how the lag has moved in the last minute.
export function growthOf({ lag_per_second: growth }) {
  return growth ? `${growth > 0 ? "+" : "−"}${rate(Math.abs(growth))}/s` : "–";
}

// uncommittedOf names the partitions that have records but no commit, or returns "".
export function uncommittedOf({ topic_lags: topics = [] }, most) {
  const names = topics.flatMap(({ topic, first_uncommitted: first = [] }) => first.map((p) => `${topic}/${p}`));
  const rest = topics.reduce((sum, { uncommitted = 0 }) => sum + uncommitted, 0) - Math.min(names.length, most);
  return `${names.slice(0, most).join(", ")}${rest > 0 ? ` and ${count(rest)} more` : ""}`;
}

function topicsOf(group) {
  const rest = group.topics.length - maxTopics;
  const uncommitted = uncommittedOf(group, maxTopics);
  return [
    group.topics.slice(0, maxTopics).map((name, i) => [i > 0 && ", ", link(topicUrl(name), name)]),
    rest > 0 && ` and ${count(rest)} more`,
    uncommitted && h("p", { class: "quiet" }, `no commit in ${uncommitted}`),
    h("p", { class: "fault" }, group.problem),
  ];
}

function row(group) {
  const { name, isConsumer, member_count: members, last_commit: committed } = group;
  const cells = [stateOf(group), topicsOf(group), isConsumer ? "–" : count(members), committed ? time(committed) : "–"];
  const address = isConsumer ? consumerUrl(name) : groupUrl(name);
  return [address, [link(address, name), ...cells, growthOf(group), lagText(group)]];
}

function noGroups(total, topic, error) {
  if (error) return empty("Not all groups can be read, so it is unknown whether there are any.");
  if (total > 0) return empty(`No group has “${parameter("find").trim()}” in its name.`);
  if (topic) return none("groups of this topic", isTeam() ? "None of your groups reads this topic." : "No group reads this topic.");
  if (isTeam()) return empty("None of the groups that your token covers exists yet.");
  return none("groups", "A group appears when one of Kafka's clients joins it. An app declares its consumers with ", command("consumer.New"));
}

export function groupList(read, topic) {
  const measure = measures[sortOf(orders)];
  const compare = (a, b) => measure(b) - measure(a) || (a.name < b.name ? -1 : 1);
  const figures = ["Members", "Last commit", "Growth", topic ? "Lag in this topic" : "Lag"].map((name) => [name, "number"]);
  const list = (all) => {
    const matching = all.filter(({ name }) => matchesSearch(name)).sort(compare);
    if (!matching.length) return noGroups(all.length, topic, read.error);
    return [cards(["Group", "State", ["Topics", "double"], ...figures], pageOf(matching).map(row)), skipPager(matching.length)];
  };
  return [listControls(orders), shown(read, list)];
}

export const groupsPage = () =>
  h("div", {}, title({ root: null, name: "Groups" }), listSection("List of groups", groupList(readGroups())));
