import { byId, html, muted, show, table, term } from "./dom.js";
import { count, duration, micros, percent, plural } from "./format.js";
import { keyButton } from "./inspect.js";

const keyColumns = [{ label: "Key", cell: keyButton }, { label: "Owner", cell: (k) => k.node }];

const hotColumns = [
  ...keyColumns,
  { label: "Requests/s", number: true, cell: (k) => count(k.per_second) },
  { label: "Share", number: true, hint: "Of all requests of the cluster", cell: (k) => percent(k.share) },
];

const blockedColumns = [
  ...keyColumns,
  { label: "Blocked by", cell: (k) => (k.parked ? `${k.by}, ${plural(k.parked, "reader")}` : k.by) },
  { label: "For", number: true, cell: (k) => duration(k.for_ms) },
];

export function showHotKeys({ hot_keys: keys }) {
  show(byId("hot-keys"), keys.length > 0 ? table(hotColumns, keys) : muted("No key gets 1 % of the requests."));
}

export function showPending({ pending, recent, blocked }) {
  const counts = [
    ["Leases", count(pending.leases)],
    ["Waiting readers", count(pending.parked)],
    ["Load time, p99", micros(recent.load_p99_us)],
    ["Intents", count(pending.intents)],
    ["Keys in doubt", count(pending.doubted_keys)],
    ["Shards in doubt", count(pending.doubted_shards)],
  ];
  show(byId("pending"),
    html("dl", { class: "counts" }, counts.map((pair) => html("div", {}, term(pair)))),
    blocked.length > 0 && table(blockedColumns, blocked));
}
