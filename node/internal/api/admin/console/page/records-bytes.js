// Keys and values as text, as JSON, or in hexadecimal. They only ever become text nodes, never markup.

import { h, spelled } from "./dom.js";

const maxLine = 240; // characters in a row of the list
const maxColored = 64 * 1024; // longer JSON would need too many elements
const maxDepth = 32; // deeper JSON is indented no further, or its blanks would grow with the square of its length
const bytesPerLine = 16;

// partOf returns the key or the value of a record or a header: a string, bytes, or null.
export function partOf(pair, name) {
  const binary = pair[`${name}_base64`];
  return binary === undefined ? (pair[name] ?? null) : Uint8Array.from(atob(binary), (c) => c.charCodeAt(0));
}

const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
const printable = (bytes) => Array.from(bytes, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");

// inLine shows the beginning of a key or a value.
export function inLine(part) {
  if (!part?.length) return h("i", { class: "quiet" }, part === null ? "null" : "empty");
  if (typeof part === "string") return part.slice(0, maxLine);
  return [h("i", { class: "quiet" }, "hex "), hex(part.subarray(0, maxLine / 3))];
}

// asName is inLine for a key or a header, in which every blank counts.
export const asName = (part) => (part && typeof part === "string" ? spelled(part.slice(0, maxLine)) : inLine(part));

function dump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += bytesPerLine) {
    const line = bytes.subarray(at, at + bytesPerLine);
    lines.push(`${at.toString(16).padStart(6, "0")}  ${hex(line).padEnd(3 * bytesPerLine)} ${printable(line)}`);
  }
  return lines.join("\n");
}

function isJson(text) {
  try {
    return /^\s*[[{]/.test(text) && Boolean(JSON.parse(text));
  } catch {
    return false;
  }
}

const jsonTokens = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;

// indented only adds blanks between the tokens. Parsing and printing would round long numbers, and drop repeated keys.
function indented(text) {
  const tokens = text.match(jsonTokens);
  const isColored = text.length <= maxColored;
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, maxDepth))}`;
  const pieces = tokens.map((token, i) => {
    if (token === "{" || token === "[") {
      depth++;
      return token + newLine();
    }
    if (token === "}" || token === "]") {
      depth--;
      return newLine() + token;
    }
    if (token === ",") return token + newLine();
    if (token === ":") return ": ";
    return isColored && tokens[i + 1] === ":" ? h("span", { class: "name" }, token) : token;
  });
  return isColored ? pieces : pieces.join("");
}

// inBlock shows all of a key or a value.
export function inBlock(part, label) {
  if (!part?.length) return inLine(part);
  const attributes = { tabindex: 0, role: "group", "aria-label": label };
  if (typeof part !== "string") return h("pre", { ...attributes, class: "dump" }, dump(part));
  return h("pre", attributes, isJson(part) ? indented(part) : part);
}

// download saves the exact bytes of a value.
export function download(part, name) {
  const href = URL.createObjectURL(new Blob([part], { type: "application/octet-stream" }));
  h("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
