import { byId, html, muted, show, state } from "./dom.js";
import { plural } from "./format.js";

export const verdict = ({ findings }) => (findings.length > 0 ? plural(findings.length, "problem") : "No problems found");

// The server sorts the findings, the worst first.
export function showFindings(overview) {
  show(byId("verdict"), state(overview.findings[0]?.severity ?? "ok", verdict(overview)));
  show(byId("findings"), overview.findings.map((finding) =>
    html("li", { class: finding.severity },
      html("div", {}, html("h3", {}, html("span", {}, `${finding.severity}: `), finding.problem), muted(finding.detail)),
      html("div", {}, html("p", {}, withCode(finding.cure)), html("code", { class: "command" }, finding.command)))));
}

const withCode = (text) => text.split("`").map((part, i) => (i % 2 ? html("code", {}, part) : part));
