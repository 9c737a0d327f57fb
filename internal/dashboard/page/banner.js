// @ts-check
// Marks the page whenever it does not show the present.

import { byId, html, show, state } from "./dom.js";
import { verdict } from "./findings.js";
import { clock } from "./format.js";

/** @import {Member, Overview, PageState} from "./types.js" */

const maxAge = 6000;

/** @type {(page: PageState, isPaused: boolean) => void} */
export function showBanner(page, isPaused) {
  const { overview, received } = page;
  const asksForLogin = !byId("login").hidden;
  const reason = asksForLogin ? [] : whyOld(page, isPaused);
  show(byId("outdated"), reason);
  byId("outdated").hidden = reason.length === 0;

  let [tone, headline] = ["neutral", page.failure ? "No data" : "Asking the nodes…"];
  if (overview && reason.length > 0) headline = isPaused ? `Paused since ${clock(received)}` : `No news since ${clock(received)}`;
  else if (overview) [tone, headline] = verdict(overview);
  show(byId("verdict"), state(tone, headline));
  document.title = `${asksForLogin ? "Log in" : headline} · Leasecache`;
}

/** @type {(page: PageState, isPaused: boolean) => unknown[]} */
function whyOld({ overview, received, failure }, isPaused) {
  if (!overview) return failure ? [`No data: ${failure}.`] : [];
  const old = `This data is old, from ${clock(received)}`;
  if (isPaused) return [`${old}: the page is paused.`];
  if (!failure) return Date.now() - received > maxAge ? [`${old}: waiting for ${overview.node}.`] : [];
  const others = overview.nodes.filter((n) => n.id !== overview.node && n.admin).slice(0, 3);
  const links = others.map((n, i) => [i === 0 ? " Try " : " or ", linkTo(n, overview)]);
  return [`${old}: ${failure}.`, links, links.length > 0 && "."];
}

/** @type {(address: string) => boolean} */
const isLoopback = (address) => /^(127\.|\[::1]:|localhost:)/.test(address);

/** @type {(node: Member, overview: Overview) => unknown} */
function linkTo({ id, admin, peers }, { viewer }) {
  if (isLoopback(admin) && !isLoopback(peers)) return `${id} at ${admin} on its machine`;
  return html("a", { href: `${viewer?.tls ? "https" : "http"}://${admin}/` }, `${id} at ${admin}`);
}
