// The compiler checks this file under node16, with the package as it is installed.
import { Leasecache, type Cached } from 'leasecache'

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
type AllTrue<T extends true[]> = T
type Document = string | number | null | Document[] | { [key: string]: Document }
interface Row { id: number; at: Date; note?: string; ends: Date | null; extra: any; total(): number }

export type Checks = AllTrue<[
  Same<Cached<Row | undefined>, { id: number; at: string; note?: string; ends: string | null; extra: any } | null>,
  Same<Cached<(Date | undefined)[]>, (string | null)[]>,
  Same<Cached<[number, Date]>, [number, string]>,
  Same<Cached<Buffer>, { type: 'Buffer'; data: number[] }>,
  Same<Cached<Map<string, number>>, {}>,
  Same<Cached<void>, null>,
  Same<Cached<any>, any>,
  Same<Cached<unknown>, unknown>,
]>

export async function read(cache: Leasecache, rows: Row[], document: Document): Promise<Document> {
  const row = await cache.get('row', async () => rows.at(0))
  // @ts-expect-error a Date comes back as a string
  row?.at.getFullYear()
  return cache.get('document', () => document)
}
