const room = new URLSearchParams(location.search).get("room") || "lobby";
const url = `/v1/kinds/room/keys/${encodeURIComponent(room)}`;
const maxLines = 500;
const $ = (id) => document.getElementById(id);

// What users wrote only ever goes into textContent, so it can't become markup.
function element(tag, text) {
  return Object.assign(document.createElement(tag), { textContent: text });
}

const numberOf = (line) => Number(line?.dataset.number ?? 0);

// show puts a line in its place. It may come twice: as an event, and with the history.
function show(said) {
  let before = $("lines").lastChild;
  while (numberOf(before) > Number(said.line)) before = before.previousSibling;
  if (numberOf(before) === Number(said.line)) return;
  const line = document.createElement("li");
  const text = element("p", said.text);
  text.dir = "auto";
  line.dataset.number = said.line;
  line.append(element("bdi", said.name), element("time", new Date(Number(said.timeMs)).toLocaleString()), text);
  $("lines").insertBefore(line, before ? before.nextSibling : $("lines").firstChild);
}

const offerEarlier = () => ($("earlier").hidden = numberOf($("lines").firstChild) <= 1);

function showEvent({ message }) {
  show(message);
  if ($("lines").children.length > maxLines) $("lines").firstChild.remove();
  offerEarlier();
}

// showHistory adds the lines before one, or with 0 the latest. It asks until it has an answer.
async function showHistory(before) {
  try {
    const answer = await fetch(`${url}/GetHistory`, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ before }) });
    if (!answer.ok) throw new Error(answer.statusText);
    ((await answer.json()).lines ?? []).forEach(show);
    offerEarlier();
  } catch {
    setTimeout(showHistory, 1000, before);
  }
}

function showConnection(live) {
  $("connection").textContent = live ? "Live" : "Reconnecting…";
  $("connection").classList.toggle("live", live);
}

// After a lost connection the browser resumes behind the last event by itself. It gives up if the
// server answers with an error, such as a lost cursor. Then the page begins again.
function follow() {
  const events = new EventSource(`${url}/events`);
  const begin = () => {
    $("lines").replaceChildren();
    showHistory(0);
  };
  events.addEventListener("open", begin, { once: true });
  events.onopen = () => showConnection(true);
  events.onmessage = (event) => showEvent(JSON.parse(event.data));
  events.onerror = () => {
    showConnection(false);
    if (events.readyState === EventSource.CLOSED) setTimeout(follow, 1000);
  };
}

// say returns what went wrong, if anything. All attempts have the same key, so the text is said
// once. They end long before the room forgets the key, which it does after ten minutes.
async function say(name, text) {
  const key = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const headers = { "Content-Type": "application/json", "Idempotency-Key": key };
  for (const end = Date.now() + 120_000; Date.now() < end; ) {
    try {
      const body = JSON.stringify({ name, text });
      const answer = await fetch(`${url}/Say`, { method: "POST", headers, body, signal: AbortSignal.timeout(15_000) });
      if (answer.ok) return "";
      if (answer.status < 500) return `Not sent: ${(await answer.json()).message}.`;
    } catch {
      // The node can't be reached.
    }
    $("problem").textContent = "Still sending…";
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  return "There is no answer. The message may have arrived.";
}

document.querySelector("form").onsubmit = async (event) => {
  event.preventDefault();
  if ($("text").readOnly) return;
  $("text").readOnly = true;
  const problem = await say($("name").value, $("text").value);
  if (!problem) $("text").value = "";
  $("text").readOnly = false;
  $("problem").textContent = problem;
};

$("earlier").onclick = () => showHistory(numberOf($("lines").firstChild));
$("room").textContent = document.title = `#${room}`;
follow();
