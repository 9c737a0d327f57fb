// Checks of the package for Node, for TestPackages.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import net from 'node:net'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Leasecache } from './leasecache.mjs'

/** @param {string} name */
const list = (name) => String(process.env[name]).split(',')

const addresses = list('ADDRESS')
const [host, port] = addresses[0].split(':')
const cache = new Leasecache({ addresses, timeout: 60_000 }) // a busy machine must not turn reads into misses

/** Sends a request as another program would, and returns the first line of the reply. @param {string} text */
async function raw(text) {
  const socket = net.connect(Number(port), host)
  socket.write(text + '\r\n')
  const [reply] = await once(socket, 'data')
  socket.destroy()
  return String(reply).split('\r\n')[0]
}

// It is first, because the node loses its shards after 30 s.
test('with a hung node, healthy nodes stay in use, and an invalidation waits for the owner', async () => {
  const cluster = new Leasecache({ addresses: list('CLUSTER'), namespace: 'shop:1:' })
  const hung = list('HUNG_KEYS')
  for (let rounds = 0, end = performance.now() + 20_000; rounds < 3; await sleep(100)) {
    /** @type {string[]} */
    const loads = []
    await Promise.all([...hung, ...list('HEALTHY_KEYS')].map((key) => cluster.get(key, () => loads.push(key))))
    rounds = loads.every((key) => hung.includes(key)) ? rounds + 1 : 0
    assert(performance.now() < end, `the keys of healthy nodes are loaded: ${loads}`)
  }
  setTimeout(() => process.kill(Number(process.env.HUNG_PID), 'SIGCONT'), 4000)
  await cluster.invalidate(hung[0])
})

test('a blocked event loop is no timeout', async () => {
  await cache.get('blocked', () => 'cached')
  const fresh = new Leasecache({ addresses, timeout: 2000 })
  for (const connection of ['new', 'open']) {
    const read = fresh.get('blocked', () => 'loaded')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2200)
    assert.equal(await read, 'cached', connection)
  }
})

test('a lease that arrives after the timeout is released', async () => {
  const upstream = net.connect(Number(port), host)
  const proxy = net.createServer().listen(0, '127.0.0.1').unref()
  const accepted = once(proxy, 'connection')
  await once(proxy, 'listening')
  const late = new Leasecache({ addresses: [`127.0.0.1:${/** @type {net.AddressInfo} */ (proxy.address()).port}`], timeout: 100 })
  assert.equal(await late.get('late', () => 1), 1)
  const [client] = await accepted
  let replies = ''
  upstream.on('data', (bytes) => (replies += bytes))
  client.pipe(upstream).pipe(client)
  while (!replies.endsWith('HD\r\n')) await once(upstream, 'data')
  assert.match(await raw('lg late'), /^LE /)
  late.close()
  proxy.on('connection', (socket) => socket.destroy())
})

test('a slow function keeps its lease', async () => {
  const reply = await cache.get('report', () => sleep(11_000).then(() => raw('lg report')))
  assert.match(reply, /^WT /)
  assert.equal(await cache.get('report', () => 'loaded'), reply)
})

test('a value that cannot be decoded is loaded again', async () => {
  for (const stored of ['1\r\n{', '0\r\n', '4 F16\r\n4711']) {
    await raw(`ms bad ${stored}`)
    assert.deepEqual([await cache.get('bad', () => 'new'), await cache.get('bad', () => 'again')], ['new', 'new'])
  }
  await raw(`ms compressed 1 F${1 << 29}\r\nx`) // by the Go client, which still needs it
  assert.deepEqual([await cache.get('compressed', () => 1), await raw('mg compressed f')], [1, `HD f${1 << 29}`])
})

test('the types that JSON lacks come back from a miss and from a hit', async () => {
  const at = new Date('2030-01-02T03:04:05.678Z')
  const values = [
    at, Buffer.from([0, 255]), new Set([1, at]), new Map([[at, new Set([2n])]]), -(2n ** 70n), Infinity, -Infinity, NaN,
    { text: at.toJSON(), like: { type: 'Buffer', data: [1] }, 7: at, none: null, rows: [{ at }, {}, { at, n: NaN }] },
    [...Array(300).keys(), at],
  ]
  for (const [i, value] of values.entries()) {
    assert.deepEqual(await cache.get(`typed:${i}`, () => value), value)
    assert.deepEqual(await cache.get(`typed:${i}`, () => 'loaded'), value)
  }
  const others = () => ({ gone: undefined, method() {}, url: new URL('http://shop.example/'), list: [undefined, at], at })
  assert.deepEqual(await cache.get('others', others), { url: 'http://shop.example/', list: [null, at], at })
})

test('a Date stays a Date in a program that has replaced its toJSON', async (t) => {
  t.mock.method(Date.prototype, 'toJSON', /** @this {Date} */ function () { return this.getTime() })
  await raw('ms numbered 3\r\n[7]') // as 0.17.0 has stored it
  for (let i = 0; i < 2; i++) assert.deepEqual(await cache.get('numbered', () => [new Date(7), 8]), [new Date(7), 8])
  assert.deepEqual(await cache.get('numbered', () => 'loaded'), [new Date(7), 8])
})

