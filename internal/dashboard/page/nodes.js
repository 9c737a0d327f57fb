import { byId, html, show, state, svg, table, term } from "./dom.js";
import { bytes, count, duration, hitRate, micros, percent } from "./format.js";

const tones = { ok: "ok", unknown: "neutral", drained: "neutral", starting: "warning", slow: "warning" };
const toneOf = (node) => tones[node.state] ?? "critical";

/** @type {(activity?: {hits?: number, misses?: number}) => number} */
const readsOf = ({ hits = 0, misses = 0 } = {}) => hits + misses;

// reported makes a column that is empty for a node without a report.
const reported = (label, cell, hint) => ({ label, hint, number: true, cell: (node) => node.report && cell(node.report, node) });

const columns = [
  { label: "Node", cell: (n) => [html("strong", {}, n.id), html("small", { class: "muted" }, n.clients && `clients: ${n.clients}`)] },
  { label: "State", cell: (n) => (n.state === "ok" && n.finding ? state(n.finding.severity, "has a problem") : state(toneOf(n), n.state)) },
  { label: "Role", cell: (n) => (n.leads ? "leader" : n.votes ? "voter" : "–") + (n.zone ? ` (${n.zone})` : "") },
  { label: "Shards", number: true, cell: (n) => count(n.shards) },
  reported("Requests/s", (r) => count(r.recent.requests)),
  reported("Hit rate", (r, n) => percent(hitRate({ ...r.recent, copy_hits: n.copyHitsPerRead * readsOf(r.recent) })), "With its part of the hits on copies in clients"),
  reported("p99", (r) => micros(r.recent.p99_us), "Latency of commands, including the wait for other nodes"),
  reported("Round trip", (_, n) => micros(n.round_trip_us), "How long other nodes wait for this one"),
  reported("Memory", ({ status: { memory } }) => `${percent(memory.used_bytes / memory.limit_bytes)} of ${bytes(memory.limit_bytes)}`),
  reported("Evictions/s", (r) => count(r.recent.evictions)),
  reported("Clients", (r) => count(r.status.connections.current)),
  reported("Up", (r) => duration(r.status.uptime_ms)),
  { label: "Version", cell: (n) => n.version },
];

// These show the worst of a node's mappings.
const worst = ({ status: { followed = [] } }, field) => Math.max(1, ...followed.map((f) => f[field]));
const unproven = (r) => r.status.followed?.some((f) => !f.proven);
const followerColumns = [
  reported(
    "Proof age",
    (r) => (unproven(r) ? state("critical", `none for ${duration(worst(r, "proof_age_ms"))}`) : micros(1000 * worst(r, "proof_age_ms"))),
    "Followed keys are served while the follower's newest proof is within its bound",
  ),
  reported("Followers", (r) => r.status.followed?.map((f) => f.followers ?? "–").join(", ") ?? "–", "How many are alive, for each mapping"),
  reported("Lag", (r) => (unproven(r) ? "–" : micros(1000 * worst(r, "lag_ms"))), "How far the follower is behind the database"),
];

/** @typedef {{status: {durable?: {used_bytes: number, room_bytes: number, waiting_shards?: number}}}} DurableReport */

/** @type {(report: DurableReport) => string | undefined} */
const durableRoom = ({ status: { durable: d } }) => d && `${percent(d.used_bytes / d.room_bytes)} of ${bytes(d.room_bytes)}`;

/** @type {(node: {report: DurableReport | null, only_copies?: number}) => unknown} */
function backups({ report, only_copies: onlyCopies }) {
  if (!report) return onlyCopies && state("critical", `${onlyCopies} only here`);
  const waiting = report.status.durable?.waiting_shards;
  const lacks = [onlyCopies && `${onlyCopies} missing`, waiting && `${waiting} waiting`].filter(Boolean);
  return lacks.length > 0 ? state(waiting ? "critical" : "warning", lacks.join(", ")) : "all";
}

const durableColumns = [
  reported("Durable", durableRoom, "The room for durable values that is used, with the backups of other nodes"),
  { label: "Backups", number: true, cell: backups, hint: "Whether another running node has a copy of each shard that is on this node's disk" },
];

export function showNodes({ nodes, findings, recent }) {
  const copyHitsPerRead = (recent?.copy_hits ?? 0) / (readsOf(recent) || 1);
  const rows = nodes.map((n) => ({ ...n, copyHitsPerRead, finding: findings.find((f) => f.nodes?.includes(n.id)) }));
  const shown = nodes.some((n) => n.report?.status.followed) ? columns.toSpliced(-2, 0, ...followerColumns) : columns;
  const all = nodes.some((n) => n.report?.status.durable) ? shown.toSpliced(-2, 0, ...durableColumns) : shown;
  const place = byId("nodes");
  show(place, table(all, rows, (n) => ({ class: toneOf(n), "data-node": n.id })));
  place.classList.remove("blocks");
  place.classList.toggle("blocks", place.scrollWidth > place.clientWidth);
}

export function showShards({ nodes, shards, unowned }) {
  const rows = nodes.map((n) => [n.id, bar(shardsOf(n), shards)]);
  if (unowned > 0) rows.push(["none", bar([[unowned, "without an owner", "critical"]], shards)]);
  show(byId("shards"), html("dl", { class: "pairs" }, rows.map(term)));
}

// shardsOf returns [number, state, tone] for each state of a node's shards.
function shardsOf(node) {
  if (!node.report || toneOf(node) === "critical" || node.state === "starting") return [[node.shards, "assigned", toneOf(node)]];
  const { open, doubt, closed } = node.report.status.shards;
  return [[open, "open", "accent"], [doubt, "in doubt", "warning"], [closed, "closed", "neutral"]];
}

function bar(parts, total) {
  let end = 0;
  const rectangles = parts.map(([width, , tone]) => {
    end += width;
    return svg("rect", { class: tone, x: end - width, width, height: 1 });
  });
  return [
    parts.filter(([n]) => n > 0).map(([n, name]) => `${count(n)} ${name}`).join(", ") || "no shards",
    svg("svg", { viewBox: `0 0 ${total} 1`, preserveAspectRatio: "none", "aria-hidden": true }, rectangles),
  ];
}
