// The form that shows the state of one key. It never requests the value itself.

import { get } from "./api.js";
import { byId, html, muted, show, term } from "./dom.js";
import { bytes, clock, duration, plural } from "./format.js";

const answers = {
  hit: "a hit",
  changed: "a miss: a part has changed",
  unconfirmed: "a miss: a part is being written, is in doubt, has no proof, or cannot be read",
  lease: "a miss, and the lease to fill the key",
  wait: "a miss; it waits for another reader's fill",
  quarantined: "no value and no lease: a writer's intent is open",
  doubt: "no value until the database is fenced: the key is in doubt",
  closed: "no value until the intents of the shard's former owner have expired",
};

const nameOf = ({ key, key64 }) => key ?? `${key64} (base64)`;

// keyButton shows a key, and inspects it when pressed.
export const keyButton = (name) =>
  html("button", { class: "key", name: name.key64 ? "key64" : "key", value: name.key64 ?? name.key }, nameOf(name));

function describe(k) {
  return html("dl", { class: "pairs" }, [
    ["Key", html("code", {}, nameOf(k))],
    ["A reader gets", answers[k.answer] ?? k.answer],
    ["Value", k.value ? describeValue(k.value) : "none"],
    ["Parts", k.parts?.map((part) => html("div", {}, `${part.state}: `, keyButton(part))) ?? "none"],
    ["Shard", `${k.shard} on ${k.node}, ${k.shard_state}`],
    ["Lease", k.lease ? `${duration(k.lease.left_ms)} left, ${plural(k.parked, "waiting reader")}, held by ${k.lease.holder ?? "an unknown client"}` : "none"],
    ["Intents", k.intents.map((intent) => `${intent.kind}, ${duration(intent.left_ms)} left, by ${intent.writer ?? "an unknown client"}`).join("; ") || "none"],
    ["Doubts", k.doubts.join(", ") || "none"],
    ["As of", clock(Date.now())],
  ].map(term));
}

function describeValue(v) {
  return [
    `${bytes(v.size)} ${v.tier === "disk" ? "on disk" : "in memory"}`,
    `stored ${duration(v.age_ms)} ago`,
    v.ttl_ms < 0 ? "no expiry" : `expires in ${duration(v.ttl_ms)}`,
    v.stale && "stale",
    v.tags.length > 0 && `tags: ${v.tags.join(" ")}`,
  ].filter(Boolean).join(", ");
}

let newest; // a slow reply must not replace that of a later request

byId("inspect").addEventListener("submit", async (event) => {
  event.preventDefault();
  const request = get("key", { [byId("base64").checked ? "key64" : "key"]: byId("key").value });
  newest = request;
  const content = await request.then(describe, (error) => muted(`Cannot inspect the key: ${error.message}.`));
  if (request !== newest) return;
  show(byId("inspected"), content);
  byId("inspected").scrollIntoView({ block: "nearest" });
});

document.addEventListener("click", ({ target }) => {
  if (!target.matches("button.key")) return;
  byId("key").value = target.value;
  byId("base64").checked = target.name === "key64";
  byId("inspect").requestSubmit();
});

document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target === byId("key")) return;
  event.preventDefault();
  byId("key").focus();
  byId("key").select();
});
