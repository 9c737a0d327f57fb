// @ts-check
// What leasectl doctor would say, and the first step for a cluster that has had no client.

import { byId, command, html, muted, show, words } from "./dom.js";
import { plural } from "./format.js";

/** @import {Overview, Status} from "./types.js" */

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
const withCode = (text) => text.split("`").map((part, i) => (i % 2 ? html("code", {}, words(part)) : part));

/**
 * The command lm asks for the map of the shards, which a client does without any request of its program.
 * @type {(status: Status) => boolean}
 */
const isIdle = ({ memory, commands }) => memory.items === 0 && Object.entries(commands).every(([verb, n]) => verb === "lm" || n === 0);

/** @type {Record<string, string>} */
const placeholders = {
  "TOKEN-FILE": "a file with one line, USER:SECRET, as you typed them to log in",
  "CA-FILE": "the ca.crt of the cluster",
  "CERTIFICATE-DIR": "the directory with your ca.crt, tls.crt and tls.key",
};

/** @type {(text: string) => Element[]} */
const legend = (text) =>
  Object.entries(placeholders).filter(([word]) => text.includes(word)).map(([word, meaning]) => muted(`${word} is ${meaning}.`));

/** @type {(overview: Overview) => unknown} */
function firstStep({ nodes, node, viewer }) {
  const isUnused = nodes.every(({ report }) => report && isIdle(report.status));
  const own = nodes.find((n) => n.id === node);
  if (!isUnused || !viewer || !own) return false;
  return html("li", { class: "accent", id: "first-step" },
    html("div", {},
      html("h3", {}, "The cache is empty, and has counted no request"),
      html("p", {}, "The Go client and memcached clients connect to ", html("code", {}, own.clients), ".")),
    html("div", {},
      html("p", {}, "To see this page at work, send requests for ten seconds. The command removes its keys afterwards."),
      command(viewer.bench),
      legend(viewer.bench)));
}
