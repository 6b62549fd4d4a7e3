/** Validates the options of a SessionCacheManager, and applies defaults. */
import { createHash } from "node:crypto";
import { isAbsolute, resolve } from "node:path";
import {
  type HashSeed,
  lifetimeOf,
  parseHex64,
  type SessionLifetime,
} from "../../../sidecar/sessions/table/index.ts";
import { maxDurationMs } from "../../../runtime/duration.ts";
import type { SharedTableOptions } from "../../../sidecar/sessions/shm/index.ts";
import { SdkError } from "../sdk-error.ts";

/** Names a SessionTier, and the sidecar that serves it. */
export interface TierPlace {
  /** The sidecar's unix socket. */
  readonly socketPath: string;
  /** Name of the SessionTier. */
  readonly tier: string;
}

/** Which table a program uses, and how long its sessions last. */
export interface SessionCacheOptions {
  /**
   * Path of the table in shared memory, such as /dev/shm/shop. Several files begin with it.
   * @default the table of the sidecar
   */
  readonly table?: string;
  /**
   * Instead of `table`: the name of a SessionTier. The socket is by default that of `config`,
   * or else of `SPILLWAY_SOCKET`. @default none
   */
  readonly sidecar?: Pick<TierPlace, "tier"> & Partial<TierPlace>;
  /**
   * Create the table if it does not exist. At least one process must do this. If the table exists
   * with other sizes or another seed, a new one replaces it for all programs, and the sessions move
   * there. @default false
   */
  readonly create?: boolean;
  /**
   * The capacity of the table in sessions, 1 to 67,108,864.
   * @default as the existing table, or 10,000
   */
  readonly entryCount?: number;
  /**
   * Bytes for one session: its id, its value, 8 for each tag, and 32 more. 64 to 1,048,576.
   * @default as the existing table, or 1,024
   */
  readonly entrySizeBytes?: number;
  /**
   * Secret number for the table's hash function, 16 hex digits.
   * @default as the existing table, or random
   */
  readonly hashSeed?: string;
  /** A session ends after this time without use, in ms. Not with a sidecar. @default 30 min */
  readonly ttlMs?: number;
  /**
   * A session ends after this time, even if it is in use, in ms. Not with a sidecar.
   * @default 24 h, or `ttlMs` if that is more. A session with a still longer TTL has none
   */
  readonly maxAgeMs?: number;
  /** Open the table for reading only. @default false */
  readonly readOnly?: boolean;
  /** How long to wait for a table that does not exist yet, in ms. @default 10,000 */
  readonly waitMs?: number;
}

/** The options of global_session. New programs use {@link SessionCacheOptions}. */
export interface LruOptions {
  /** Create the table, like `create`. */
  readonly manage_section?: boolean;
  /** The table's name and geometry. */
  readonly cache?: {
    /** Processes that give the same path use the same table. Without it, `seed` names the table. */
    readonly token_path?: string;
    /** Like `manage_section`. */
    readonly am_initializer?: boolean;
    /** Like `hashSeed`, but an integer. */
    readonly seed?: number;
    /** Like `entrySizeBytes`. */
    readonly record_size?: number;
    /** Like `entryCount`. */
    readonly el_count?: number;
  };
}

type Complete = Required<Pick<SessionCacheOptions, "create" | "readOnly" | "waitMs">>;

/** The options with their defaults applied. */
export interface ResolvedSessionOptions extends Complete {
  /** The table's path, or the sidecar that knows it. */
  readonly location: { readonly table: string } | TierPlace;
  /** Only for a table. A tier has its own. */
  readonly lifetime: SessionLifetime;
  /** The requested geometry. Undefined parts are taken from the existing table. */
  readonly request: SharedTableOptions["request"];
  /** If undefined, that of the existing table, or a random one. */
  readonly hashSeed: HashSeed | undefined;
}

const optionNames: Readonly<Record<keyof SessionCacheOptions, true>> = {
  table: true,
  sidecar: true,
  create: true,
  readOnly: true,
  waitMs: true,
  entryCount: true,
  entrySizeBytes: true,
  hashSeed: true,
  ttlMs: true,
  maxAgeMs: true,
};

/** The folder for tables that are named by `token_path`. */
const memoryFolder = "/dev/shm";

/** Whether the first argument has the options of global_session. */
export function isLruOptions(options: object): options is LruOptions {
  return "manage_section" in options || "cache" in options;
}

