// @ts-check
// What the Go clients report of their reads.

import { byId, html, muted, show, table } from "./dom.js";
import { count, micros, percent } from "./format.js";

/**
 * @typedef {Record<string, number>} Counts
 * @typedef {{avoided_us: number, overhead_us: number}} Savings
 * @typedef {{prefix: string, statement?: string, advice?: string, reads: number, hits: number, loads: number, load_us: number, misses?: Counts, changed?: Counts, savings?: Savings}} Kind
 * @typedef {{source: string, misses: number}} Change
 * @typedef {{prefix: string, store: {found: number, absent: number, writes: number, failed: number}}} Store
 */

/** @type {(counts?: Counts) => string} */
const mostFrequent = (counts = {}) =>
  Object.entries(counts).sort((a, b) => b[1] - a[1]).slice(0, 2).map(([name, n]) => `${name} (${count(n)})`).join(", ");

/** @type {(savings: Savings) => string} */
const net = (s) => (s.avoided_us < s.overhead_us ? "−" : "") + micros(Math.abs(s.avoided_us - s.overhead_us));

/** @type {{label: string, number?: boolean, hint?: string, cell: (kind: Kind) => unknown}[]} */
const kindColumns = [
  { label: "Kind or statement", cell: (k) => html("div", {}, html("code", { title: k.prefix }, k.statement ?? k.prefix), k.advice ? muted(k.advice) : "") },
  { label: "Reads", number: true, cell: (k) => count(k.reads) },
  { label: "Hits", number: true, hint: "Values that the program could use", cell: (k) => percent(k.hits / k.reads) },
  { label: "Mean load", number: true, cell: (k) => micros(k.load_us / k.loads) },
  { label: "Saved", number: true, hint: "Time of the avoided statements with their round trips, less that of added ones; without the waits for the cache", cell: (k) => (k.savings ? net(k.savings) : "") },
  { label: "Misses", hint: "The most frequent causes", cell: (k) => mostFrequent(k.misses) },
  { label: "Changed by", hint: "The tables or kinds whose changes cause the most misses", cell: (k) => mostFrequent(k.changed) },
];

/** @type {{label: string, number?: boolean, cell: (change: Change) => unknown}[]} */
const changeColumns = [
  { label: "Table or kind", cell: (c) => html("code", {}, c.source) },
  { label: "Misses in the last minute", number: true, cell: (c) => count(c.misses) },
];

/** @type {{label: string, number?: boolean, hint?: string, cell: (store: Store) => unknown}[]} */
const storeColumns = [
  { label: "Store, counter or lock", cell: (s) => html("code", {}, s.prefix) },
  { label: "Found", number: true, cell: (s) => count(s.store.found) },
  { label: "Absent", number: true, hint: "These reads are no cache misses", cell: (s) => count(s.store.absent) },
  { label: "Writes", number: true, cell: (s) => count(s.store.writes) },
  { label: "Failed", number: true, cell: (s) => count(s.store.failed) },
];

/** @param {{kinds?: Kind[], stores?: Store[], changes?: Change[], connectors?: {verdict: string}[]}} overview of any release */
export function showKinds({ kinds = [], stores = [], changes = [], connectors = [] }) {
  show(byId("connectors"), html("p", {}, connectors.map((c) => c.verdict).join(" ")));
  show(byId("kinds"), kinds.length > 0 ? table(kindColumns, kinds) : muted("No Go client has reported reads of a typed cache or of the connector."));
  show(byId("stores"), stores.length > 0 ? table(storeColumns, stores) : html("span", {}));
  show(byId("changes"), changes.length > 0 ? table(changeColumns, changes) : muted("No change of a table has caused a miss of a cached query."));
}
