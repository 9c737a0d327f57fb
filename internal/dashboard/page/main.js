// Requests the overview again and again, and passes it to the parts of the page.

import { get } from "./api.js";
import { byId, show } from "./dom.js";
import { showFindings, verdict } from "./findings.js";
import { clock } from "./format.js";
import { showHotKeys, showLoads, showMemory, showPending, showValues } from "./keys.js";
import { showKinds } from "./kinds.js";
import { showNodes, showShards } from "./nodes.js";
import { showTraffic } from "./traffic.js";

const interval = 2000;
const maxAge = 6000;

let overview; // the one on the page
let received; // when, by the browser's clock
let failure; // why the last request failed

async function refresh() {
  try {
    const reply = await get("overview", { history: 1 });
    if (byId("pause").checked) return;
    [overview, received, failure] = [reply, Date.now(), undefined];
    show(byId("source"), `Cluster ${overview.cluster}, seen from ${overview.node} at ${clock(received)}`);
    for (const part of [showFindings, showTraffic, showNodes, showShards, showPending, showKinds, showHotKeys, showLoads, showMemory, showValues]) part(overview);
  } catch (error) {
    failure = error.message;
  }
}

// outdated returns why the page does not show the present, or "".
function outdated() {
  if (!overview) return failure ? `No data: ${failure}.` : "";
  const old = `This data is old, from ${clock(received)}`;
  if (byId("pause").checked) return `${old}: the page is paused.`;
  if (!failure) return Date.now() - received > maxAge ? `${old}: waiting for ${overview.node}.` : "";
  const others = overview.nodes.filter((n) => n.id !== overview.node && n.admin).map((n) => `${n.id} at ${n.admin}`);
  return `${old}: ${failure}.` + (others.length > 0 ? ` Try ${others.slice(0, 3).join(" or ")}.` : "");
}

function showAge() {
  const reason = outdated();
  show(byId("outdated"), reason);
  byId("outdated").hidden = !reason;
  if (overview) document.title = `${reason ? "Old data" : verdict(overview)} · Leasecache`;
}

setInterval(showAge, 500);
for (;;) {
  if (!byId("pause").checked) await refresh();
  showAge();
  await new Promise((resolve) => setTimeout(resolve, interval));
}
