/**
 * Tests a history for linearizability, key by key. The simulation uses it because it is fast and
 * knows expiry and tags. A test compares its results with those of Porcupine.
 *
 * It keeps every *configuration* that explains the history so far: a state of the session, and the
 * running calls that have already taken effect. When a call ends, each configuration is extended by
 * running calls until that one is among them. If none can be, the history is not linearizable.
 *
 * Source: G. Lowe, "Testing for Linearizability", 2017, §4 (just-in-time linearization).
 */
import type { Operation } from "./history.ts";

/** The idle timeout and the absolute timeout of a tier. */
export interface Lifetime {
  readonly ttlMs: number;
  readonly maxAgeMs: number;
}

interface State {
  readonly value: string | null;
  readonly tag: "none" | "current" | "retained" | "barred" | "revoked";
  /** It expires between these times. When exactly depends on when its last call took effect. */
  readonly aliveUntilMs: number;
  readonly goneAfterMs: number;
  /** Its absolute timeout is between these times. Only a check with a `Lifetime` has it. */
  readonly hardExpiryMs?: readonly [number, number];
}

interface Configuration {
  readonly state: State;
  /** Bits of the calls that have taken effect: those that will end, and those that never do. */
  readonly running: bigint;
  readonly unknown: bigint;
}

interface Pending {
  readonly operation: Operation;
  readonly bit: bigint;
  readonly lifetime: Lifetime | undefined;
}

const none: State = { value: null, tag: "none", aliveUntilMs: Infinity, goneAfterMs: Infinity };

/** A touch is skipped if it takes away less than this. */
const touchExtraMs = 1_000;
/** Dates are whole milliseconds. */
const roundingMs = 2;

/** @returns the first call whose result nothing explains, or undefined. */
export function findViolation(
  history: readonly Operation[],
  lifetime?: Lifetime,
): Operation | undefined {
  for (const operations of Map.groupBy(history, ({ key }) => key).values()) {
    const violation = violationOfKey(operations, lifetime);
    if (violation !== undefined) return violation;
  }
  return undefined;
}

function violationOfKey(
  operations: readonly Operation[],
  lifetime?: Lifetime,
): Operation | undefined {
  const events = operations.flatMap((operation) => [
    { atMs: operation.startMs, isEnd: false, operation },
    ...(operation.endMs === null ? [] : [{ atMs: operation.endMs, isEnd: true, operation }]),
  ]);
  events.sort((one, other) => one.atMs - other.atMs || Number(one.isEnd) - Number(other.isEnd));
  const pending = new Map<Operation, Pending>();
  let usedBits = 0n;
  let configurations: Configuration[] = [{ state: none, running: 0n, unknown: 0n }];
  for (const { isEnd, operation } of events) {
    if (!isEnd) {
      const bit = ~usedBits & (usedBits + 1n);
      usedBits |= bit;
      pending.set(operation, { operation, bit, lifetime });
      continue;
    }
    const bit = pending.get(operation)?.bit ?? 0n;
    configurations = extend(configurations, [...pending.values()], bit);
    if (configurations.length === 0) return operation;
    pending.delete(operation);
    usedBits &= ~bit;
  }
  return undefined;
}

/** @returns the configurations in which the call `ended` has taken effect, without its bit. */
function extend(
  from: readonly Configuration[],
  pending: readonly Pending[],
  ended: bigint,
): Configuration[] {
  const queue = [...from];
  const visited = new Frontier();
  const found = new Frontier();
  for (const configuration of queue) {
    if (!visited.add(configuration)) continue;
    const { running } = configuration;
    if ((running & ended) === 0n) queue.push(...successors(configuration, pending));
    else found.add({ ...configuration, running: running & ~ended });
  }
  return found.all;
}

function successors(
  { state, running, unknown }: Configuration,
  pending: readonly Pending[],
): Configuration[] {
  const all: Configuration[] = [];
  const unknownKinds = new Set<string>();
  for (const { operation, bit, lifetime } of pending) {
    if (((running | unknown) & bit) !== 0n) continue;
    const states = statesAfter(state, operation, lifetime);
    if (operation.endMs !== null) {
      // A call that only reads loses nothing by taking effect as soon as it can.
      if (onlyReads(operation) && states.includes(state))
        return [{ state, running: running | bit, unknown }];
      all.push(...states.map((next) => ({ state: next, running: running | bit, unknown })));
    } else if (!unknownKinds.has(operation.kind)) {
      // Unknown calls without arguments are interchangeable.
      if (["delete", "revoke", "bar"].includes(operation.kind)) unknownKinds.add(operation.kind);
      all.push(...states.map((next) => ({ state: next, running, unknown: unknown | bit })));
    }
  }
  return all;
}

