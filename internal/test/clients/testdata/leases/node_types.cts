// The compiler checks this file under node16, with the package as it is installed.
import { Leasecache, type Cached } from 'leasecache'

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
type AllTrue<T extends true[]> = T
type Document = string | number | null | Document[] | { [key: string]: Document }
interface Row { id: number; at: Date; note?: string; ends: Date | null; extra: any; total(): number }

export type Checks = AllTrue<[
  Same<Cached<Row | undefined>, { id: number; at: Date; note?: string; ends: Date | null; extra: any } | null>,
  Same<Cached<Row | undefined, true>, { id: number; at: string; note?: string; ends: string | null; extra: any } | null>,
  Same<Cached<(Date | undefined)[]>, (Date | null)[]>,
  Same<Cached<[bigint, URL]>, [bigint, string]>,
  Same<Cached<Buffer>, Buffer>,
  Same<Cached<Buffer, true>, { type: 'Buffer'; data: number[] }>,
  Same<Cached<Map<string, Set<URL>>>, Map<string, Set<string>>>,
  Same<Cached<Map<string, number>, true>, {}>,
  Same<Cached<void>, null>,
  Same<Cached<any>, any>,
  Same<Cached<unknown>, unknown>,
]>

export async function read(cache: Leasecache, rows: Row[], document: Document): Promise<Document> {
  const row = await cache.get('row', async () => rows.at(0))
  row?.at.getFullYear()
  const plain = await cache.get('row', async () => rows.at(0), { plain: true })
  // @ts-expect-error a Date comes back as a string
  plain?.at.getFullYear()
  return cache.get('document', () => document)
}
