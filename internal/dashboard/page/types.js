// @ts-check
// The fields of the API's replies that the typed parts of the page read. Package api describes them. No browser loads this file.

/**
 * @typedef {{key?: string, key64?: string}} Name
 * @typedef {{severity: string, problem: string, detail: string, cure: string, command: string}} Finding
 * @typedef {{memory: {items: number}, commands: Record<string, number>}} Status
 * @typedef {{id: string, admin: string, peers: string, clients: string, report: {status: Status} | null}} Member
 * @typedef {{user?: string, tls: boolean, leasectl: string, bench: string, notes?: string[]}} Viewer
 * @typedef {{cluster: string, node: string, nodes: Member[], findings: Finding[], viewer?: Viewer}} Overview
 *
 * @typedef {{overview?: Overview, received: number, failure?: string}} PageState received is by the browser's clock
 */

/**
 * @typedef {object} KeyEvent
 * @property {string} time
 * @property {string} node
 * @property {string} kind
 * @property {Name[]} [tags]
 * @property {string} [token]
 * @property {string} [reason]
 * @property {number} [load_ms]
 * @property {number} [ttl_ms]
 * @property {string} [client]
 * @property {string} [user]
 * @property {string} [via]
 *
 * @typedef {{events: KeyEvent[], truncated: boolean, missing?: {node: string}[]}} KeyEvents
 */

export {};
