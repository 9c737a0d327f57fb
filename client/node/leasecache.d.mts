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
export type Cached<T> = unknown extends T ? T : T extends {
    toJSON(): infer Result;
} ? Cached<Result> : T extends string | number | boolean | null ? T : T extends Omitted ? null : T extends bigint ? never : T extends ReadonlyMap<unknown, unknown> | ReadonlySet<unknown> | RegExp | Promise<unknown> ? {} : T extends ArrayBufferView ? Record<number, number> : T extends readonly (infer Item)[] ? (Item[] extends T ? Cached<Item>[] : {
    -readonly [I in keyof T]: Cached<T[I]>;
}) : {
    [K in keyof T as unknown extends T[K] ? K : T[K] extends Omitted ? never : Exclude<K, symbol>]: CachedField<T[K]>;
};
export type CachedField<T> = T extends Omitted ? undefined : Cached<T>;
export type Omitted = undefined | void | symbol | Function;
export declare class Leasecache {
    #private;
    /** @param {Options} options */
    constructor(options: Options);
    /**
     * Returns a value from the cache, or else from load, also if the cache is unreachable. It passes through JSON either way.
     * Inside the load of another get, it loads, unless a callback or a shared batch has lost the async context of that load.
     * @template T
     * @param {string} key
     * @param {() => T | Promise<T>} load queries the primary, outside of any transaction
     * @param {{ ttl?: number, tags?: string | string[] }} [options] ttl is in seconds [600]
     * @returns {Promise<Cached<T>>}
     */
    get<T>(key: string, load: () => T | Promise<T>, options?: {
        ttl?: number;
        tags?: string | string[];
    }): Promise<Cached<T>>;
    /**
     * Drops a value. Call it after a commit to read your own write. It throws if no node confirms it.
     * @param {string} key
     */
    invalidate(key: string): Promise<void>;
    /** Closes the connections. Idle ones do not keep the program alive. */
    close(): void;
}
