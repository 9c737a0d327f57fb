// @ts-check
// Requests to the admin API, with the login of this tab.

import { base64 } from "./format.js";

const timeout = 6000;

// The storage ends with the tab. A cookie would also go to all other ports of this host.
const loginKey = `leasecache ${location.pathname}`;

export const hasLogin = () => sessionStorage.getItem(loginKey) !== null;

export const dropLogin = () => sessionStorage.removeItem(loginKey);

/** @type {(user: string, secret: string) => void} */
export const keepLogin = (user, secret) => sessionStorage.setItem(loginKey, base64(`${user}:${secret}`));

export class Failure extends Error {
  /**
   * @param {string} message
   * @param {number} [status]
   * @param {{token_file?: string}} [login] is present if a login, or another one, would help
   */
  constructor(message, status, login) {
    super(message);
    this.status = status;
    this.login = login;
  }
}

// The commands on the page get this address. Behind a proxy, leasectl cannot use the page's, so the node names its own.
let server = location.pathname === "/" && location.port ? location.host : "";

/**
 * get returns the reply of an admin route, or a Failure. The address is relative, so the page works under a proxy's prefix.
 * @template Reply
 * @param {string} route
 * @param {Record<string, string>} query
 * @returns {Promise<Reply | Failure>}
 */
export async function get(route, query) {
  const url = new URL(`api/v1/${route}?${new URLSearchParams({ ...query, server })}`, location.origin + location.pathname);
  const headers = new Headers({ "X-Requested-With": "dashboard" });
  if (hasLogin()) headers.set("Authorization", `Basic ${sessionStorage.getItem(loginKey)}`);
  try {
    const response = await fetch(url, { headers, cache: "no-store", signal: AbortSignal.timeout(timeout) });
    if (response.ok) {
      const reply = await response.json();
      if (reply.viewer && reply.viewer.tls !== (location.protocol === "https:")) server = ""; // a proxy adds or removes TLS
      return reply;
    }
    const { error, login } = await response.json().catch(() => ({}));
    return new Failure(error ?? `${location.host} replied with status ${response.status}`, response.status, login);
  } catch {
    return new Failure(`${location.host} does not reply`);
  }
}
