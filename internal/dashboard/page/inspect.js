// @ts-check
// The form that shows the state of one key, and its story. It never requests the value itself.

import { Failure, get } from "./api.js";
import { byId, html, input, muted, show, term } from "./dom.js";
import { base64, bytes, clock, duration, plural } from "./format.js";
import { keyButton, nameOf } from "./names.js";
import { story } from "./story.js";

/** @import {KeyEvent, KeyEvents, Name} from "./types.js" */

/**
 * @typedef {{size: number, tier?: string, age_ms: number, ttl_ms: number, stale: boolean, tags: string[]}} Value
 * @typedef {{left_ms: number, holder?: string}} Lease
 * @typedef {{kind: string, left_ms: number, writer?: string}} Intent
 * @typedef {{answer: string, value: Value | null, side_of?: Name, parts?: (Name & {state: string})[], durable?: boolean, backup?: string}} Content
 * @typedef {{lease: Lease | null, parked: number, intents: Intent[], doubts: string[]}} Pending
 * @typedef {{shard: number, shard_state: string, node: string, events: KeyEvents, trace: string}} Place
 * @typedef {Name & Content & Pending & Place} Key
 */

const shownEvents = 12;
const searchedEvents = 1000; // for the last rejection

/** @type {Record<string, string>} */
const answers = {
  hit: "a hit",
  changed: "a miss: a part has changed",
  unconfirmed: "a miss: a part is being written, is in doubt, has no proof, or cannot be read",
  lease: "a miss, and the lease to fill the key",
  durable: "a miss, and no lease: the key is durable",
  wait: "a miss; it waits for another reader's fill",
  quarantined: "no value and no lease: a writer's intent is open",
  unproven: "no value and no lease: the key is followed, and its follower has sent no recent proof",
  doubt: "no value until the database is fenced: the key is in doubt",
  closed: "no value until the intents of the shard's former owner have expired",
};

/** @type {(k: Key) => Element} */
function describe(k) {
  const unknown = "an unknown client";
  const lease = k.lease && `${duration(k.lease.left_ms)} left, ${plural(k.parked, "waiting reader")}, held by ${k.lease.holder ?? unknown}`;
  return html("dl", { class: "pairs" }, [
    ["Key", html("code", {}, nameOf(k))],
    ["A reader gets", answers[k.answer] ?? k.answer],
    ["Value", k.value ? describeValue(k.value) : "none"],
    ...(k.side_of ? [["Side key", html("div", {}, "A second release keeps its value here. It ends with the value of ", keyButton(k.side_of))]] : []),
    ["Parts", k.parts?.map((part) => html("div", {}, `${part.state}: `, keyButton(part))) ?? "none"],
    ["Shard", `${k.shard} on ${k.node}, ${k.shard_state}`],
    ["Durable", k.durable ? `yes, ${k.backup ? `with a backup on ${k.backup}` : "without a backup"}` : "no"],
    ["Lease", lease ?? "none"],
    ["Intents", k.intents.map((i) => `${i.kind}, ${duration(i.left_ms)} left, by ${i.writer ?? unknown}`).join("; ") || "none"],
    ["Doubts", k.doubts.join(", ") || "none"],
    ["As of", clock(Date.now())],
  ].map(term));
}

/** @type {(v: Value) => string} */
function describeValue(v) {
  return [
    `${bytes(v.size)} ${v.tier === "disk" ? "on disk" : "in memory"}`,
    `stored ${duration(v.age_ms)} ago`,
    v.ttl_ms < 0 ? "no expiry" : `expires in ${duration(v.ttl_ms)}`,
    v.stale && "stale",
    v.tags.length > 0 && `tags: ${v.tags.join(" ")}`,
  ].filter(Boolean).join(", ");
}

/** @type {Record<string, string> | undefined} */
let inspected;

/** @type {Promise<Key | Failure> | undefined} */
let pending; // a slow reply must not replace that of a later request

/** @type {(name: Record<string, string>, announce: string) => Promise<void>} */
async function inspect(name, announce) {
  const request = (pending = get("key", { ...name, limit: `${searchedEvents}` }));
  const reply = await request;
  if (request !== pending) return;
  pending = undefined;
  byId("inspected").ariaLive = announce;
  if (reply instanceof Failure) {
    if (reply.login) lastStory = undefined; // the user may no longer see it
    show(byId("inspected"), muted(`Cannot inspect the key: ${reply.message}.`), lastStory && story(lastStory.events, lastStory.trace));
    return;
  }
  lastStory = { events: withSeen(reply.events), trace: reply.trace };
  show(byId("inspected"), describe(reply), story(lastStory.events, lastStory.trace));
}

/** @type {{events: KeyEvents, trace: string} | undefined} */
let lastStory; // of the inspected key. A busy node forgets the events while a person reads

/**
 * A node derives the time of an event from its age, so that varies a little.
 * @type {(a: KeyEvent, b: KeyEvent) => boolean}
 */
const isSame = (a, b) =>
  a.kind === b.kind && a.token === b.token && a.client === b.client && Math.abs(Date.parse(a.time) - Date.parse(b.time)) < 1000;

/**
 * withSeen adds the events of earlier replies, and keeps the newest few. It also keeps the last rejection, however old.
 * @type {(reply: KeyEvents) => KeyEvents}
 */
function withSeen(reply) {
  const forgotten = lastStory?.events.events.filter((old) => !reply.events.some((event) => isSame(old, event))) ?? [];
  const all = [...forgotten, ...reply.events].sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
  const rejection = all.findLast((event) => event.kind === "rejected");
  const newest = all.slice(-shownEvents);
  return {
    ...reply,
    events: rejection && !newest.includes(rejection) ? [rejection, ...newest] : newest,
    truncated: reply.truncated || all.length > newest.length,
  };
}

export function forgetInspected() {
  inspected = pending = lastStory = undefined;
  input("key").value = "";
  show(byId("spaces"));
  show(byId("inspected"));
}

export function refreshInspected() {
  if (inspected && !pending) inspect(inspected, "off");
}

byId("inspect").addEventListener("submit", async (event) => {
  event.preventDefault();
  const typed = input("key").value;
  const key = typed.replace(/^[\s\p{Cf}]+|[\s\p{Cf}]+$/gu, "") || typed;
  const isBase64 = input("base64").checked;
  const asTyped = keyButton({ key64: base64(typed) });
  show(byId("spaces"), key !== typed && !isBase64 && ["The spaces around the key were left out. If they belong to it, inspect ", asTyped]);
  inspected = { [isBase64 ? "key64" : "key"]: key };
  lastStory = undefined;
  await inspect(inspected, "polite");
  byId("inspected").scrollIntoView({ block: "nearest" });
});

document.addEventListener("click", ({ target }) => {
  if (!(target instanceof HTMLButtonElement && target.matches(".key"))) return;
  input("key").value = target.value;
  input("base64").checked = target.name === "key64";
  input("key").form?.requestSubmit();
  input("key").oninput = () => (input("base64").checked = false); // that tick was only for this key
});

input("base64").addEventListener("change", () => (input("key").oninput = null));

document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || (event.target instanceof HTMLInputElement && event.target.type !== "checkbox")) return;
  event.preventDefault();
  input("key").focus();
  input("key").select();
});
