// @ts-check
// Keys and tags, which may have any bytes.

import { html } from "./dom.js";

/** @import {Name} from "./types.js" */

/** @type {(name: Name) => string} */
export function nameOf({ key, key64 = "" }) {
  if (key) return key;
  const bytes = atob(key64);
  return /^[ -~]*$/.test(bytes) ? JSON.stringify(bytes) : `${key64} (base64)`;
}

/**
 * keyButton shows a key, and inspects it when pressed.
 * @type {(name: Name) => Element}
 */
export const keyButton = (name) =>
  html("button", { class: "key", name: name.key64 ? "key64" : "key", value: name.key64 ?? name.key, title: nameOf(name) }, nameOf(name));
