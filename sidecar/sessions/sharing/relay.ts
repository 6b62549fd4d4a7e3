/**
 * The way between the pods that use a tier and those that keep its sessions. It makes stamps and
 * ends, so that the clocks of other pods do not matter, and tells each pod what others change.
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import {
  Reason,
  type SessionSchema,
  type ToRelay,
} from "../../../proto/gen/spillway/sessions/v1/sessions_pb.ts";
import { assertNever, type Clock } from "../../../runtime/pure/ports.ts";
import type { Logger, Timers, WallClock } from "../../../runtime/index.ts";
import type { LinkId, LinkOwner, Links } from "../../peers/links.ts";
import { type Change, changeOf, type Entry, type SessionRecord } from "../../ring/engine/index.ts";
import { noStamp, type SessionLife } from "../table/index.ts";
import { laterStamp } from "../../../runtime/pure/stamp.ts";
import { ByteBudget, type ByteHolder } from "../../../runtime/byte-budget.ts";
import { listRecords } from "./list-records.ts";
import {
  ended,
  isAlive,
  isRevoked,
  type NextRecord,
  type RecordContext,
  type RecordRefusal,
  used,
  written,
} from "./next-record.ts";
import { KeyedSemaphore, Semaphore } from "../../../runtime/semaphore.ts";
import { type Answer, bytesOfAnswer, relayCallOf, toWrite } from "./relay-messages.ts";
import type { ReliefStore } from "./relief-store.ts";
import { bytesOfWords, textOfBytes } from "../session-keys.ts";

/** The service of relays, as channels name it. */
export const relayService = "sessions";

/** What a relay decides by. */
export interface RelayOptions {
  readonly life: SessionLife;
  /** Each relay of the tier has another one: 0 … 15. */
  readonly number: number;
  /** Of the tier's sessions. */
  readonly entrySizeBytes: number;
}

/** What a relay works with. */
export interface RelayComponents {
  readonly links: Pick<Links, "send" | "refuse">;
  readonly store: ReliefStore;
  readonly clock: Clock;
  readonly wallClock: WallClock;
  readonly timers: Timers;
  readonly logger: Logger;
}

/** Since when a pod wants to know what changed. */
interface Asked {
  readonly link: LinkId;
  readonly call: bigint;
  readonly reachMs: number;
  readonly atMs: number;
}

/** Who waits for an answer. */
interface Caller {
  readonly link: LinkId;
  readonly pod: string;
  readonly call: bigint;
}

/** Runs a task of a pod. @returns undefined if it waited too long, and was never started. */
type RunForPod = <T>(pod: string, task: () => Promise<T>) => Promise<T | undefined>;

/** A call about one session. */
type CallOfOne = Extract<ToRelay["kind"], { readonly case: "read" | "write" | "touch" | "end" }>;

/**
 * Calls of one pod that run at once, and bytes of their sessions. With thousands of them those who
 * keep sessions answer nobody in time, and are asked again. So it is with megabytes: the calls of
 * all pods wait behind them, and a touch sends the whole session too.
 */
const atOnce = { calls: 64, bytes: 524_288 } as const;
/**
 * All pods together run as much as so many pods may. With more, the owners answer after the relay
 * has given up, and no call succeeds. One pod alone never takes all places.
 */
const podsAtOnce = 2;
/** How often further sessions of a tag are looked for: each time 1,000 are found. */
const maxSearches = 1_000;
/** Sessions of a tag that are ended at once: thousands would leave no turn to who signs in. */
const marksAtOnce = 16;
/** How long a pod waits for a call, and for the end of all sessions of a tag. */
const waitsMs = { call: 6_000, endTagged: 45_000 } as const;
/** Memory for the calls that run or wait, and what each takes beside its message. */
const callMemory = { budgetBytes: 64 * 1_048_576, callBytes: 2_048 } as const;
/** How often a pod may ask what changed lately: the list may be long. */
const listPeriodMs = 1_000;
/** How long pods may take to go to another relay. */
const leaving = { waits: 100, eachMs: 50 } as const;

const reasons: Readonly<Record<RecordRefusal, Reason>> = {
  none: Reason.NONE,
  revoked: Reason.REVOKED,
  conflict: Reason.CONFLICT,
  full: Reason.FULL,
};

/** See the head of the file. */
export class Relay {
  readonly #components: RelayComponents;
  readonly #budget = new ByteBudget(callMemory.budgetBytes);
  /** By pod, while it has calls. */
  readonly #memory = new Map<string, ByteHolder>();
  /** Calls whose owners are away only wait. They must not hold the places of the others. */
  #calls: { readonly usual: RunForPod; readonly away: RunForPod };
  readonly #lists: RunForPod;
  readonly #ends: RunForPod;
  /** The end of a tag may take long, so each of its searches and writes waits for a permit. */
  readonly #steps: RunForPod;
  /** The link of each pod over which changes are told. */
  readonly #followers = new Map<string, LinkId>();
  /** Pods that ask what changed lately: one is told in a turn. */
  readonly #asking = new Map<string, Asked>();
  /** Pods that were told within the last second. */
  readonly #told = new Set<string>();
  #options: RelayOptions;
  /** Of the latest change: pods may change a session at once, and copies are told apart by it. */
  #last = noStamp;
  #isLeaving = false;
  #isTelling = false;

