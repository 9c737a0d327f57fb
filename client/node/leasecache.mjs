// SPDX-License-Identifier: Apache-2.0
// Reads through Leasecache with leases. The manual is https://github.com/leasecache/leasecache/blob/main/docs/client/django-and-node.md.
import { AsyncLocalStorage } from 'node:async_hooks'
import { createHash } from 'node:crypto'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import tls from 'node:tls'
import { types } from 'node:util'

/**
 * @typedef {object} Options
 * @property {string[]} addresses HOST:PORT of any nodes
 * @property {string | undefined} [namespace] precedes each key and tag
 * @property {string | undefined} [username]
 * @property {string | undefined} [password]
 * @property {object | undefined} [tls] options of tls.connect, such as { ca }
 * @property {number | undefined} [timeout] of a request, in ms [1000]
 * @property {number | undefined} [poolSize] connections to each node [2]
 */

/**
 * What a value is after it has passed through JSON: undefined becomes null, and methods are lost. Unless Plain is true, a Date,
 * Buffer, Set, Map or bigint keeps its type.
 * @template T
 * @template {boolean} [Plain=false]
 * @typedef {unknown extends T ? T
 *   : T extends (Plain extends true ? never : Date | bigint | Uint8Array & { toJSON(): unknown }) ? T
 *   : T extends { toJSON(): infer Result } ? Cached<Result, Plain>
 *   : T extends string | number | boolean | null ? T
 *   : T extends Omitted ? null
 *   : T extends bigint ? never
 *   : T extends ReadonlyMap<infer Key, infer Item> ? (Plain extends true ? {} : Map<Cached<Key>, Cached<Item>>)
 *   : T extends ReadonlySet<infer Item> ? (Plain extends true ? {} : Set<Cached<Item>>)
 *   : T extends RegExp | Promise<unknown> ? {}
 *   : T extends ArrayBufferView ? Record<number, number>
 *   : T extends readonly (infer Item)[] ? (Item[] extends T ? Cached<Item, Plain>[] : { -readonly [I in keyof T]: Cached<T[I], Plain> })
 *   : { [K in keyof T as unknown extends T[K] ? K : T[K] extends Omitted ? never : Exclude<K, symbol>]: CachedField<T[K], Plain> }
 * } Cached
 */

/**
 * @template T
 * @template {boolean} [Plain=false]
 * @typedef {T extends Omitted ? undefined : Cached<T, Plain>} CachedField
 */

/** @typedef {undefined | void | symbol | Function} Omitted */

// All times are in ms.
const WAIT = 5000 // for the load of another reader
const RETRY_FOR = 10_000 // an invalidation is repeated for so long while its key has no owner
const TICK = 50 // see Connection
const SLOW = 100 // a reply that takes longer holds up the requests behind it
const STALL = 5000 // a connection is closed if a reply is so much later than its timeout
const PROBE_EVERY = 1000 // between the probes of a node that does not reply
const PROBE_LASTS = 5000 // a failed probe keeps reads away from its node for so long
const SEPARATE_FOR = 10_000 // see Cluster

const MONTH = 30 * 24 * 3600 // seconds; the server takes a longer time to live for a date
const MAX_TAGS = 8
const FINGERPRINT = 0x07ff0000 // the flags that plain JSON from the Go client has
const GO_LAYOUTS = 0xf8000000 // the flags of its other values

/** @type {Map<string, number>} */
const warned = new Map()

/** Logs each message at most once a minute. @param {string} message @param {string} detail */
function warn(message, detail) {
  if (performance.now() < (warned.get(message) ?? -Infinity) + 60_000) return
  warned.set(message, performance.now())
  console.warn(`leasecache: ${message}: ${detail}`)
}

/** @param {object} given @param {string[]} known */
function warnOfUnknown(given, known) {
  for (const name in given) if (!known.includes(name)) warn(`the option ${name} has no effect`, `the options are ${known.join(', ')}`)
}

let warnedOfNoObject = false