test("the JSON forms that a program has chosen stay", async (t) => {
  class Day extends Date { toJSON() { return '02/01/2027' } }
  class Named extends Map { name = 'rates' }
  for (let i = 0; i < 2; i++) assert.deepEqual(await cache.get('chosen', () => [new Day(), new Named()]), ['02/01/2027', { name: 'rates' }])

  Object.defineProperty(BigInt.prototype, 'toJSON', { configurable: true, value() { return Number(this) } })
  t.after(() => Reflect.deleteProperty(BigInt.prototype, 'toJSON'))
  assert.deepEqual(await cache.get('bigints', () => [1n, 2n ** 70n + 1n]), [1n, 2n ** 70n + 1n])
  assert.equal((await cache.get('bigints', () => [0], { plain: true }))[0], 1)
})

test('a value without these types is plain JSON, and so is one with the option', async () => {
  assert.deepEqual(await cache.get('simple', () => ({ id: 1 })), { id: 1 })
  assert.equal(await raw('mg simple s'), 'HD s8')
  assert.deepEqual(await cache.get('plain', () => [new Date(0)], { plain: true }), ['1970-01-01T00:00:00.000Z'])
  assert.equal(await raw('mg plain s'), 'HD s28')
  assert.deepEqual(await cache.get('plain', () => 'loaded', { plain: true }), ['1970-01-01T00:00:00.000Z'])
})

test('a value of a program that has kept no types is loaded again if it may have had one', async () => {
  await raw('ms older 26\r\n"1970-01-01T00:00:00.000Z"')
  assert.deepEqual([await cache.get('older', () => new Date(0)), await cache.get('older', () => 'again')], [new Date(0), new Date(0)])
  await raw('ms older 8\r\n{"id":1}')
  assert.deepEqual(await cache.get('older', () => 'loaded'), { id: 1 })
})

test('reads inside a function bypass the cache', async () => {
  await cache.get('part', () => 'old')
  /** @type {Promise<string> | undefined} */
  let afterwards
  const page = cache.get('page', async () => {
    await sleep(1)
    afterwards = page.then(() => cache.get('part', () => 'new'))
    return new Leasecache({ addresses }).get('part', () => 'new')
  })
  assert.deepEqual([await page, await cache.get('page', () => 'again'), await afterwards], ['new', 'new', 'old'])
})

test('tags', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {})
  await cache.get('tagged', () => 1, { tags: 'user:7' })
  await raw('lt u')
  assert.equal(await raw('mg tagged'), 'HD')
  await raw('lt user:7')
  assert.equal(await cache.get('tagged', () => 2, { tags: [...'123456789'] }), 2)
  assert.match(await raw('lg tagged'), /^LE /)
  assert.equal(warn.mock.callCount(), 1)
})

test('bad options', async (t) => {
  for (const address of ['memcached://ann:secret@host:1', 'secret@host:1']) {
    assert.throws(() => new Leasecache({ addresses: [address] }), /^(?!.*secret).*username/)
  }
  for (const bad of [{ addresses: [] }, { addresses: ['memcached://host:1'] }, { namespace: 'a b' }, { username: 'x' }, { timeout: 0 }]) {
    assert.throws(() => new Leasecache({ addresses, ...bad }), TypeError)
  }
  await assert.rejects(cache.get('\ud800', () => 1), TypeError)
  const warn = t.mock.method(console, 'warn', () => {})
  await cache.get('typo', () => 1, /** @type {object} */ ({ tag: 'x' }))
  assert.match(warn.mock.calls[0].arguments[0], /the option tag has no effect/)
})

test('options that are no object', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {})
  const now = performance.now()
  let minutes = 0
  t.mock.method(performance, 'now', () => now + minutes * 60_000)
  for (const options of [60, '60', null, true]) {
    assert.equal(await cache.get('no-object', () => minutes, /** @type {any} */ (options)), 0)
    minutes += 2
  }
  assert.equal(warn.mock.callCount(), 1)
  assert.match(warn.mock.calls[0].arguments[0], /no object.*ttl: 60/)
})

test('a full node is passed over', async () => {
  const cluster = new Leasecache({ addresses: [...list('FULL'), ...addresses], timeout: 60_000 })
  for (let n = 0; n < 6; n++) assert.equal(await cluster.get('full', () => n), 0)
})

test('close ends the requests under way', async () => {
  const closed = new Leasecache({ addresses })
  const invalidated = closed.invalidate('k')
  closed.close()
  await assert.rejects(invalidated, /closed/)
})

test('an unreachable cache', async () => {
  const gone = new Leasecache({ addresses: ['unix:/nonexistent'] })
  assert.equal(await gone.get('k', () => 1), 1)
  await assert.rejects(gone.invalidate('k'), /ENOENT/)
})