  constructor(options: RelayOptions, components: RelayComponents) {
    this.#options = options;
    this.#components = components;
    this.#calls = this.#limitsOfCalls();
    this.#lists = this.#limited(1, 4 * podsAtOnce, waitsMs.call);
    this.#ends = this.#limited(4, Infinity, waitsMs.endTagged);
    this.#steps = this.#limited(4, 4 * podsAtOnce, waitsMs.endTagged);
  }

  /** Takes over how long sessions live, and its number. */
  configure(options: RelayOptions): void {
    const isSameSize = options.entrySizeBytes === this.#options.entrySizeBytes;
    this.#options = options;
    if (!isSameSize) this.#calls = this.#limitsOfCalls();
  }

  #limitsOfCalls() {
    const { calls, bytes } = atOnce;
    const ofPod = Math.min(calls, Math.ceil(bytes / this.#options.entrySizeBytes));
    const limited = () => this.#limited(ofPod, podsAtOnce * ofPod, waitsMs.call);
    return { usual: limited(), away: limited() };
  }

  /** A task takes a permit of its pod, then a common one, so one busy pod cannot take all. */
  #limited(permitsOfPod: number, permitsOfAll: number, maxWaitMs: number): RunForPod {
    const { clock, timers } = this.#components;
    const deadline = { maxWaitMs, timers };
    const pods = new KeyedSemaphore({ permits: permitsOfPod, deadline });
    const all = new Semaphore({ permits: permitsOfAll, deadline });
    return async (pod, task) => {
      // The caller gives up when both waits together are too long.
      const untilMs = clock.nowMs() + maxWaitMs;
      const inTime = async () => (clock.nowMs() > untilMs ? undefined : task());
      const result = await pods.run(pod, () => all.run(inTime));
      return result.type === "done" && result.value.type === "done"
        ? result.value.value
        : undefined;
    };
  }

