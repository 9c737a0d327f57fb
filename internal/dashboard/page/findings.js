// @ts-check
// What leasectl doctor would say, and the first step for a cluster that has had no client.

import { byId, command, html, muted, show } from "./dom.js";
import { plural } from "./format.js";

/** @import {Overview} from "./types.js" */

/**
 * The server sorts the findings, the worst first.
 * @type {(overview: Overview) => [tone: string, headline: string]}
 */
export const verdict = ({ findings }) =>
  findings.length > 0 ? [findings[0].severity, plural(findings.length, "problem")] : ["ok", "No problems found"];

/** @type {(overview: Overview) => void} */
export function showFindings(overview) {
  const findings = overview.findings.map((finding) =>
    html("li", { class: finding.severity },
      html("div", {}, html("h3", {}, html("span", {}, `${finding.severity}: `), finding.problem), muted(finding.detail)),
      html("div", {}, html("p", {}, withCode(finding.cure)), command(finding.command))));
  const notes = overview.viewer?.notes?.map((note) => html("li", { class: "neutral note" }, html("p", {}, withCode(note))));
  show(byId("findings"), findings, notes, firstStep(overview));
}

/** @type {(text: string) => unknown[]} */
const withCode = (text) => text.split("`").map((part, i) => (i % 2 ? html("code", {}, part) : part));

/** @type {(overview: Overview) => unknown} */
function firstStep({ nodes, node, viewer }) {
  const isUnused = nodes.every(({ report }) => report?.status.memory.items === 0 && !Object.values(report.status.commands).some(Boolean));
  const own = nodes.find((n) => n.id === node);
  if (!isUnused || !viewer || !own) return false;
  return html("li", { class: "accent", id: "first-step" },
    html("div", {},
      html("h3", {}, "The cache is empty, and has counted no request"),
      html("p", {}, "The Go client and memcached clients connect to ", html("code", {}, own.clients), ".")),
    html("div", {},
      html("p", {}, "To see this page at work, send requests for ten seconds. The command removes its keys afterwards."),
      command(`${viewer.leasectl} bench`)));
}
