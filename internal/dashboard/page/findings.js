import { byId, html, muted, show, state } from "./dom.js";
import { plural } from "./format.js";

export const verdict = ({ findings }) => (findings.length > 0 ? plural(findings.length, "problem") : "No problems found");

// The server sorts the findings, the worst first.
export function showFindings(overview) {
  show(byId("verdict"), state(overview.findings[0]?.severity ?? "ok", verdict(overview)));
  show(byId("findings"), overview.findings.map((finding) =>
    html("li", { class: finding.severity },
      html("div", {}, html("h3", {}, html("span", {}, `${finding.severity}: `), finding.problem), muted(finding.detail)),
      html("div", {}, html("p", {}, withCode(finding.cure, overview)),
        html("code", { class: "command", tabindex: 0 }, withServer(finding.command, overview))))));
}

// The focus selects a command, as a click does, so that the keyboard can copy it.
byId("findings").addEventListener("focusin", ({ target }) => getSelection().selectAllChildren(target));

const withCode = (text, overview) => text.split("`").map((part, i) => (i % 2 ? html("code", {}, withServer(part, overview)) : part));

// withServer makes a command reach this cluster: at leasectl's default address, another may have a node of the same name.
// Behind a proxy, leasectl cannot use the page's address.
function withServer(command, { node, nodes }) {
  const direct = location.pathname === "/" && location.port;
  const server = direct ? location.host : nodes.find((n) => n.id === node)?.admin || "HOST:ADMINPORT";
  if (server === "127.0.0.1:11212") return command;
  const word = /^[\w.:-]+$/.test(server) ? server : `'${server.replaceAll("'", "")}'`;
  return command.replace(/^leasectl (?!--server |ca |recover )/, () => `leasectl --server ${word} `);
}