  /** Takes a link of a pod that uses the tier. */
  accept(link: LinkId, pod: string): LinkOwner {
    return {
      onMessage: (_link, bytes) => {
        this.#take(link, pod, bytes);
      },
      onLost: () => {
        if (this.#followers.get(pod) === link) this.#followers.delete(pod);
        if (this.#asking.get(pod)?.link === link) this.#asking.delete(pod);
      },
    };
  }

  /** Tells every pod that sessions changed. */
  changed(changes: readonly Change[]): void {
    if (this.#followers.size === 0) return;
    const bytes = bytesOfAnswer(0n, {
      case: "changes",
      value: { changes: this.#messageOf(changes) },
    });
    for (const link of this.#followers.values()) this.#components.links.send(link, bytes.slice());
  }

  /** Asks every pod to go to another relay. Resolves when all have gone, or after 5 s. */
  async leave(): Promise<void> {
    this.#isLeaving = true;
    for (const link of this.#followers.values()) {
      this.#answer(link, 0n, { case: "leaving", value: {} });
    }
    for (let waits = 0; waits < leaving.waits && this.#followers.size > 0; waits += 1) {
      await new Promise<void>((resolve) => {
        this.#components.timers.after(leaving.eachMs, resolve);
      });
    }
  }

  /** Too much was missed: no pod's list goes back any further than this moment. */
  restarted(): void {
    for (const link of this.#followers.values()) {
      this.#answer(link, 0n, { case: "changes", value: { reachMs: 0 } });
    }
  }

  #take(link: LinkId, pod: string, bytes: Uint8Array): void {
    const message = relayCallOf(bytes);
    if (message === undefined) {
      this.#components.links.refuse(link, "the request to a relay cannot be read");
      return;
    }
    const { call, kind } = message;
    switch (kind.case) {
      case "follow":
        this.#asking.set(pod, {
          ...{ link, call },
          reachMs: kind.value.reachMs,
          atMs: this.#components.clock.nowMs(),
        });
        this.#tellLater();
        return;
      case "beat": {
        const { ageMs } = this.#components.store;
        const value = ageMs === Infinity ? {} : { ageMs };
        this.#answer(link, call, { case: "beat", value });
        return;
      }
      default:
        void this.#carryOut({ link, pod, call }, kind, bytes.length);
    }
  }

  #tellLater(): void {
    const { timers } = this.#components;
    if (this.#isTelling) return;
    this.#isTelling = true;
    timers.after(0, () => {
      this.#isTelling = false;
      const next = [...this.#asking].find(([pod]) => !this.#told.has(pod));
      if (next === undefined) return;
      const [pod, asked] = next;
      this.#asking.delete(pod);
      this.#told.add(pod);
      timers.after(listPeriodMs, () => {
        this.#told.delete(pod);
        this.#tellLater();
      });
      this.#tellLately(pod, asked);
      this.#tellLater();
    });
  }

  #tellLately(pod: string, { link, call, reachMs: askedMs, atMs }: Asked): void {
    this.#followers.set(pod, link);
    if (this.#isLeaving) this.#answer(link, 0n, { case: "leaving", value: {} });
    const { store, clock } = this.#components;
    // `restarted` tells who follows now once there is something to know.
    if (store.ageMs === Infinity) return;
    const { reachMs, changes } = store.changesSince(askedMs + clock.nowMs() - atMs);
    const value = { reachMs, changes: this.#messageOf(changes) };
    this.#answer(link, call, { case: "changes", value });
  }

  /** @param bytes of the whole message: its fields are views that keep all of it in memory. */
  async #carryOut(caller: Caller, kind: ToRelay["kind"], bytes: number): Promise<void> {
    const { link, pod, call } = caller;
    const valueBytes = kind.case === "write" ? kind.value.value.length : 0;
    // Pods refuse larger ones themselves. One that does not would fill the memory by reading it.
    const isTooLarge = valueBytes > this.#options.entrySizeBytes;
    const memory = this.#memory.get(pod) ?? this.#budget.open();
    const costBytes = bytes + callMemory.callBytes;
    if (isTooLarge || !memory.tryReserve(costBytes)) {
      this.#answer(link, call, refusedAs(Reason.UNKNOWN));
      return;
    }
    this.#memory.set(pod, memory);
    try {
      await this.#answerTo(caller, kind);
    } catch (error) {
      this.#components.logger.error({ err: error, link }, "a call for a session failed");
      this.#answer(link, call, refusedAs(Reason.UNKNOWN));
    } finally {
      memory.release(costBytes);
      if (memory.heldBytes === 0) this.#memory.delete(pod);
    }
  }

  async #answerTo(caller: Caller, kind: ToRelay["kind"]): Promise<void> {
    const { link, pod, call } = caller;
    switch (kind.case) {
      case "read":
        return this.#inTurn(caller, kind.value, () => this.#answerOne(caller, kind));
      case "write":
      case "touch":
      case "end":
        return this.#inTurn(caller, kind.value.key, () => this.#answerOne(caller, kind));
      case "list": {
        const context = { ...this.#options, nowMs: () => this.#context(undefined).nowMs };
        const value = await this.#lists(pod, () =>
          listRecords(this.#components.store, kind.value, context),
        );
        const answer = value && ({ case: "listed", value } as const);
        this.#answer(link, call, answer ?? refusedAs(Reason.UNKNOWN));
        return;
      }
      case "endTagged": {
        const tag = textOfBytes(kind.value);
        const count = await this.#ends(pod, () => this.#endTagged(pod, tag));
        this.#answer(
          link,
          call,
          count === undefined ? refusedAs(Reason.UNKNOWN) : { case: "ended", value: BigInt(count) },
        );
        return;
      }
      default:
        // A kind of a later version: whoever sent it knows that this one may be older.
        this.#answer(link, call, refusedAs(Reason.UNSPECIFIED));
    }
  }

  async #inTurn({ link, pod, call }: Caller, key: Uint8Array, act: () => Promise<void>) {
    const text = textOfBytes(key);
    const calls = this.#calls[this.#components.store.isAway?.(text) === true ? "away" : "usual"];
    const isDone = await calls(pod, () => act().then(() => true));
    if (isDone === undefined) this.#answer(link, call, refusedAs(Reason.UNKNOWN));
  }

  /** What is given away is looked at and sent in one go, so that no change comes between. */
  async #answerOne({ link, call }: Caller, kind: CallOfOne): Promise<void> {
    switch (kind.case) {
      case "read": {
        const key = textOfBytes(kind.value);
        const mayKeep = this.#components.store.watch(key);
        const found = await this.#components.store.read(key);
        const answer =
          found === undefined ? refusedAs(Reason.UNKNOWN) : this.#found(found.record, mayKeep);
        this.#answer(link, call, answer);
        return;
      }
      case "write": {
        const asked = toWrite(kind.value);
        await this.#change(link, call, { key: kind.value.key, next: (it) => written(asked, it) });
        return;
      }
      case "touch": {
        const { key, ttlMs } = kind.value;
        await this.#change(link, call, { key, next: (it) => used(ttlMs, it) });
        return;
      }
      case "end": {
        const { key, revokes } = kind.value;
        const next = (it: RecordContext): NextRecord => {
          return { ok: true, record: ended(revokes, it), isNew: false };
        };
        await this.#change(link, call, { key, next });
        return;
      }
      default:
        assertNever(kind);
    }
  }