/** Configurations, without those that need more of the unknown calls to reach the same point. */
class Frontier {
  readonly #byPoint = new Map<string, Configuration[]>();

  get all(): Configuration[] {
    return [...this.#byPoint.values()].flat();
  }

  /** @returns false if it adds nothing. */
  add(added: Configuration): boolean {
    const { value, tag, aliveUntilMs, goneAfterMs, hardExpiryMs } = added.state;
    const times = `${aliveUntilMs} ${goneAfterMs} ${hardExpiryMs?.join()}`;
    const point = `${value} ${tag} ${times} ${added.running}`;
    const known = this.#byPoint.get(point) ?? [];
    if (known.some(({ unknown }) => (unknown & ~added.unknown) === 0n)) return false;
    const kept = known.filter(({ unknown }) => (added.unknown & ~unknown) !== 0n);
    this.#byPoint.set(point, [...kept, added]);
    return true;
  }
}

function onlyReads(operation: Operation): boolean {
  return operation.kind === "get" || ("succeeded" in operation && !operation.succeeded);
}

function statesAfter(state: State, operation: Operation, lifetime?: Lifetime): State[] {
  const { startMs, endMs } = operation;
  const mayBeAlive = startMs <= state.goneAfterMs + roundingMs;
  const mayHaveExpired = endMs !== null && endMs >= state.aliveUntilMs - roundingMs;
  const before = [...(mayBeAlive ? [state] : []), ...(mayHaveExpired || !mayBeAlive ? [none] : [])];
  return before.flatMap((it) => {
    const next = apply(it, operation);
    if (next === undefined) return [];
    const isWritten = next !== it && next.value !== null;
    return lifetime && isWritten ? withTimeouts(it, next, operation, lifetime) : next;
  });
}

/** A session without a TTL gets the idle timeout. The absolute one counts from its creation. */
function withTimeouts(before: State, next: State, call: Operation, lifetime: Lifetime): State {
  const after = (ms: number) => [call.startMs + ms, (call.endMs ?? Infinity) + ms] as const;
  const { hardExpiryMs = after(lifetime.maxAgeMs) } = before;
  const idleMs = after(next.aliveUntilMs === Infinity ? lifetime.ttlMs : Infinity);
  return {
    ...next,
    hardExpiryMs,
    aliveUntilMs: Math.min(next.aliveUntilMs, idleMs[0], hardExpiryMs[0]),
    goneAfterMs: Math.min(next.goneAfterMs, idleMs[1], hardExpiryMs[1]),
  };
}

/** The specification. @returns undefined if the call cannot have its result in this state. */
function apply(state: State, operation: Operation): State | undefined {
  const { startMs } = operation;
  const endMs = operation.endMs ?? Infinity;
  const isUnknown = operation.endMs === null;
  switch (operation.kind) {
    case "get":
      return state.value === operation.value ? state : undefined;
    case "put": {
      const { value, ttlMs = Infinity, isTagged = false } = operation;
      const tag = isTagged ? "current" : "none";
      return { value, tag, aliveUntilMs: startMs + ttlMs, goneAfterMs: endMs + ttlMs };
    }
    case "cas": {
      const matches = state.value === operation.expected;
      if (matches !== (isUnknown || operation.succeeded)) return undefined;
      return matches ? { ...none, value: operation.value } : state;
    }
    case "delete":
      return none;
    case "revoke":
      return state.tag === "current" ? none : state;
    case "save": {
      const { value, isTagged, renews } = operation;
      const isRefused = state.tag === "revoked" || (isTagged && state.tag === "barred");
      if (isRefused === (isUnknown || operation.succeeded)) return undefined;
      const kept = state.tag === "current" ? "retained" : state.tag;
      const tag = isTagged ? "current" : renews ? "none" : kept;
      return isRefused ? state : { ...none, value, tag };
    }
    case "bar":
      if (state.tag === "current") return { ...none, tag: "revoked" };
      return state.tag === "retained" ? { ...state, tag: "barred" } : state;
    case "touch": {
      const exists = state.value !== null;
      if (exists !== (isUnknown || operation.succeeded)) return undefined;
      return exists ? { ...state, ...afterTouch(operation, operation.ttlMs) } : state;
    }
  }
}

function afterTouch({ startMs, endMs }: Operation, ttlMs: number) {
  return {
    aliveUntilMs: startMs + ttlMs,
    goneAfterMs: (endMs ?? Infinity) + ttlMs + touchExtraMs,
  };
}
