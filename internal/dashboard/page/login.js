// @ts-check
// The form that takes the place of the data while the node asks for a login.

import { dropLogin, hasLogin, keepLogin } from "./api.js";
import { byId, html, input, show } from "./dom.js";
import { forgetInspected } from "./inspect.js";

/** @import {Failure} from "./api.js" */

let isUntried = false; // the login has just been typed

/**
 * askForLogin shows the form if a failure calls for it, and reports whether the page must wait for it. A refused login is never
 * sent again, because the node would count each attempt.
 * @param {Failure} failure
 * @returns {boolean}
 */
export function askForLogin(failure) {
  const isTemporary = failure.status === 503; // the node does not know its users yet
  show(byId("refusal"), reasonOf(failure));
  if (!failure.login || (isTemporary && hasLogin())) return false; // a form that is shown stays until a login is accepted
  forgetInspected();
  const file = failure.login.token_file;
  show(byId("own-token"), file ? ["On this machine, the user and the secret in ", html("code", {}, file), " also work."] : []);
  dropLogin();
  showForm(true);
  return !isTemporary;
}

/** @type {(failure: Failure) => string} */
function reasonOf({ status, message }) {
  if (status !== 401) return `${status ? message[0].toUpperCase() : message[0]}${message.slice(1)}.`; // or else it begins with the host
  if (!hasLogin()) return "";
  if (isUntried) return "The user or the secret is wrong.";
  return "Your login is no longer valid: its secret was retired, or its user removed. Log in again.";
}

/** @type {(user?: string) => void} */
export function showUser(user) {
  isUntried = false;
  showForm(false);
  show(byId("user"), user ? `Logged in as ${user}` : "");
}

/** @type {(isShown: boolean) => void} */
function showForm(isShown) {
  const appears = isShown && byId("login").hidden;
  byId("login").hidden = !isShown;
  byId("log-out").hidden = !hasLogin();
  if (appears) input("name").focus();
}

byId("login").addEventListener("submit", (event) => {
  event.preventDefault();
  keepLogin(input("name").value.trim(), input("secret").value.trim());
  isUntried = true;
  input("secret").value = "";
  show(byId("refusal"), "");
});

byId("log-out").addEventListener("click", () => {
  dropLogin();
  location.reload();
});