  async #change(
    link: LinkId,
    call: bigint,
    {
      key: sent,
      next,
    }: {
      readonly key: Uint8Array;
      readonly next: (context: RecordContext) => NextRecord;
    },
  ): Promise<void> {
    const key = textOfBytes(sent);
    const { store } = this.#components;
    const mayKeep = store.watch(key);
    const decided = await store.change(key, (found): NextRecord => {
      const decision = next(this.#context(found));
      if (!decision.ok) return decision;
      this.#last = laterStamp(this.#last, decision.record.stamp);
      const moreBytes = decision.isNew ? Infinity : growthOf(found, decision.record);
      return store.isFullFor(key, moreBytes) ? { ok: false, refusal: "full" } : decision;
    });
    if (decided?.ok !== true) {
      const reason = decided === undefined ? Reason.UNKNOWN : reasons[decided.refusal];
      this.#answer(link, call, refusedAs(reason));
      return;
    }
    const { record, isNew } = decided;
    const isNewest = decided.isNewest === true && mayKeep(record);
    const session = { ...this.#sessionOf(record), isNew, isNewest };
    this.#answer(link, call, { case: "session", value: session });
  }

  /**
   * Ends all that are there. More may come for ever: none is looked for twice.
   * @returns how many there were.
   */
  async #endTagged(pod: string, tag: string): Promise<number | undefined> {
    const { store } = this.#components;
    let count = 0;
    let after: string | undefined;
    for (let searches = 0; searches < maxSearches; searches += 1) {
      const found = await this.#steps(pod, () => store.tagged(tag, after));
      if (found === undefined) return undefined;
      const { entries, next } = found;
      const { nowMs } = this.#context(undefined);
      const marks = entries.map(([key, record]): Entry => {
        return [key, ended(isAlive(record, nowMs), this.#context(record))];
      });
      for (let first = 0; first < marks.length; first += marksAtOnce) {
        const some = marks.slice(first, first + marksAtOnce);
        const outcomes = await this.#steps(pod, () =>
          Promise.all(some.map((mark) => store.write(mark))),
        );
        if (outcomes === undefined || outcomes.includes(undefined)) return undefined;
        // Whoever hears the answer reads none of them any more.
        this.changed(some.map(changeOf));
      }
      count += entries.filter(([, record]) => isAlive(record, nowMs)).length;
      if (next === undefined) return count;
      after = next;
    }
    return undefined;
  }

  #found(record: SessionRecord | undefined, mayKeep: (record: SessionRecord) => boolean): Answer {
    const { nowMs } = this.#context(record);
    if (isRevoked(record, nowMs)) return refusedAs(Reason.REVOKED);
    if (!isAlive(record, nowMs)) {
      const wasEnded = record !== undefined && record.value === undefined;
      return refusedAs(wasEnded && record.endsAtMs > nowMs ? Reason.ENDED : Reason.NONE);
    }
    const isNewest = mayKeep(record);
    const value = { ...this.#sessionOf(record), value: record.value, isNewest };
    return { case: "session", value };
  }

  #sessionOf(record: SessionRecord): MessageInitShape<typeof SessionSchema> {
    const { nowMs } = this.#context(record);
    return {
      version: bytesOfWords(record.stamp),
      endsInMs: Math.max(0, record.endsAtMs - nowMs),
      hardEndsInMs: Math.max(0, record.hardEndsAtMs - nowMs),
      ttlMs: record.ownTtlMs,
    };
  }

  #context(found: SessionRecord | undefined): RecordContext {
    const { life, number: relay } = this.#options;
    const nowMs = this.#components.wallClock.nowEpochMs();
    return { found, nowMs, life, relay, last: this.#last };
  }

  #messageOf(changes: readonly Change[]) {
    const nowMs = this.#components.wallClock.nowEpochMs();
    return changes.map(({ key, stamp, endsAtMs, hasEnded }) => ({
      hash: Buffer.from(key.slice(-8), "latin1"),
      version: hasEnded ? undefined : bytesOfWords(stamp),
      endsInMs: Math.max(0, endsAtMs - nowMs),
    }));
  }

  #answer(link: LinkId, call: bigint, kind: Answer): void {
    this.#components.links.send(link, bytesOfAnswer(call, kind));
  }
}

/** Of the value, bytes. Also the mark of an unknown session takes room. */
function growthOf(before: SessionRecord | undefined, after: SessionRecord): number {
  if (before === undefined) return Infinity;
  return (after.value?.length ?? 0) - (before.value?.length ?? 0);
}

function refusedAs(reason: Reason): Answer {
  return { case: "refused", value: { reason } };
}
