import { byId, html, muted, show, table, term } from "./dom.js";
import { bytes, count, duration, micros, percent, plural } from "./format.js";
import { keyButton, nameOf } from "./names.js";

const keyColumns = [{ label: "Key", cell: keyButton }, { label: "Owner", cell: (k) => k.node }];

const hotColumns = [
  ...keyColumns,
  { label: "Requests/s", number: true, cell: (k) => count(k.per_second) },
  { label: "Share", number: true, hint: "Of all requests of the cluster", cell: (k) => percent(k.share) },
];

const blockedColumns = [
  ...keyColumns,
  { label: "Blocked by", cell: (k) => (k.parked ? `${k.by}, ${plural(k.parked, "reader")}` : k.by) },
  { label: "For at least", number: true, cell: (k) => duration(k.for_ms) },
];

const prefixColumn = { label: "Prefix", cell: ({ prefix }) => (prefix.key || prefix.key64 ? html("code", {}, nameOf(prefix)) : "other keys") };

const memoryColumns = [
  prefixColumn,
  { label: "Memory", number: true, hint: "Keys and values, estimated from a sample. Durable values are counted, without their backups", cell: (p) => bytes(p.bytes) },
  { label: "Share", number: true, cell: (p) => percent(p.share) },
];

/** @typedef {{prefix: string, values: number, bytes: number}} DurablePrefix */

/** @type {{label: string, number?: boolean, hint?: string, cell: (p: DurablePrefix) => unknown}[]} */
const durableColumns = [
  { label: "Prefix", cell: (p) => html("code", {}, p.prefix) },
  { label: "Values", number: true, hint: "A few may have expired", cell: (p) => p.values.toLocaleString("en") },
  { label: "Memory", number: true, hint: "Without the backups", cell: (p) => bytes(p.bytes) },
];

const loadColumns = [
  prefixColumn,
  { label: "Loads", number: true, hint: "Leases granted, as far as the nodes' recent events show", cell: (l) => count(l.granted) },
  { label: "Stored", number: true, hint: "The other loads were rejected, or sent no value", cell: (l) => percent(l.filled / l.granted) },
  { label: "Mean time", number: true, cell: (l) => micros(l.took_us / l.ended) },
];

const counters = (pairs) => html("dl", { class: "counts" }, pairs.map((pair) => html("div", {}, term(pair))));

export function showLoads({ loads }) {
  const limits = muted("These are a few prefixes, as far as the nodes still remember their events.");
  show(byId("loads"), loads.length > 0 ? [table(loadColumns, loads), limits] : muted("No reader has taken a lease."));
}

export function showMemory({ prefixes }) {
  show(byId("memory"), prefixes.length > 0 ? table(memoryColumns, prefixes) : muted("No value is in memory."));
}

/** @type {(overview: {durable?: DurablePrefix[], nodes: {id: string, shards: number, report: object | null}[], placements?: {nodes: string[], waiting?: boolean}[]}) => void} */
export function showDurable({ durable = [], nodes, placements = [] }) {
  const silent = nodes.filter((n) => !n.report && n.shards > 0).map((n) => n.id);
  const unseen = new Set([...silent, ...placements.filter((p) => p.waiting).flatMap((p) => p.nodes)]);
  const lack = unseen.size > 0 && muted(`The figures lack the values of ${[...unseen].sort().join(", ")}.`);
  show(byId("durable"), durable.length > 0 && [table(durableColumns, durable), lack]);
}

export function showValues({ recent }) {
  show(byId("values"), counters([
    ["Stored", count(recent.stores)],
    ["Invalidated", count(recent.invalidations)],
    ["Tags invalidated", count(recent.tag_bumps)],
    ["Expired", count(recent.expiries)],
    ["Evicted", count(recent.evictions)],
    ["Too large", count(recent.too_large)],
  ]));
}

export function showHotKeys({ hot_keys: keys }) {
  show(byId("hot-keys"), keys.length > 0 ? table(hotColumns, keys) : muted("No key gets at least 1 % of the requests and 10 requests a second."));
}

export function showPending({ pending, recent, blocked, more_blocked: more }) {
  const counts = [
    ["Leases", count(pending.leases)],
    ["Waiting readers", count(pending.parked)],
    ["Load time, p99", micros(recent.load_p99_us)],
    ["Intents", count(pending.intents)],
    ["Keys in doubt", count(pending.doubted_keys)],
    ["Shards in doubt", count(pending.doubted_shards)],
  ];
  const cut = more && muted(`The list leaves out ${plural(more, "blocked key")}. leasectl leases, intents and doubts list all.`);
  show(byId("pending"), counters(counts), blocked.length > 0 && table(blockedColumns, blocked), cut);
}
