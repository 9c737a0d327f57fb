// The program of the page, for TestLeases. For each line of its input it prints the products, while others keep reading.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { Leasecache } from './leasecache.mjs'

const cache = new Leasecache({
  addresses: ['cache1:11211', 'cache2:11211', 'cache3:11211'], namespace: 'shop:',
  username: 'shop', password: process.env.SHOP_SECRET, tls: { ca: readFileSync('ca.crt') },
})

/** @param {number} id */
const product = (id) => cache.get(`product:${id}`, async () => {
  const { rows } = await db.query('SELECT name, cents FROM shop_product WHERE id = $1', [id])
  return rows[0] // a missing row is cached as null
})

const db = new pg.Pool()

await assert.rejects(cache.get('failed', () => Promise.reject(new Error('no database'))), /no database/)
const long = 'Łódź 5 € 🙂\r\n'.repeat(20_000)
assert.deepEqual([await cache.get('failed', () => long), await cache.get('failed', () => '')], [long, long])
assert.deepEqual([await cache.get('raced', () => cache.invalidate('raced')), await cache.get('raced', () => 1)], [null, 1])
assert.equal((await cache.get('large', () => 'x'.repeat(2 << 20))).length, 2 << 20)

/** @param {number} id */
async function read(id) {
  const { name, cents } = await product(id)
  assert(name.startsWith(`${id} `))
  const load = async () => (await db.query('SELECT cents FROM shop_product WHERE name = $1', [name])).rows[0].cents
  return [name, cents, await cache.get(`name:${name}`, load), await cache.get(`page:${id}`, load, { tags: [name] })]
}

Array.from({ length: 48 }, async (_, reader) => {
  for (;;) await sleep(20, await read(1 + (reader % 4)))
})
createInterface({ input: process.stdin }).on('line', async () => console.log(JSON.stringify(await Promise.all([1, 2, 3, 4].map(read)))))
