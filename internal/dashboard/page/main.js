// @ts-check
// Requests the overview again and again, and passes it to the parts of the page.

import { Failure, get } from "./api.js";
import { showBanner } from "./banner.js";
import { byId, input, show } from "./dom.js";
import { showFindings } from "./findings.js";
import { clock } from "./format.js";
import { refreshInspected } from "./inspect.js";
import { showDurable, showHotKeys, showLoads, showMemory, showPending, showValues } from "./keys.js";
import { showKinds } from "./kinds.js";
import { askForLogin, showUser } from "./login.js";
import { showNodes, showShards } from "./nodes.js";
import { showTraffic } from "./traffic.js";

/** @import {Overview, PageState} from "./types.js" */

const interval = 2000;

/** @type {((overview: any) => void)[]} */
const parts = [
  showFindings, showTraffic, showNodes, showShards, showPending, showKinds, showHotKeys, showLoads, showMemory, showDurable, showValues,
];

/** @type {PageState} */
const page = { received: 0 };

// A browser may bring the tick back with the page, and then there is nothing to hold yet.
const isPaused = () => input("pause").checked && page.overview !== undefined && Boolean(byId("login").hidden);

/** @returns {Promise<boolean>} whether the page must wait for a login */
async function refresh() {
  /** @type {Overview | Failure} */
  const reply = await get("overview", { history: "1" });
  if (reply instanceof Failure) {
    page.failure = reply.message;
    return askForLogin(reply);
  }
  if (isPaused()) return false;
  Object.assign(page, { overview: reply, received: Date.now(), failure: undefined });
  showUser(reply.viewer?.user);
  show(byId("source"), `Cluster ${reply.cluster}, seen from ${reply.node} at ${clock(page.received)}`);
  for (const part of parts) part(reply);
  return false;
}

/** @type {(waitsForLogin: boolean) => Promise<void>} */
const nextTurn = (waitsForLogin) =>
  new Promise((resolve) => {
    byId("login").onsubmit = () => resolve();
    if (!waitsForLogin) setTimeout(resolve, interval);
  });

setInterval(() => showBanner(page, isPaused()), 500);
for (;;) {
  const waitsForLogin = !isPaused() && (await refresh());
  if (!isPaused() && byId("login").hidden) refreshInspected();
  showBanner(page, isPaused());
  await nextTurn(waitsForLogin);
}
