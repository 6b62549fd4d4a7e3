/** The Lua scripts that a Valkey or Redis runs atomically. Each has one key, as a cluster needs. */

/**
 * Writes a record if the one that was read is still there (compare-and-set).
 * KEYS: the record's key. ARGV: the revision and the record; after how many ms it may be forgotten;
 * the revision of the record that was read, empty if there was none. Returns 1 if it wrote, or 0.
 */
export const writeScript = `
local size = redis.call('STRLEN', KEYS[1])
if redis.call('GETRANGE', KEYS[1], 0, #ARGV[3] - 1) ~= ARGV[3] then return 0 end
-- A full server refuses only a script's first write. Sign-outs and touches need no more memory.
if #ARGV[1] <= size then redis.call('DEL', KEYS[1]) end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
return 1`;

/**
 * Adds a key to the index of a tag, and removes those whose time is over. A key's time never
 * decreases, because the write that would shorten the session's life may fail.
 * KEYS: the index. ARGV: the session's key; until when it is listed, and now, in ms since 1970.
 */
export const indexScript = `
local isThere = redis.call('ZSCORE', KEYS[1], ARGV[1])
-- A full server refuses only a script's first write. A key that is there needs no more memory.
if isThere then redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', ARGV[3]) end
redis.call('ZADD', KEYS[1], 'GT', ARGV[2], ARGV[1])
if not isThere then redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', ARGV[3]) end
local last = redis.call('ZRANGE', KEYS[1], -1, -1, 'WITHSCORES')
redis.call('PEXPIRE', KEYS[1], string.format('%.0f', last[2] - ARGV[3]))
return 1`;

/**
 * Returns a page of the index of a tag. KEYS: the index. ARGV: the key before the page, empty for
 * the first one; the page's size. If that key has left the index, so have all before it.
 */
export const searchScript = `
local before = redis.call('ZRANK', KEYS[1], ARGV[1])
local first = before and before + 1 or 0
return redis.call('ZRANGE', KEYS[1], first, first + ARGV[2] - 1)`;

/** Fails if the server takes no writes. KEYS: a key that nobody reads. */
export const probeScript = `return redis.call('SET', KEYS[1], '', 'PX', 1000)`;
