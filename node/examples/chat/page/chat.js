const room = new URLSearchParams(location.search).get("room") || "lobby";
const url = `/v1/kinds/room/keys/${encodeURIComponent(room)}`;
const maxLines = 500;
const $ = (id) => document.getElementById(id);

// What users wrote only ever goes into textContent, so it can't become markup.
function element(tag, text) {
  return Object.assign(document.createElement(tag), { textContent: text });
}

function show({ time, message }) {
  const line = document.createElement("li");
  const text = element("p", message.text);
  text.dir = "auto";
  line.append(element("bdi", message.name), element("time", new Date(time).toLocaleTimeString()), text);
  $("lines").append(line);
  if ($("lines").children.length > maxLines) $("lines").firstChild.remove();
}

function showConnection(live) {
  $("connection").textContent = live ? "Live" : "Reconnecting…";
  $("connection").classList.toggle("live", live);
}

// After a lost connection the browser resumes behind the last event by itself. It gives up if the
// server answers with an error, such as a lost cursor. Then the page begins again.
function follow() {
  const events = new EventSource(`${url}/events`);
  events.addEventListener("open", () => $("lines").replaceChildren(), { once: true });
  events.onopen = () => showConnection(true);
  events.onmessage = (event) => show(JSON.parse(event.data));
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

$("room").textContent = document.title = `#${room}`;
follow();
