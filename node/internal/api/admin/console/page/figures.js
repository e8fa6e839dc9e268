// The figures of durable kinds. A node knows only the present ones, so the page collects them for its charts while it shows a kind.

import { get, kindPath } from "./api.js";
import { chart, peakOf, spanOf } from "./chart.js";
import { count, duration, latency, rate } from "./format.js";
import { read } from "./reads.js";

const interval = 5_000;
const kept = 10 * 60_000;

const collected = new Map(); // by kind: the last figures, and the samples

function sampleOf({ per_second: rates, latency: times, pending }) {
  return {
    at: Date.now(),
    turns: rates.requests + rates.messages + rates.reminders,
    p50: times.p50_us || null,
    p99: times.p99_us || null,
    backlog: pending.inbox + pending.outbox + pending.activities,
  };
}

// readFigures returns the last figures of a kind as the answer, and the samples, the oldest first.
export function readFigures(kind) {
  const { error } = read(`figures/${kind}`, async (signal) => {
    const answer = await get(kindPath(kind, ["stats"]), signal);
    const samples = (collected.get(kind)?.samples ?? []).filter(({ at }) => at > Date.now() - kept);
    const now = sampleOf(answer);
    if (!answer.unanswered.length) samples.push(now); // a part of the figures would look like a drop
    collected.set(kind, { answer, now, samples });
  }, interval);
  return { samples: [], ...collected.get(kind), error };
}

export const measures = [
  { name: "Turns per second", series: (sample) => sample.turns, format: rate },
  { name: "Latency, p99", series: (sample) => sample.p99, lower: (sample) => sample.p50, format: latency },
  { name: "Backlog", series: (sample) => sample.backlog, format: count },
];

// measured returns the present value of a measure, its chart, and the scale of that.
export function measured({ name, series, lower, format }, { now, samples }) {
  const [peak, span] = [peakOf(samples, series), duration(spanOf(samples))];
  return {
    value: now && series(now) !== null ? format(series(now)) : "–",
    chart: chart(`${name}: at most ${format(peak)} in the last ${span}`, samples, series, lower),
    peak: peak ? format(peak) : "",
    span,
  };
}