/** Converts the options of global_session to ours. @throws {SdkError} `INVALID_OPTION`. */
export function fromLruOptions(options: LruOptions): SessionCacheOptions {
  const newer = Object.keys(options).find((name) => Object.hasOwn(optionNames, name));
  if (newer !== undefined) {
    throw invalid(`\`${newer}\` cannot be combined with \`cache\`. Use only the new option names`);
  }
  const { manage_section, cache = {} } = options;
  const { token_path, am_initializer, seed, record_size, el_count } = cache;
  if (seed !== undefined && !(Number.isSafeInteger(seed) && seed >= 0)) {
    throw invalid(
      `\`cache.seed\` is ${String(seed)}. It must be a whole number from 0 to ` +
        String(Number.MAX_SAFE_INTEGER),
    );
  }
  const key = token_path === undefined ? `seed ${String(seed)}` : resolve(token_path);
  const name = createHash("sha256").update(key).digest("hex").slice(0, 16);
  return {
    table: `${memoryFolder}/spillway-${name}`,
    create: manage_section ?? am_initializer ?? false,
    ...(seed === undefined ? {} : { hashSeed: seed.toString(16).padStart(16, "0") }),
    entrySizeBytes: record_size,
    entryCount: el_count,
  };
}

/** @param defaultSocketPath is empty without a sidecar. @throws {SdkError} `INVALID_OPTION`. */
export function resolveSessionOptions(
  options: SessionCacheOptions,
  defaultSocketPath = "",
): ResolvedSessionOptions {
  checkNames(options, optionNames);
  const { table, sidecar, create = false, readOnly = false, waitMs = 10_000 } = options;
  const { ttlMs, maxAgeMs } = options;
  if ((table === undefined) === (sidecar === undefined)) {
    throw invalid("write either `table`, a path in shared memory, or `sidecar: { tier }`");
  }
  if (table !== undefined && !isAbsolute(table)) {
    throw invalid(
      `\`table\` is ${table}. It must be a path that begins with /, such as /dev/shm/shop, and ` +
        "the same in every process",
    );
  }
  if (create && (sidecar !== undefined || readOnly)) {
    throw invalid(
      "`create` needs `table`, and cannot be combined with `readOnly`. A sidecar creates its own table",
    );
  }
  if (sidecar !== undefined && (ttlMs !== undefined || maxAgeMs !== undefined)) {
    throw invalid(
      "`ttlMs` and `maxAgeMs` need `table`. With a sidecar, set `spec.ttl` of the SessionTier",
    );
  }
  const socketPath = sidecar?.socketPath || defaultSocketPath;
  checkDuration("ttlMs", ttlMs);
  checkDuration("maxAgeMs", maxAgeMs);
  checkDuration("waitMs", waitMs);
  const { entryCount, entrySizeBytes } = options;
  const hasGeometry = entryCount !== undefined || entrySizeBytes !== undefined;
  return {
    location: sidecar ? { ...sidecar, socketPath } : { table: table ?? "" },
    create,
    request: hasGeometry ? { entryCount, entrySizeBytes } : undefined,
    hashSeed: options.hashSeed === undefined ? undefined : parseSeed(options.hashSeed),
    lifetime: lifetimeOf({ ttl: { idleMs: ttlMs, absoluteMs: maxAgeMs } }),
    readOnly,
    waitMs,
  };
}

/**
 * Rejects unknown options, so that a misspelled one is not silently ignored.
 * @throws {SdkError} `INVALID_OPTION`.
 */
export function checkNames(options: object, known: Readonly<Record<string, true>>): void {
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(known, name));
  if (unknown === undefined) return;
  throw invalid(`\`${unknown}\` is not an option. Use one of ${Object.keys(known).join(", ")}`);
}

/** Validates an optional duration. @throws {SdkError} `INVALID_OPTION`. */
export function checkDuration(name: string, value: number | undefined): void {
  if (value === undefined) return;
  if (Number.isFinite(value) && value > 0 && value <= maxDurationMs) return;
  throw invalid(
    `${name} is ${String(value)}. It must be above 0 and at most ${String(maxDurationMs)}`,
  );
}

function parseSeed(text: string): HashSeed {
  if (!/^[0-9a-fA-F]{16}$/.test(text)) {
    throw invalid("hashSeed must have 16 hex digits");
  }
  return parseHex64(text);
}

export function invalid(message: string): SdkError {
  return new SdkError("INVALID_OPTION", `SessionCacheManager: ${message}.`);
}
