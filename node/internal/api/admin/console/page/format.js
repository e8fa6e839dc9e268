// Numbers, sizes and times as text.

export const count = (n) => n.toLocaleString("en");
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
export const rate = (n) => n.toLocaleString("en", { maximumFractionDigits: n < 1 ? 2 : n < 100 ? 1 : 0 });
export const latency = (us) => (us < 1e6 ? `${(us / 1e3).toLocaleString("en", { maximumSignificantDigits: 2 })} ms` : duration(us / 1e3));

export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return power ? `${(bytes / 1024 ** power).toFixed(1)} ${"KMGT"[power - 1]}iB` : `${bytes} B`;
}

export const sizeOrUnknown = (bytes) => (bytes < 0 ? "unknown" : size(bytes));
export const flow = (bytes) => `${size(Math.round(bytes))}/s`;

export function duration(ms) {
  if (ms < 1) return "<1 ms";
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 10_000) return `${Math.round(ms / 100) / 10} s`;
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`;
  if (ms < 7_200_000) return `${ms < 600_000 ? Math.round(ms / 6000) / 10 : Math.round(ms / 60_000)} min`;
  return ms < 259_200_000 ? `${Math.round(ms / 3_600_000)} h` : `${count(Math.round(ms / 86_400_000))} days`;
}

const clockFormat = new Intl.DateTimeFormat(undefined, { timeStyle: "medium", hourCycle: "h23" });
const dateFormat = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium", hourCycle: "h23" });

export const clock = (time) => clockFormat.format(new Date(time));

// moment leaves out the date if it is today.
export const moment = (time) => (new Date(time).toDateString() === new Date().toDateString() ? clock(time) : dateFormat.format(new Date(time)));

export const sentence = (text) => `${text.charAt(0).toUpperCase()}${text.slice(1)}${text.endsWith(".") ? "" : "."}`;

// shortType returns the name of a message's type without its package.
export const shortType = (type = "") => type.slice(type.lastIndexOf(".") + 1);
