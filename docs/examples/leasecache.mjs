// Reads through Leasecache with leases. See docs/client/django-and-node.md.
import { createHash } from 'node:crypto'
import net from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import tls from 'node:tls'

/**
 * @typedef {object} Options
 * @property {string[]} addresses HOST:PORT of any nodes
 * @property {string} [namespace] precedes each key and tag
 * @property {string} [username]
 * @property {string} [password]
 * @property {tls.ConnectionOptions} [tls] such as { ca }
 * @property {number} [timeout] of a request, in ms [1000]
 * @property {number} [poolSize] connections to each node [2]
 *
 * @typedef {{ code: string, words: string[], text: string }} Reply
 */

const WAIT = 2000 // ms for the load of another reader
const AVOID = 5000 // ms for which a node that has failed gets no reads
const MONTH = 30 * 24 * 3600 // the server takes a longer time to live for a date
const FINGERPRINT = 0x07ff0000 // the flags that plain JSON from the Go client has

/** Requests share a connection, and get their replies in order. Any failure ends it, so none gets another's reply. */
class Connection {
  /** @type {{ resolve(reply: Reply): void, reject(error: Error): void, timer: NodeJS.Timeout }[]} */
  #waiting = []
  #received = Buffer.alloc(0)
  #timeout

  /** @param {string} address @param {Options} options */
  constructor(address, options) {
    const colon = address.lastIndexOf(':')
    const to = { host: address.slice(0, colon).replace(/[[\]]/g, ''), port: Number(address.slice(colon + 1)) }
    let failure = new Error('the connection is closed')
    this.#timeout = options.timeout ?? 1000
    /** @type {net.Socket} */
    this.socket = options.tls ? tls.connect({ ...options.tls, ...to }) : net.connect(to)
    this.socket.setNoDelay().unref() // only the timers of requests keep the program alive
    this.socket.on('data', (/** @type {Buffer} */ bytes) => this.#receive(bytes))
    this.socket.on('error', (error) => (failure = error))
    this.socket.on('close', () => {
      for (const { reject, timer } of this.#waiting.splice(0)) {
        clearTimeout(timer)
        reject(failure)
      }
    })
    if (options.username) {
      const login = `${options.username} ${options.password}`
      this.request(`set auth 0 0 ${Buffer.byteLength(login)}\r\n${login}`).catch(() => {}) // the next request fails with it
    }
  }

  /** @param {string} text @returns {Promise<Reply>} */
  request(text) {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => this.socket.destroy(new Error('no reply in time')), this.#timeout)
      this.#waiting.push({ resolve, reject, timer })
      this.socket.write(text + '\r\n')
    })
  }

  /** @param {Buffer} bytes */
  #receive(bytes) {
    this.#received = Buffer.concat([this.#received, bytes])
    for (let end; (end = this.#received.indexOf('\r\n')) >= 0; ) {
      const line = this.#received.toString('utf8', 0, end)
      const [code, ...words] = line.split(' ')
      const last = code === 'VA' ? end + 2 + Number(words[0]) : end
      if (this.#received.length < last + 2) return
      const inStep = /^([A-Z]{2}|STORED|SERVER_ERROR|CLIENT_ERROR access denied)\b/.test(line)
      const first = inStep ? this.#waiting.shift() : undefined
      if (!first) return void this.socket.destroy(new Error(line))
      clearTimeout(first.timer)
      first.resolve({ code, words, text: this.#received.toString('utf8', end + 2, last) })
      this.#received = this.#received.subarray(last + 2)
    }
  }
}

// Keys and tags are spelled as the follower spells them.

/** @param {string} name */
const escape = (name) => name.replace(/[^!-$&-~\x80-\uffff]/g, encodeURIComponent)

/** @param {string} text */
const sha256 = (text) => createHash('sha256').update(text).digest('hex')

/** @param {string} key */
function spellKey(key) {
  if (!key) throw new TypeError('the key is empty')
  const text = escape(key)
  return Buffer.byteLength(text) > 218 ? `${/^[^:@]{1,64}(?=[:@])/.exec(text) ?? ''}:%h${sha256(text)}` : text
}

/** @param {string} tag */
function spellTag(tag) {
  const text = escape(tag)
  return Buffer.byteLength(text) > 32 ? sha256(text).slice(0, 32) : text
}

export class Leasecache {
  #options
  #nodes
  #turn = 0
  #warned = -Infinity

  /** @param {Options} options */
  constructor(options) {
    this.#options = { ...options, namespace: options.namespace ?? '', poolSize: options.poolSize ?? 2 }
    this.#nodes = options.addresses.map((address) => ({ address, failed: -Infinity, pool: /** @type {Connection[]} */ ([]) }))
  }

  /**
   * Returns a value from the cache, or else from load, also if the cache is unreachable. It passes through JSON either way.
   * @template T
   * @param {string} key
   * @param {() => T | Promise<T>} load queries the primary, outside of any transaction
   * @param {{ ttl?: number, tags?: string[] }} options ttl is in seconds
   * @returns {Promise<T>}
   */
  async get(key, load, { ttl = 600, tags = [] } = {}) {
    const name = this.#options.namespace + spellKey(key)
    let reply = await this.#try(`lg ${name} v f`)
    // It polls, because a request that waited at the server would hold up those behind it.
    for (let pause = 2, end = performance.now() + WAIT; reply?.code === 'WT' && performance.now() < end; pause *= 2) {
      await sleep(Math.min(pause, 100))
      reply = await this.#try(`lg ${name} v f`)
    }
    if (reply?.code === 'VA' && (Number(reply.words[1].slice(1)) & ~FINGERPRINT) === 0) return JSON.parse(reply.text)
    const lease = reply?.code === 'LE' && reply.words.find((word) => word.startsWith('L'))
    let end = `la ${name} ${lease}` // lets the next reader load at once
    try {
      const json = JSON.stringify((await load()) ?? null) // after the lease, never before it
      const marks = tags.map((tag) => ` G${this.#options.namespace}${spellTag(tag)}`).join('')
      if (ttl > 0 && tags.length <= 8 && !tags.includes('')) {
        end = `ls ${name} ${Buffer.byteLength(json)} ${lease} T${Math.ceil(Math.min(ttl, MONTH))}${marks}\r\n${json}`
      }
      return JSON.parse(json)
    } finally {
      if (lease) await this.#try(end) // the value is right for this read, even if the cache rejects it
    }
  }

  /**
   * Drops a value. Call it after a commit to read your own write. It throws if no node confirms it.
   * @param {string} key
   */
  async invalidate(key) {
    await this.#request(`ld ${this.#options.namespace}${spellKey(key)}`, false)
  }

  close() {
    for (const node of this.#nodes) node.pool.forEach((connection) => connection.socket.destroy())
  }

  /** @param {string} text */
  #try(text) {
    return this.#request(text, true).catch(() => undefined)
  }

  /**
   * Sends a request to any node, which forwards it. All of these requests are safe to repeat at the next one.
   * @param {string} text @param {boolean} optional
   */
  async #request(text, optional) {
    const turn = this.#turn++
    const place = Math.floor(turn / this.#nodes.length) % this.#options.poolSize
    let failure = new Error('all nodes have failed recently')
    for (const i of this.#nodes.keys()) {
      const node = this.#nodes[(turn + i) % this.#nodes.length]
      if (optional && performance.now() < node.failed + AVOID) continue
      if (!node.pool[place]?.socket.writable) node.pool[place] = new Connection(node.address, this.#options)
      try {
        const reply = await node.pool[place].request(text)
        if (!reply.code.endsWith('ERROR')) return reply
        failure = new Error(reply.words.join(' '))
      } catch (error) {
        node.failed = performance.now()
        failure = /** @type {Error} */ (error)
      }
      if (performance.now() > this.#warned + 60_000) {
        this.#warned = performance.now()
        console.warn(`leasecache: a request to ${node.address} has failed: ${failure.message}`)
      }
      if (optional) break // the database is the quicker way
    }
    throw failure
  }
}