/** Returns the options of get, or none if they are no object. @template {object} T @param {T} given @returns {Partial<T>} */
function asOptions(given) {
  if (typeof given === 'object' && given !== null) return given
  if (!warnedOfNoObject) warn('the options of get have no effect, because they are no object', 'pass one such as { ttl: 60 }')
  warnedOfNoObject = true
  return {}
}

// Connections

class Reply {
  text = ''

  /** @param {string} line */
  constructor(line) {
    this.line = line
    this.words = line.split(' ')
    this.code = this.words[0]
    this.failed = this.code.endsWith('ERROR')
  }

  /** Returns the argument of a flag. @param {string} letter */
  flag(letter) {
    return this.words.findLast((word) => word[0] === letter)?.slice(1)
  }
}

class TimeoutError extends Error {}
class ClosedError extends Error {}

/**
 * Requests share a connection, and get their replies in order.
 *
 * It measures time in ticks of a timer, so that a blocked event loop, during which it cannot read, counts as one tick. A request that
 * times out keeps its place, so that no other gets its reply.
 */
class Connection {
  /** @type {{ resolve(reply: Reply): void, reject(error: Error): void, line: string, sent: number, late: boolean }[]} */
  #waiting = []
  #callers = 0 // the waiting requests that are not late; they keep the program alive
  #received = Buffer.alloc(0)
  #now = 0
  #timeout
  #socket
  #ticker
  #slow

  /** @param {net.NetConnectOpts} target @param {Options} options @param {() => void} slow is called while a reply is overdue */
  constructor(target, options, slow) {
    let failure = new Error('the connection is closed')
    this.#timeout = Number(options.timeout ?? 1000)
    this.#slow = slow
    this.#ticker = setTimeout(() => this.#tick(), TICK).unref()
    this.#socket = options.tls && 'port' in target ? tls.connect({ ...options.tls, ...target }) : net.connect(target)
    this.#socket.setNoDelay()
    this.#socket.on('data', (/** @type {Buffer<ArrayBuffer>} */ bytes) => this.#receive(bytes))
    this.#socket.on('error', (/** @type {Error} */ error) => (failure = error))
    this.#socket.on('close', () => this.#waiting.splice(0).forEach((request) => request.reject(failure)))
    if (options.username) {
      const login = `${options.username} ${options.password}`
      this.request(`set auth 0 0 ${Buffer.byteLength(login)}`, login).catch(() => {}) // the next request fails with it
    }
  }

  get open() {
    return this.#socket.writable
  }

  /** Whether a new request would wait behind one that has timed out. */
  get stuck() {
    return this.#waiting[0]?.late ?? false
  }

  close() {
    this.#socket.destroy()
  }

