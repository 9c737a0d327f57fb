export type Options = {
    /**
     * HOST:PORT of any nodes
     */
    addresses: string[];
    /**
     * precedes each key and tag
     */
    namespace?: string | undefined;
    username?: string | undefined;
    password?: string | undefined;
    /**
     * options of tls.connect, such as { ca }
     */
    tls?: object | undefined;
    /**
     * of a request, in ms [1000]
     */
    timeout?: number | undefined;
    /**
     * connections to each node [2]
     */
    poolSize?: number | undefined;
};
export type Cached<T, Plain extends boolean = false> = unknown extends T ? T : T extends (Plain extends true ? never : Date | bigint | (Uint8Array & {
    toJSON(): unknown;
})) ? T : T extends {
    toJSON(): infer Result;
} ? Cached<Result, Plain> : T extends string | number | boolean | null ? T : T extends Omitted ? null : T extends bigint ? never : T extends ReadonlyMap<infer Key, infer Item> ? (Plain extends true ? {} : Map<Cached<Key>, Cached<Item>>) : T extends ReadonlySet<infer Item> ? (Plain extends true ? {} : Set<Cached<Item>>) : T extends RegExp | Promise<unknown> ? {} : T extends ArrayBufferView ? Record<number, number> : T extends readonly (infer Item)[] ? (Item[] extends T ? Cached<Item, Plain>[] : {
    -readonly [I in keyof T]: Cached<T[I], Plain>;
}) : {
    [K in keyof T as unknown extends T[K] ? K : T[K] extends Omitted ? never : Exclude<K, symbol>]: CachedField<T[K], Plain>;
};
export type CachedField<T, Plain extends boolean = false> = T extends Omitted ? undefined : Cached<T, Plain>;
export type Omitted = undefined | void | symbol | Function;
export declare class Leasecache {
    #private;
    /** @param {Options} options */
    constructor(options: Options);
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
    get<T, Plain extends boolean = false>(key: string, load: () => T | Promise<T>, options?: {
        ttl?: number;
        tags?: string | string[];
        plain?: Plain;
    }): Promise<Cached<T, Plain>>;
    /**
     * Drops a value. Call it after a commit to read your own write. It throws if no node confirms it.
     * @param {string} key
     */
    invalidate(key: string): Promise<void>;
    /** Closes the connections. Idle ones do not keep the program alive. */
    close(): void;
}
