// The list of topics. The node searches, sorts and pages it, because a cluster may have 100,000.

import { withQuery } from "./api.js";
import { h } from "./dom.js";
import { count, flow, plural, rate, sizeOrUnknown } from "./format.js";
import { lagText, listControls, listSection, skipped, skipPager, sortOf, unansweredNote } from "./lists.js";
import { cards, command, empty, link, none, pageSize, section, shown, title } from "./parts.js";
import { readPath } from "./reads.js";
import { parameter, topicsUrl, topicUrl } from "./routes.js";
import { isTeam } from "./state.js";

const interval = 5_000;
const lagsInterval = 10_000; // each read asks all groups for their offsets
const onFirstPage = 10;

const orders = { name: "Name", size: "Size", rate: "Rate", lag: "Lag" };

export const readSummaries = (query) =>
  readPath(withQuery("v1/topic-summaries", query), query.lags ? lagsInterval : interval);

function highestLag({ readers, lag = 0, lag_is_partial: isPartial }, isIncomplete) {
  if (!readers) return isIncomplete ? "unknown" : h("span", { class: "quiet" }, "no group");
  return lagText({ lag, unknown: isPartial || isIncomplete });
}

function topicTable({ topics, lags_incomplete: isIncomplete }, withLags) {
  const columns = ["Topic", ...["Partitions", "All copies", "Events/s", "Appended", "Read"].map((n) => [n, "number"])];
  const row = (topic) => {
    const { name, partitions, troubled, bytes, per_second: rates } = topic;
    const trouble = troubled && h("small", { class: "fault" }, ` ${count(troubled)} not healthy`);
    const figures = [sizeOrUnknown(bytes), rate(rates.appended_events), flow(rates.appended_bytes), flow(rates.read_bytes)];
    const cells = [[link(topicUrl(name), name), trouble], count(partitions), ...figures];
    return [name, withLags ? [...cells, highestLag(topic, isIncomplete)] : cells];
  };
  return cards(withLags ? [...columns, ["Highest lag", "number"]] : columns, topics.map(row));
}

function noTopics(total) {
  if (total > 0) return empty("The list ends before this page.");
  if (parameter("find").trim()) return none("such topics", `No topic has “${parameter("find").trim()}” in its name.`);
  if (isTeam()) return empty("None of the topics that your token covers exists yet.");
  return none("topics", "There are no topics yet. To create one, run ", command("rivven-node topics create orders --partitions 6"));
}

// topicsSummary lists some topics on the first page.
export function topicsSummary() {
  const list = (answer) => [
    unansweredNote(answer),
    topicTable(answer, false),
    answer.total > onFirstPage && h("p", { class: "pager" }, link(topicsUrl(), `All ${plural(answer.total, "topic")}`)),
  ];
  return section("Topics", shown(readSummaries({ limit: onFirstPage }), list));
}

export function topicsPage() {
  const query = { search: parameter("find"), sort: sortOf(orders), skip: skipped(), limit: pageSize, lags: true };
  const list = (answer) => [
    unansweredNote(answer),
    answer.topics.length ? topicTable(answer, true) : noTopics(answer.total),
    skipPager(answer.total),
  ];
  return h(
    "div",
    {},
    title({ root: null, name: "Topics" }),
    listSection("List of topics", listControls(orders), shown(readSummaries(query), list)),
  );
}