  /** @param {string} line @param {string} [data] @returns {Promise<Reply>} */
  request(line, data) {
    return new Promise((resolve, reject) => {
      if (this.#waiting.push({ resolve, reject, line, sent: this.#now, late: false }) === 1) this.#ticker.refresh()
      if (this.#callers++ === 0) this.#socket.ref()
      if (this.#callers > 1 && !this.#socket.writableCorked) {
        this.#socket.cork() // concurrent requests leave in one write
        process.nextTick(() => this.#socket.uncork())
      }
      this.#socket.write(data === undefined ? `${line}\r\n` : `${line}\r\n${data}\r\n`)
    })
  }

  #tick() {
    if (this.#waiting.length === 0) return
    this.#ticker.refresh()
    this.#now += TICK
    const waited = this.#now - this.#waiting[0].sent
    if (waited > this.#timeout + STALL) return void this.#socket.destroy(new TimeoutError('no reply in time'))
    if (waited > Math.min(SLOW, this.#timeout)) this.#slow()
    for (const request of this.#waiting) {
      if (this.#now - request.sent <= this.#timeout) break
      if (request.late) continue
      request.late = true
      request.reject(new TimeoutError('no reply in time'))
      if (--this.#callers === 0) this.#socket.unref()
    }
  }

  /** @param {Buffer<ArrayBuffer>} bytes */
  #receive(bytes) {
    this.#received = this.#received.length > 0 ? Buffer.concat([this.#received, bytes]) : bytes
    for (let end; (end = this.#received.indexOf('\r\n')) >= 0; ) {
      const reply = new Reply(this.#received.toString('utf8', 0, end))
      const last = reply.code === 'VA' ? end + 2 + Number(reply.words[1]) : end
      if (this.#received.length < last + 2) return
      const inStep = /^([A-Z]{2}|STORED|SERVER_ERROR|CLIENT_ERROR access denied)\b/.test(reply.line)
      const request = inStep ? this.#waiting.shift() : undefined
      if (!request) return void this.#socket.destroy(new Error(reply.line))
      reply.text = this.#received.toString('utf8', end + 2, last)
      this.#received = this.#received.subarray(last + 2)
      if (!request.late) {
        request.resolve(reply)
        if (--this.#callers === 0) this.#socket.unref()
      } else if (reply.code === 'LE') {
        this.request(`la ${request.line.split(' ')[1]} L${reply.flag('L')}`).catch(() => {}) // its reader has left
      }
    }
  }
}

/**
 * The connections to one address, and whether it replies.
 *
 * A late reply does not prove that the node is at fault, because it may have forwarded the request to an owner that hangs. So it only
 * makes the node suspect, and a probe, which the node answers by itself, decides.
 */
class Node {
  /** @type {Map<string, Connection>} */
  #lanes = new Map()
  /** @type {Promise<void> | undefined} */
  probing
  #probed = -Infinity
  #failed = false // the last probe
  #target
  #options
  #slow

  /** @param {string} address @param {Options} options @param {() => void} slow */
  constructor(address, options, slow) {
    const [, path, ipv6, host, port = 11211] = /^(?:unix:(.+)|(?:\[(.+)\]|([^\s:/[\]]+))(?::(\d{1,5}))?)$/.exec(address) ?? []
    if (!(path ?? ipv6 ?? host) || Number(port) > 65535) throw new TypeError(`an address must be HOST:PORT or unix:PATH, not "${address}"`)
    this.address = address
    this.#target = path ? { path } : { host: ipv6 ?? host, port: Number(port) }
    this.#options = options
    this.#slow = slow
  }

  get down() {
    return this.#failed && performance.now() < this.#probed + PROBE_LASTS
  }

  /** Returns 0 for a node that replies, and more the worse it is. */
  trouble() {
    if (this.#failed) this.probe()
    return this.down ? 2 : Number(this.#failed || this.probing !== undefined)
  }

  /** Returns the connection with this name, and opens it if necessary. @param {string} name */
  lane(name) {
    let connection = this.#lanes.get(name)
    if (!connection?.open) {
      connection = new Connection(this.#target, this.#options, () => {
        if (name === 'probe') return
        this.#slow()
        this.probe()
      })
      this.#lanes.set(name, connection)
    }
    return connection
  }

  probe() {
    if (this.probing || performance.now() < this.#probed + (this.#failed ? PROBE_EVERY : SLOW)) return
    const connection = this.lane('probe')
    this.probing = connection.request('mn').then(() => false, () => true).then((failed) => {
      this.#failed = failed
      this.#probed = performance.now()
      this.probing = undefined
      if (failed) connection.close()
    })
  }

  close() {
    for (const connection of this.#lanes.values()) connection.close()
  }
}

/**
 * Sends each request to any node, which forwards it to the owner of its key.
 *
 * Replies keep their order, so an owner that hangs would hold up the keys of all others. For a while after a slow reply, each request
 * therefore first forbids the node to forward it. The node then names the owner, and the request is sent again on a connection that
 * serves only that owner.
 */
class Cluster {
  #nodes
  #poolSize
  #turn = 0
  #closes = 0
  #separateUntil = -Infinity

  /** @param {Options} options */
  constructor(options) {
    this.#poolSize = options.poolSize ?? 2
    this.#nodes = options.addresses.map((address) => new Node(address, options, () => (this.#separateUntil = performance.now() + SEPARATE_FOR)))
  }

  /**
   * Returns a reply, which may be an error, or throws. All requests of this file are safe to repeat at the next node.
   * @param {string} line @param {string | undefined} data
   * @param {boolean} optional gives up after a timeout, and does not try nodes that are down
   */
  async #send(line, data, optional) {
    const turn = this.#turn++
    const place = String(Math.floor(turn / this.#nodes.length) % this.#poolSize)
    const nodes = this.#nodes.map((_, i) => this.#nodes[(turn + i) % this.#nodes.length])
    let failure = new Error('no node replies')
    const closes = this.#closes
    for (const node of nodes.sort((a, b) => a.trouble() - b.trouble())) {
      if (node.trouble() === 2 && optional) break
      try {
        let connection
        if (performance.now() < this.#separateUntil && line[0] === 'l') {
          const reply = await node.lane('unforwarded').request(`${line} n`, data)
          if (reply.code !== 'MV') return reply
          connection = node.lane(`to ${reply.words[3]}`)
        }
        connection ??= node.lane(place)
        if (optional && connection.stuck) break
        return await connection.request(line, data)
      } catch (error) {
        failure = /** @type {Error} */ (error)
        if (this.#closes > closes) throw new ClosedError('the cache was closed')
        node.probe()
        warn(`a request to ${node.address} has failed`, failure.message || String(failure))
        if (error instanceof TimeoutError && (optional || node.down)) break // the database is the quicker way
      }
    }
    throw failure
  }

  /** Sends a request that a read can do without. @param {string} line @param {string} [data] */
  async attempt(line, data) {
    try {
      const reply = await this.#send(line, data, true)
      if (reply.failed) warn(`the cache has rejected a request with ${reply.code}`, reply.line)
      return reply
    } catch {
      return undefined
    }
  }

  /** Repeats a request while some node replies, until the keys of a lost node have a new owner. @param {string} line */
  async invalidate(line) {
    for (const end = performance.now() + RETRY_FOR; ; await sleep(100)) {
      const reply = await this.#send(line, undefined, false).catch(async (error) => {
        await Promise.all(this.#nodes.map((node) => node.down || node.probing))
        if (error instanceof ClosedError || performance.now() > end || this.#nodes.every((node) => node.down)) throw error
      })
      if (reply?.code === 'HD') return
      if (reply && (performance.now() > end || reply.code !== 'SERVER_ERROR')) throw new Error(reply.line)
    }
  }

  close() {
    this.#closes++
    for (const node of this.#nodes) node.close()
  }
}

/** The right to fill a key once. It is extended until it is ended, so that a slow function keeps it. */
class Lease {
  #cluster
  #name
  #token
  #length
  #deadline
  #ended = false
  /** @type {NodeJS.Timeout | undefined} */
  #timer

  /** @param {Cluster} cluster @param {string} name @param {Reply} reply */
  constructor(cluster, name, reply) {
    this.#cluster = cluster
    this.#name = name
    this.#token = reply.flag('L')
    this.#length = Number(reply.flag('e'))
    this.#deadline = performance.now() + this.#length
    this.#extendLater()
  }

  #extendLater() {
    const left = this.#deadline - performance.now()
    if (this.#ended || left < 10) return
    this.#timer = setTimeout(async () => {
      const sent = performance.now()
      const reply = await this.#cluster.attempt(`le ${this.#name} L${this.#token} e${this.#length}`)
      if (reply?.code === 'HD' || reply?.code === 'EX') this.#deadline = sent + Number(reply.flag('e') ?? 0)
      this.#extendLater()
    }, left / 2).unref()
  }

  #end() {
    this.#ended = true
    clearTimeout(this.#timer)
  }

  /** Returns false if the cache refuses such a value. @param {string} json @param {string} flags */
  async fill(json, flags) {
    this.#end()
    const reply = await this.#cluster.attempt(`ls ${this.#name} ${Buffer.byteLength(json)} L${this.#token} ${flags}`, json)
    if (reply?.code === 'CLIENT_ERROR') await this.release() // denied: the lease is still open
    return !reply?.failed
  }

  /** Lets the next reader load at once. The release of an expired lease would drop that reader's value. */
  async release() {
    this.#end()
    if (performance.now() < this.#deadline) await this.#cluster.attempt(`la ${this.#name} L${this.#token}`)
  }
}

// Keys and tags are spelled as the follower spells them.

/** @param {string} name */
const escape = (name) => name.replace(/[^!-$&-~\x80-\uffff]/g, encodeURIComponent)

/** @param {string} text */
const sha256 = (text) => createHash('sha256').update(text).digest('hex')

/** @param {string} namespace @param {string} key */
function spellKey(namespace, key) {
  if (typeof key !== 'string' || !key || /\p{Surrogate}/u.test(key)) throw new TypeError('a key must be a well-formed string that is not empty')
  const text = escape(key)
  const room = Math.min(218, 250 - Buffer.byteLength(namespace))
  if (Buffer.byteLength(text) <= room) return namespace + text
  const kind = /^[^:@]+(?=[:@])/.exec(text) ?? ''
  const digest = `:%h${sha256(text)}`
  return namespace + (Buffer.byteLength(kind + digest) <= room ? kind + digest : digest)
}

/** Returns the flags for the tags of a fill, or undefined if it cannot have them. @param {string} namespace @param {string | string[]} tags */
function spellTags(namespace, tags) {
  const texts = [...new Set(typeof tags === 'string' ? [tags] : tags)].map((tag) => escape(String(tag)))
  const names = texts.map((text) => namespace + (Buffer.byteLength(text) > 32 ? sha256(text).slice(0, 32) : text))
  if (texts.length > MAX_TAGS || texts.includes('') || names.some((name) => Buffer.byteLength(name) > 64)) return undefined
  return names.map((name) => ` G${name}`).join('')
}

// Values
//
// A value is JSON, so every language can read it. White space at its end has the types that JSON lacks: for each such place a number
// in spaces and tabs, and a carriage return. The number has the index in TYPES, and the count of the values since the last such place, in
// the order of the text. A tab ends this list. So a value without that tab is from a program that has kept no types.

/** @type {((json: any) => unknown)[]} */
const TYPES = [
  (json) => new Date(json ?? NaN), (json) => Buffer.from(json.data), (json) => new Set(json), (json) => new Map(json), BigInt,
  () => Infinity, () => -Infinity, () => NaN,
]
const [DATE, BUFFER, SET, MAP, BIGINT, NOT_FINITE] = TYPES.keys()

/** Returns the index in TYPES, and what to store. @param {unknown} original @param {unknown} json the result of its toJSON @returns {[number, unknown] | undefined} */
function typeOf(original, json) {
  if (typeof original === 'bigint') return [BIGINT, Number.isSafeInteger(json) && json === Number(original) ? json : String(original)]
  if (types.isDate(original)) return typeOfDate(original, json)
  if (typeof json === 'number') return Number.isFinite(json) ? undefined : [NOT_FINITE + [Infinity, -Infinity, NaN].findIndex((n) => Object.is(n, json)), null]
  if (typeof original !== 'object') return undefined
  if (Buffer.isBuffer(original)) return [BUFFER, Buffer.prototype.toJSON.call(original)]
  if (!(types.isSet(json) || types.isMap(json)) || Object.keys(json).length > 0) return undefined // the fields of a subclass stay
  return [types.isSet(json) ? SET : MAP, [...json]]
}

/**
 * Is typeOf for a Date. A subclass with its own toJSON keeps its JSON, but a replaced Date.prototype.toJSON does not count.
 * @param {Date} date @param {unknown} json @returns {[number, unknown] | undefined}
 */
function typeOfDate(date, json) {
  const iso = Number.isNaN(date.getTime()) ? null : date.toISOString()
  return json === iso || date.toJSON === Date.prototype.toJSON ? [DATE, iso] : undefined
}

/** Reports whether JSON may have been made from one of TYPES. @param {string} json */
function mayLackTypes(json) {
  return /null|\{\}|"type":"Buffer"|T\d\d:\d\d:\d\d\.\d{3}Z"/.test(json) || 'toJSON' in BigInt.prototype ||
    new Date(0).toJSON() !== '1970-01-01T00:00:00.000Z'
}

/** @param {unknown} value @param {boolean} plain */
function encode(value, plain) {
  if (plain) return JSON.stringify(value ?? null) ?? 'null'
  let list = ''
  let since = 0
  const json = JSON.stringify(value ?? null, /** @this {any} */ function (key, json) {
    const found = typeOf(this[key], json)
    if (found) {
      list += (since * TYPES.length + found[0]).toString(2).replaceAll('0', ' ').replaceAll('1', '\t') + '\r'
      since = 0
      return found[1]
    }
    if (Array.isArray(this) || !['undefined', 'function', 'symbol'].includes(typeof json)) since++
    return json
  }) ?? 'null'
  return list || mayLackTypes(json) ? `${json}${list}\t` : json
}

/** @param {string} text @param {boolean} plain @returns {any} */
function parse(text, plain) {
  const root = [JSON.parse(text)]
  if (plain || !text.endsWith('\r\t')) return root[0]
  const list = text.slice(text.trimEnd().length, -2).split('\r').map((bits) => parseInt(bits.replaceAll(' ', '0').replaceAll('\t', '1'), 2))
  let [next, since] = [0, 0]
  /** @param {any} holder */
  const restoreIn = (holder) => {
    for (const key of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
      if (next === list.length) return
      const json = holder[key]
      const type = since === Math.floor(list[next] / TYPES.length) ? list[next++] % TYPES.length : undefined
      since = type === undefined ? since + 1 : 0
      if (typeof json === 'object' && json !== null) restoreIn(json)
      if (type !== undefined) holder[key] = TYPES[type](json)
    }
  }
  restoreIn(root)
  return root[0]
}

/** Returns undefined for a miss, and for a value that cannot be used. @param {Reply | undefined} reply @param {boolean} plain */
function decode(reply, plain) {
  if (reply?.code !== 'VA') return undefined
  try {
    if (Number(reply.flag('f')) & ~FINGERPRINT) throw new Error(`it has the client flags ${reply.flag('f')}`)
    return plain || reply.text.endsWith('\t') || !mayLackTypes(reply.text) ? parse(reply.text, plain) : undefined
  } catch {
    warn('a cached value cannot be decoded, and counts as a miss', 'it is not JSON')
  }
}

/**
 * It is set while a load runs, and remains in the timers and sockets that the load opens. A program that both imports and requires this
 * package has its code twice, and the two share this.
 * @type {AsyncLocalStorage<{ running: boolean }>}
 */
const loading = (/** @type {any} */ (globalThis)[Symbol.for('leasecache.loading')] ??= new AsyncLocalStorage())

/** Runs a load, and returns its result as JSON. @param {() => unknown} load @param {boolean} plain */
async function loadJSON(load, plain) {
  const state = { running: true }
  try {
    return await loading.run(state, async () => encode(await load(), plain))
  } finally {
    state.running = false
  }
}

export class Leasecache {
  #cluster
  #namespace
  /** @type {Set<string>} keys whose last result could not be cached, or did not come in time */
  #notWorthWaiting = new Set()

  /** @param {Options} options */
  constructor(options) {
    const { addresses, username, password, timeout, poolSize } = options
    const namespace = options.namespace ?? ''
    warnOfUnknown(options, ['addresses', 'namespace', 'username', 'password', 'tls', 'timeout', 'poolSize'])
    if (!Array.isArray(addresses) || addresses.length === 0) throw new TypeError("addresses must be a list, such as ['127.0.0.1:11211']")
    if (addresses.some((address) => /^(?!unix:).*(@|password=)/is.test(address))) {
      throw new TypeError('an address must be HOST:PORT or unix:PATH: use the options username and password')
    }
    if (/[^!-~\x80-\uffff]/.test(namespace) || Buffer.byteLength(namespace) > 100) throw new TypeError('the namespace has a space, or is too long')
    if (!username !== !password) throw new TypeError('give both a username and a password, or neither')
    if (!((timeout ?? 1) > 0 && (poolSize ?? 1) >= 1)) throw new TypeError('timeout and poolSize must be numbers above 0')
    this.#namespace = namespace
    this.#cluster = new Cluster({ ...options })
  }

  /**
   * Returns a value from the cache, or else from load, also if the cache is unreachable. It passes through JSON either way, but
   * a Date, Buffer, Set, Map, bigint or number that is not finite comes back as it was.
   * Inside the load of another get, it loads, unless a callback or a shared batch has lost the async context of that load.
   * @template T
   * @template {boolean} [Plain=false]
   * @param {string} key
   * @param {() => T | Promise<T>} load queries the primary, outside of any transaction
   * @param {{ ttl?: number, tags?: string | string[], plain?: Plain }} [options] ttl is in seconds [600]. plain keeps none of these
   *   types, and is for values that programs in other languages read or store
   * @returns {Promise<Cached<T, Plain>>}
   */
  async get(key, load, options = {}) {
    const name = spellKey(this.#namespace, key)
    const given = asOptions(options)
    const { ttl = 600, tags = [], plain = false } = given
    warnOfUnknown(given, ['ttl', 'tags', 'plain'])
    // A cached value may be about to be invalidated, after the one that is being made from it.
    if (loading.getStore()?.running) return parse(await loadJSON(load, plain), plain)
    const [value, reply] = await this.#read(name, plain)
    if (value !== undefined) return value
    if (reply?.code !== 'LE') return parse(await loadJSON(load, plain), plain)

    const lease = new Lease(this.#cluster, name, reply)
    let json, marks
    try {
      marks = spellTags(this.#namespace, tags)
      json = await loadJSON(load, plain) // after the lease, never before it
    } catch (error) {
      await lease.release()
      throw error
    }
    if (marks === undefined) warn(`a value is not cached, because it has more than ${MAX_TAGS} tags, or one that is empty or too long`, 'use fewer and shorter tags')
    // The value is right for this read, even if the cache rejects it.
    const cacheable = marks !== undefined && ttl > 0 ? await lease.fill(json, `T${Math.ceil(Math.min(ttl, MONTH))}${marks}`) : await lease.release()
    if (cacheable) this.#notWorthWaiting.delete(name)
    else this.#stopWaitingFor(name)
    return parse(json, plain)
  }

  /** @param {string} name */
  #stopWaitingFor(name) {
    if (this.#notWorthWaiting.size >= 1024) this.#notWorthWaiting.clear()
    this.#notWorthWaiting.add(name)
  }

  /**
   * Returns the value if there is one, and the last reply. It polls for another reader's load, because a request that waited at the
   * server would hold up those behind it.
   * @param {string} name @param {boolean} plain @returns {Promise<[any, Reply | undefined]>}
   */
  async #read(name, plain) {
    const end = performance.now() + WAIT
    for (let pause = 2, dropped = false; ; pause *= 2) {
      const reply = await this.#cluster.attempt(`lg ${name} v f`)
      const value = decode(reply, plain)
      if (reply?.code === 'VA' && value === undefined && !dropped && !(Number(reply.flag('f')) & GO_LAYOUTS)) {
        dropped = true
        await this.#cluster.attempt(`mg ${name} T-1`) // makes it expire, which needs no right to invalidate
      } else if (reply?.code === 'WT' && performance.now() < end && !this.#notWorthWaiting.has(name)) {
        await sleep(Math.min(pause, 100))
      } else {
        if (reply?.code === 'WT') this.#stopWaitingFor(name)
        else if (value !== undefined) this.#notWorthWaiting.delete(name)
        return [value, reply]
      }
    }
  }

  /**
   * Drops a value. Call it after a commit to read your own write. It throws if no node confirms it.
   * @param {string} key
   */
  async invalidate(key) {
    await this.#cluster.invalidate(`ld ${spellKey(this.#namespace, key)}`)
  }

  /** Closes the connections. Idle ones do not keep the program alive. */
  close() {
    this.#cluster.close()
  }
}
