export class Leasecache {
    /** @param {Options} options */
    constructor(options: Options);
    /**
     * Returns a value from the cache, or else from load, also if the cache is unreachable. It passes through JSON either way.
     * Inside the load of another get, it always loads.
     * @template T
     * @param {string} key
     * @param {() => T | Promise<T>} load queries the primary, outside of any transaction
     * @param {{ ttl?: number, tags?: string | string[] }} [options] ttl is in seconds [600]
     * @returns {Promise<T>}
     */
    get<T>(key: string, load: () => T | Promise<T>, options?: {
        ttl?: number;
        tags?: string | string[];
    }): Promise<T>;
    /**
     * Drops a value. Call it after a commit to read your own write. It throws if no node confirms it.
     * @param {string} key
     */
    invalidate(key: string): Promise<void>;
    /** Closes the connections. Idle ones do not keep the program alive. */
    close(): void;
    #private;
}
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
