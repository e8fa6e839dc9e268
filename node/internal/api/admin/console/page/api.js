// Requests to the admin API of the node that served this page.

const tokenKey = "rivven.token";
const requestTimeout = 15_000;
const silenceTimeout = 40_000; // the node sends a heartbeat every 15 s
const firstRetryDelay = 500;
const maxRetryDelay = 10_000;

// token is the bearer token. It is kept until the tab is closed.
export const token = {
  get: () => sessionStorage.getItem(tokenKey) ?? "",
  set: (value) => sessionStorage.setItem(tokenKey, value),
  clear: () => sessionStorage.removeItem(tokenKey),
};

// The link that dev prints may carry the local secret. It leaves the address at once, so that nobody shares it.
const linked = /^#token=(\w+)$/.exec(location.hash);
if (linked) {
  token.set(linked[1]);
  history.replaceState(null, "", location.pathname);
}

// ApiError is an answer that is not a success. Its status is 0 if the node did not answer.
export class ApiError extends Error {
  constructor(status, code, message) {
    super(message);
    this.status = status;
    this.code = code;
  }

  // passing says whether the same request may succeed later.
  get passing() {
    return [0, 502, 503, 504].includes(this.status);
  }
}

// withQuery leaves out the parameters that are empty, and repeats those that are lists.
export function withQuery(path, query = {}) {
  const pairs = Object.entries(query).flatMap(([name, values]) => [values].flat().filter((value) => value || value === 0).map((value) => [name, value]));
  return pairs.length ? `${path}?${new URLSearchParams(pairs)}` : path;
}

// kindPath returns the path of something that belongs to a kind.
export const kindPath = (kind, segments, query) => withQuery(["v1", "kinds", kind, ...segments].map(encodeURIComponent).join("/"), query);

async function request(path, signal, headers = {}, options = {}) {
  if (/\/\.\.?(\/|\?|$)/.test(path)) throw new ApiError(400, "invalid", 'a browser can\'t ask for the names "." and "..": use the command line');
  if (token.get()) headers.Authorization = `Bearer ${token.get()}`;
  let response;
  try {
    response = await fetch(new URL(path, document.baseURI), { ...options, headers, signal, cache: "no-store" });
  } catch (error) {
    throw new ApiError(0, "unreachable", error.name === "TimeoutError" ? "the node does not answer" : "the node can't be reached");
  }
  if (response.ok) return response;
  const answer = await response.json().catch(() => ({}));
  throw new ApiError(response.status, answer.code ?? "failed", answer.message ?? `the node answered with status ${response.status}`);
}

// exactly keeps the digits of an integer that is too large for a number, so that a state is shown as it is stored.
const exactly = (_, value, context) => (Number.isInteger(value) && !Number.isSafeInteger(value) && context?.source ? JSON.rawJSON(context.source) : value);

async function jsonOf(response, reviver) {
  try {
    return JSON.parse(await response.text(), reviver);
  } catch {
    throw new ApiError(0, "unreachable", "the answer of the node was cut off");
  }
}

// get returns the JSON at a path. The signal is optional.
export async function get(path, signal) {
  const response = await request(path, AbortSignal.any([AbortSignal.timeout(requestTimeout), signal].filter(Boolean)));
  return jsonOf(response, path.startsWith("v1/kinds/") ? exactly : undefined);
}

// post asks for a change. A message to a key has a body, which is JSON text, and may have an id that makes it safe to repeat.
export async function post(path, { body, id, timeout = requestTimeout, signal } = {}) {
  const headers = body ? { "Content-Type": "application/json", ...(id && { "Idempotency-Key": id }) } : {};
  const ended = AbortSignal.any([AbortSignal.timeout(timeout), signal].filter(Boolean));
  return jsonOf(await request(path, ended, headers, { method: "POST", body }));
}

// attempt returns the answer of a request, or its error.
export async function attempt(request) {
  try {
    return { answer: await request() };
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    return { error };
  }
}

// follow passes the events of the node to onEvent until signal is aborted. It connects again after an interruption, and continues after
// the last event. It calls onConnected when it is connected, with true if the stream begins with the last events again, and onLost when the
// connection is lost.
export async function follow(tail, { onEvent, onConnected, onLost, signal }) {
  let last = "";
  let delay = firstRetryDelay;
  while (!signal.aborted) {
    const silence = new AbortController();
    let timer;
    const heard = () => {
      clearTimeout(timer);
      timer = setTimeout(() => silence.abort(), silenceTimeout);
    };
    try {
      heard();
      const response = await request(`v1/events?tail=${tail}`, AbortSignal.any([signal, silence.signal]), last ? { "Last-Event-ID": last } : {});
      onConnected(last === "");
      delay = firstRetryDelay;
      for await (const frame of frames(response.body, heard)) {
        if (frame.id) last = frame.id;
        if (frame.data) onEvent(JSON.parse(frame.data));
      }
    } catch (error) {
      if (error.status === 400) last = ""; // the node does not know the position
    } finally {
      clearTimeout(timer);
    }
    if (signal.aborted) return;
    onLost();
    await new Promise((resolve) => setTimeout(resolve, delay));
    delay = Math.min(2 * delay, maxRetryDelay);
  }
}

// frames parses server-sent events. EventSource can't send a token.
async function* frames(body, heard) {
  let text = "";
  for await (const chunk of chunks(body.pipeThrough(new TextDecoderStream()))) {
    heard();
    text += chunk;
    for (let end; (end = text.indexOf("\n\n")) >= 0; text = text.slice(end + 2)) {
      const frame = {};
      for (const line of text.slice(0, end).split("\n")) {
        const colon = line.indexOf(": ");
        if (colon > 0) frame[line.slice(0, colon)] = line.slice(colon + 2);
      }
      yield frame;
    }
  }
}

// chunks reads a stream. Not all browsers can iterate over streams.
async function* chunks(stream) {
  const reader = stream.getReader();
  for (let part; !(part = await reader.read()).done; ) yield part.value;
}
