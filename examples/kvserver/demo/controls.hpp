// The part of the demo's page that breaks nodes and shows the client. It follows the script of the live view, and uses
// its functions.
#pragma once

#include <string_view>

namespace kvserver {

inline constexpr std::string_view kControls = R"html(<style>
#demo { display: grid; gap: 14px; grid-template-columns: minmax(0, 1fr) 520px; }
.switches { display: grid; gap: 8px; align-items: center; margin-bottom: 8px; grid-template-columns: 10em repeat(4, minmax(0, 6.5em)); }
.switches > * { white-space: nowrap; overflow: hidden; padding-inline: 0; }
#client dl { display: grid; grid-auto-flow: column; grid-template: auto auto / 1fr 1fr 4em; margin: 0 0 10px; }
#client dt { color: var(--quiet); font-size: 13px; }
#client dd { margin: 0; font-size: 30px; font-weight: 600; font-variant-numeric: tabular-nums; }
#client p { margin: 0 0 8px; min-height: 3em; }
#client .wrong { color: var(--lost); }
@media (max-width: 1150px) {
  #demo { grid-template-columns: minmax(0, 1fr); }
  .switches { grid-template-columns: repeat(4, minmax(0, 6.5em)); gap: 4px; font-size: 14px; }
  .switches span { grid-column: 1 / -1; }
  #client dd { font-size: 22px; }
}
</style>
<div id="demo" class="wide">
  <section id="break"><h2>Break something</h2><div></div>
    <small><b>Kill</b> ends the process. <b>Pause</b> freezes it, with its connections open. <b>Cut off</b> drops its
    messages from and to the other nodes.</small>
  </section>
  <section id="client"><h2>The client</h2>
    <dl><dt>Acknowledged<dd id="acknowledged"><dt>Read back<dd id="verified"><dt>Lost<dd id="missing"></dl><p></p>
    <small>It reads each write back 100 writes later, also across a failover.</small>
  </section>
</div>
<script>
{
  const kStalledMs = 1000;
  const repairs = {killed: "Restart", paused: "Continue", "cut off": "Connect"};
  const addRow = node => {
    const buttons = [["Kill", "kill"], ["Pause", "pause"], ["Cut off", "cut"], ["Restart", "repair"]].map(([text, action]) =>
        Object.assign(make("button", text, {"aria-label": `${text} ${node}`}), {onclick: () => show(`?node=${node}&action=${action}`)}));
    find("#break div").append(make("div", [make("span"), ...buttons], {class: "switches", id: node}));
  };
  const drawNode = ([node, state]) => {
    if (!find("#" + node)) addRow(node);
    const leads = state !== "killed" && leader?.id === node;
    fill(`#${node} span`, [make("b", node), ` ${state}${leads ? ", leads" : ""}`]);
    const repair = find(`#${node} button:last-child`);
    repair.textContent = repairs[state] ?? "Restart";
    repair.setAttribute("aria-label", `${repair.textContent} ${node}`);
    for (const button of find("#" + node).querySelectorAll("button")) button.disabled = (button === repair) === (state === "running");
  };
  const say = (text, isWrong) => {
    fill("#client p", text);
    find("#client p").className = isWrong ? "wrong" : "";
  };
  const drawClient = ({acknowledged, verified, lost, waitingMs, interruptionMs}) => {
    for (const [id, number] of Object.entries({acknowledged, verified, missing: lost})) fill("#" + id, number.toLocaleString());
    find("#missing").className = lost > 0 ? "wrong" : "";
    const interruption = interruptionMs > 0 ? ` The last interruption took ${interruptionMs.toLocaleString()}\xa0ms.` : "";
    say(waitingMs < kStalledMs ? "Writes go on." + interruption
        : `No write for ${Math.floor(waitingMs / 1000)} s. Writes need a leader and a quorum: two of the three nodes.`, waitingMs >= kStalledMs);
  };
  const show = async action => {
    try {
      const {nodes, client} = await (await fetch("/demo" + action, {method: action ? "POST" : "GET", cache: "no-store"})).json();
      Object.entries(nodes).forEach(drawNode);
      drawClient(client);
    } catch {
      for (const row of document.querySelectorAll(".switches")) fill(`#${row.id} span`, [make("b", row.id), " stopped"]);
      for (const button of document.querySelectorAll(".switches button")) button.disabled = true;
      say("The demo has ended.", true);
    }
  };
  // Nothing above the buttons changes its height, so they stay in place.
  find("main").prepend(find("#demo"));
  (async () => { for (;; await pause(250)) await show(""); })();
}
</script>
)html";

}  // namespace kvserver
