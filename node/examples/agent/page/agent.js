const query = new URLSearchParams(location.search);
const user = query.get("user") || "guest";
const url = `/v1/kinds/session/keys/${encodeURIComponent(query.get("session") || user)}`;
const $ = (id) => document.getElementById(id);
const phases = { IDLE: "Ready", WRITING: "Writing…", ASKING: "Waiting for you", ACTING: "Using the tool…" };

let view = { step: -1, phase: "IDLE", lines: [] };
let draft = { step: 0, words: [] };
let live = false;

// What users and the model wrote only ever goes into textContent, so it can't become markup.
function render() {
  $("lines").replaceChildren(...view.lines.map(({ role, text }) => Object.assign(document.createElement("li"), { className: role, textContent: text, dir: "auto" })));
  $("draft").textContent = draft.step === view.step ? draft.words.join(" ") : "";
  $("tool").textContent = view.tool;
  $("approval").hidden = view.phase !== "ASKING";
  $("ask").disabled = view.phase !== "IDLE";
  $("stop").hidden = view.phase === "IDLE";
  $("status").textContent = live ? phases[view.phase] : "Reconnecting…";
  $("draft").parentNode.scrollTop = $("draft").parentNode.scrollHeight;
}

// show takes a View or a Token, in any order and any number of times.
function show(message) {
  const step = Number(message.step);
  if (message.phase && step > view.step) view = { ...message, step };
  if (!message.phase && step > draft.step) draft = { step, words: [] };
  if (!message.phase && step === draft.step) draft.words[message.index] = message.word;
  render();
}

// send repeats a request under the same key until it has an answer, so it takes effect once. For a
// question that goes on waiting, whichever node it reaches.
async function send(name, message) {
  const headers = { "Content-Type": "application/json", Prefer: "wait=60" };
  if (name !== "GetView") headers["Idempotency-Key"] = crypto.getRandomValues(new Uint32Array(4)).join("-");
  for (;;) {
    try {
      const response = await fetch(`${url}/${name}`, { method: "POST", headers, body: JSON.stringify(message) });
      if (response.status < 500) {
        const answer = await response.json();
        $("problem").textContent = response.ok || answer.code === "rejected" ? "" : answer.message;
        return answer.phase && show(answer);
      }
    } catch {
      // The node can't be reached.
    }
    await new Promise((resolve) => setTimeout(resolve, 500));
  }
}

// The browser resumes a lost connection by itself. It gives up if the server answers with an error.
function follow() {
  const events = new EventSource(`${url}/events`);
  events.onmessage = (event) => show(JSON.parse(event.data).message);
  events.onopen = () => {
    live = true;
    send("GetView", {});
  };
  events.onerror = () => {
    live = false;
    render();
    if (events.readyState === EventSource.CLOSED) setTimeout(follow, 1000);
  };
}

document.querySelector("form").onsubmit = (event) => {
  event.preventDefault();
  send("Ask", { user, text: $("text").value });
  $("text").value = "";
};
$("stop").onclick = () => send("Stop", {});
$("approve").onclick = () => send("Decide", { step: view.step, approve: true });
$("deny").onclick = () => send("Decide", { step: view.step, approve: false });
follow();
