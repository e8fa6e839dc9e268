// A small chart of how figures have changed. Its scale begins at zero, and its right edge is the last sample.

import { s } from "./dom.js";

const width = 200;
const height = 40;
const headroom = 1.1;
const minSpan = 60_000;

// spanOf returns how many milliseconds a chart of these samples covers.
export const spanOf = (samples) => Math.max(minSpan, samples.length ? samples.at(-1).at - samples[0].at : 0);

// peakOf returns the highest value of a series, which is a function that returns the value of a sample or null.
export const peakOf = (samples, series) => Math.max(0, ...samples.map((sample) => series(sample) ?? 0));

// stretches returns the lists of points between the gaps.
function stretches(samples, series, top, maxGap) {
  const all = [];
  const [end, span] = [samples.at(-1)?.at, spanOf(samples)];
  let previous = -Infinity;
  for (const sample of samples.filter((sample) => series(sample) !== null)) {
    if (sample.at - previous > maxGap) all.push([]);
    all.at(-1).push([width - (width * (end - sample.at)) / span, height - (height * series(sample)) / top].map((n) => n.toFixed(1)));
    previous = sample.at;
  }
  return all;
}

// A line begins with a step of no length, which its round cap draws as a dot.
const line = (points) => `M${points[0]}L${points.join("L")}`;
const area = (points) => `M${points[0][0]},${height}L${points.join("L")}V${height}Z`;

// chart draws a series, and a second one that stays below it. No line connects samples that are more than maxGap ms apart.
export function chart(label, samples, series, lower, maxGap = 20_000) {
  const top = peakOf(samples, series) * headroom || 1;
  const main = stretches(samples, series, top, maxGap);
  return s(
    "svg",
    { class: "chart", viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: "none", role: "img", "aria-label": label },
    s("path", { class: "axis", d: `M0,${height}H${width}` }),
    s("path", { class: "area", d: main.map(area).join("") }),
    lower && s("path", { class: "line lower", d: stretches(samples, lower, top, maxGap).map(line).join("") }),
    s("path", { class: "line", d: main.map(line).join("") }),
    s("path", { class: "last", d: main.length ? line(main.at(-1).slice(-1)) : "" }),
  );
}
