/**
 * The sessions of a tier that all its pods share, as this pod has them: copies in the table that
 * its programs read, and a relay for everything else.
 */
import {
  type Changes,
  Reason,
  type SessionOfList,
} from "../../../proto/gen/spillway/sessions/v1/sessions_pb.ts";
import type { Refusal, Result } from "../../http/refusal.ts";
import { expectedStamp } from "../session-calls.ts";
import {
  endedSession,
  otherVersion,
  revokedId,
  revokedSession,
  unknownSession,
  wrongCursor,
} from "../session-refusals.ts";
import type {
  ListedSession,
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
  SessionToWrite,
  SessionView,
  TierSessions,
} from "../session-service.ts";
import { busy, type HashSeed, hexOf, lifeToWrite, type Stamp, wordsOf } from "../table/index.ts";
import type { TierHost } from "../tier-host.ts";
import { Gateway, type GatewaySession } from "./gateway.ts";
import { stampMs } from "../../../runtime/pure/stamp.ts";
import { KeyedSemaphore } from "../../../runtime/semaphore.ts";
import {
  type RelayAnswer,
  type RelayCall,
  RelayClient,
  type RelayClientComponents,
} from "./relay-client.ts";
import { handleOf, handlePattern, keyOfHandle } from "../session-handles.ts";
import { bytesOfWords, lastWordsOf, SessionKeys } from "../session-keys.ts";

/** What a pod has to know of its tier. */
export interface SharedTierOptions {
  /** Of the tables, the same in every pod: 16 hex digits. */
  readonly hashSeed: string;
  /** Nodes that relay. */
  readonly relays: readonly string[];
  /** How old copies may be. */
  readonly maxStalenessMs: number;
  /** Of another system that may know sessions; undefined: nobody else does. */
  readonly gatewayUrl: string | undefined;
}

const isHandle = new RegExp(handlePattern);

const missCodes: ReadonlySet<string> = new Set(["UNKNOWN_SESSION", "SESSION_REVOKED"]);

type SessionAnswer = Extract<RelayAnswer, { readonly case: "session" }>["value"];

const away: Refusal = {
  code: "SESSIONS_AWAY",
  detail:
    "The pods that keep the sessions of this SessionTier do not answer. Try again in a second.",
  retryAfterMs: 1_000,
};

const full: Refusal = {
  code: "STORAGE_FULL",
  detail:
    "The pods that keep the sessions of this SessionTier are more than 95 % full, so they " +
    "accept no new session. Existing ones continue. Raise relief.expansion.memory, or lower " +
    "ttl.idle.",
};

/** How far this machine's clock may go back before copies are forgotten: they end later by it. */
const maxBackMs = 1_000;

/** See the head of the file. */
export class SharedTier implements TierSessions {
  readonly scope = "every pod";
  readonly #host: TierHost;
  readonly #components: RelayClientComponents;
  readonly #relay: RelayClient;
  readonly #changes = new KeyedSemaphore({ permits: 1 });
  readonly #keys: SessionKeys;
  #maxStalenessMs: number;
  /** The next sets whose copies go; undefined: none has to. */
  #forgetNext: number | undefined;
  #restarts = 0;
  /** How far the date was ahead of the clock that nobody sets; the most since it was set back. */
  #aheadMs = -Infinity;
  #gateway: Gateway | undefined;

  constructor(host: TierHost, options: SharedTierOptions, components: RelayClientComponents) {
    this.#host = host;
    this.#components = components;
    this.#keys = new SessionKeys(wordsOf(options.hashSeed));
    this.#maxStalenessMs = options.maxStalenessMs;
    this.#relay = new RelayClient(host.name, components, {
      changed: (changes) => {
        this.#changed(changes);
      },
      restarted: () => {
        this.#restarts += 1;
        this.#forgetCopies();
      },
      known: (ageMs) => {
        this.#lookAtDate();
        // Until old copies are gone, what was said before holds.
        if (this.#forgetNext === undefined) host.table?.trustFor(this.#maxStalenessMs - ageMs);
      },
    });
    this.configure(options);
  }

  /** Takes over who relays, and how old copies may be. */
  configure({ relays, maxStalenessMs, gatewayUrl: url }: SharedTierOptions): void {
    this.#maxStalenessMs = maxStalenessMs;
    if (url !== this.#gateway?.url) {
      this.#gateway = url === undefined ? undefined : new Gateway(url, this.#components.logger);
    }
    this.#relay.configure(relays);
  }

  /** Whether too few of those who keep the sessions can be asked. */
  get isAway(): boolean {
    return this.#relay.isAway || this.#relay.isSilent;
  }

  /** Counted by what came of it. Copies that were found are counted by the table. */
  async read(id: string): Promise<Result<SessionView>> {
    const found = await this.#find(id);
    if (found.ok && found.value.source === "relief") this.#host.table?.count("hit");
    if (!found.ok && missCodes.has(found.refusal.code)) this.#host.table?.count("miss");
    return found;
  }

  async #find(id: string): Promise<Result<SessionView>> {
    const found = await this.#readKept(id);
    const gateway = this.#gateway;
    // One that was ended here is not asked for: whoever signed out stays so.
    if (found !== unknownSession || gateway === undefined) return found;
    return gateway.admit(id, (session) => this.#admit(id, session));
  }

  /**
   * Stores a session of the gateway, unless one of its tags was revoked after it began. A
   * revocation records its time and then searches. This stores and then looks for that record
   * again. So when the two overlap, one of them sees the other.
   */
  async #admit(id: string, session: GatewaySession): Promise<Result<SessionView>> {
    // The user may have come and signed out at another pod meanwhile.
    const known = await this.#readKept(id);
    if (known !== unknownSession) return known;
    const before = await this.#refusalByTags(session);
    if (before !== undefined) return before;
    const written = await this.write(id, { ...session, expected: "none" });
    if (!written.ok)
      return written.refusal.code === "VERSION_CONFLICT" ? this.#readKept(id) : written;
    const after = await this.#refusalByTags(session);
    if (after === revokedSession) await this.#end(this.#keys.of(id), true);
    return after ?? this.#readKept(id);
  }

  /** @returns undefined if no tag of the session was revoked since it began. */
  async #refusalByTags({ tags = [], createdAtMs }: GatewaySession) {
    const checks = tags.map((tag) =>
      this.#ask<void>({ case: "read", value: this.#keys.ofRevocation(tag) }, (answer) => {
        if (answer.case === "session") {
          // A version is the time of its write, by the clock on which the relief pods agree.
          const isLater = createdAtMs > stampMs(lastWordsOf(answer.value.version));
          return isLater ? { ok: true, value: undefined } : revokedSession;
        }
        const refused = refusedAs(answer, revokedSession);
        return refused === unknownSession ? { ok: true, value: undefined } : refused;
      }),
    );
    return (await Promise.all(checks)).find((check) => !check.ok);
  }

  /** The record is an empty session that lives for the tier's `ttl.absolute`. */
  async #recordRevocation(tag: string): Promise<Result<void>> {
    const life = await this.#host.ask((_table, { maxAgeMs }) => ({ ok: true, value: maxAgeMs }));
    if (!life.ok) return life;
    const value = { key: this.#keys.ofRevocation(tag), ttlMs: life.value, maxAgeMs: life.value };
    return this.#ask({ case: "write", value }, (answer) =>
      answer.case === "session" ? { ok: true, value: undefined } : refusedAs(answer, revokedId),
    );
  }

  async #readKept(id: string): Promise<Result<SessionView>> {
    const looked = await this.#host.ask<SessionView | undefined>((table) => {
      const found = table.getCopy(id);
      if (found === busy) return busy;
      if (typeof found !== "object") return { ok: true, value: undefined };
      const version = hexOf(table.versionRead);
      const value = { value: found, version, ttlMs: table.ttlReadMs, source: "front" } as const;
      return { ok: true, value };
    });
    if (!looked.ok) return looked;
    if (looked.value !== undefined) return { ok: true, value: looked.value };
    return this.#ask({ case: "read", value: this.#keys.of(id) }, (answer) => {
      if (answer.case !== "session") return refusedAs(answer, revokedSession);
      const { value, version, endsInMs: ttlMs } = answer.value;
      this.#keep(id, value, answer.value);
      return {
        ok: true,
        value: { value, version: hexOf(lastWordsOf(version)), ttlMs, source: "relief" },
      };
    });
  }

  async write(
    id: string,
    session: SessionToWrite,
  ): Promise<Result<{ readonly version: string; readonly created: boolean }>> {
    const { value, tags, expected, ttlMs, maxAgeMs } = session;
    const checked = await this.#host.ask((table, life) => {
      table.checkSession(id, value, tags ?? []);
      // Refuses one that would outlive the tier's sessions.
      lifeToWrite(session, life);
      return { ok: true, value: undefined };
    });
    if (!checked.ok) return checked;
    const key = this.#keys.of(id);
    const stamp = expectedStamp(expected);
    const write = {
      ...{ key, value, ttlMs, maxAgeMs },
      tags: tags && Buffer.concat(tags.map((tag) => this.#keys.ofTag(tag))),
      expected: stamp && bytesOfWords(stamp),
    };
    return this.#change(key, { case: "write", value: write }, (answer) => {
      if (answer.case !== "session") return refusedAs(answer, revokedId);
      const { version, isNew: created } = answer.value;
      this.#keep(id, value, answer.value);
      this.#host.table?.count("write");
      return { ok: true, value: { version: hexOf(lastWordsOf(version)), created } };
    });
  }

  async touch(id: string, ttlMs?: number): Promise<Result<void>> {
    const looked = await this.#host.ask<boolean | undefined>((table, life) => {
      if (!table.isTrusted) return { ok: true, value: undefined };
      const ends = [ttlMs ?? life.ttlMs, ttlMs === undefined] as const;
      const isNeeded = table.needsTouch(id, ...ends);
      if (isNeeded === true) table.touch(id, ...ends);
      return isNeeded === busy ? busy : { ok: true, value: isNeeded };
    });
    if (!looked.ok) return looked;
    if (looked.value === false) return { ok: true, value: undefined };
    const key = this.#keys.of(id);
    const touched = this.#change(key, { case: "touch", value: { key, ttlMs } }, (answer) =>
      answer.case === "session"
        ? { ok: true, value: undefined }
        : refusedAs(answer, revokedSession),
    );
    // What is here lives on at once; those who keep it hear of it behind that.
    return looked.value === true ? { ok: true, value: undefined } : touched;
  }

  delete(id: string): Promise<Result<void>> {
    return this.#endId(id, false);
  }

  async list({ tag, limit, cursor, withValues }: SessionsToList): Promise<Result<SessionsPage>> {
    if (cursor !== undefined && !isHandle.test(cursor)) return wrongCursor;
    const after = cursor === undefined ? undefined : keyOfHandle(cursor);
    const list = { tag: this.#keys.ofTag(tag), after, limit, withValues };
    return this.#ask({ case: "list", value: list }, (answer) => {
      if (answer.case !== "listed") return refusedAs(answer, revokedSession);
      const { sessions, next } = answer.value;
      const page = { sessions: sessions.map(listedSession) };
      return { ok: true, value: next === undefined ? page : { ...page, next: handleOf(next) } };
    });
  }

  async revoke(which: SessionsToRevoke): Promise<Result<RevokedSessions>> {
    if ("tag" in which) return this.#endTagged(which.tag);
    const done = await ("id" in which
      ? this.#endId(which.id, true)
      : this.#end(keyOfHandle(which.handle), true));
    return done.ok ? { ok: true, value: { revokedAtMs: Date.now() } } : done;
  }

  close(): void {
    this.#relay.close();
  }

  async #endId(id: string, revokes: boolean): Promise<Result<void>> {
    // The end of what was never here is soon forgotten, and the other system would be asked again.
    if (this.#gateway !== undefined) {
      const found = await this.#find(id);
      if (!found.ok && found.refusal.code === "SESSIONS_AWAY") return found;
    }
    return this.#end(this.#keys.of(id), revokes);
  }

  #end(key: Buffer, revokes: boolean): Promise<Result<void>> {
    return this.#change(key, { case: "end", value: { key, revokes } }, (answer) => {
      if (answer.case !== "session") return refusedAs(answer, revokedSession);
      this.#drop(key);
      return { ok: true, value: undefined };
    });
  }

  async #endTagged(tag: string): Promise<Result<RevokedSessions>> {
    const recorded = this.#gateway && (await this.#recordRevocation(tag));
    // A tier that is too full for the record still ends the sessions that it has.
    if (recorded?.ok === false && recorded.refusal !== full) return recorded;
    const ended = await this.#ask<RevokedSessions>(
      { case: "endTagged", value: this.#keys.ofTag(tag) },
      (answer) =>
        answer.case === "ended"
          ? { ok: true, value: { revokedAtMs: Date.now(), count: Number(answer.value) } }
          : refusedAs(answer, revokedSession),
    );
    return recorded?.ok === false ? recorded : ended;
  }

  /**
   * Changes of one session go one after the other, so that a version which was read is written over
   * once. After a refusal the copy that is here may be outdated, so it goes. A use changes only the
   * end: if nobody answers it, the copy stays, and can be read while nobody can be asked.
   */
  async #change<T>(
    key: Buffer,
    call: RelayCall,
    read: (answer: RelayAnswer) => Result<T>,
  ): Promise<Result<T>> {
    const changed = await this.#changes.run(key.toString("latin1"), () =>
      this.#ask(call, (answer) => {
        const result = read(answer);
        const isAsBefore = result.ok || (call.case === "touch" && result.refusal === away);
        if (!isAsBefore) this.#drop(key);
        return result;
      }),
    );
    return changed.type === "done" ? changed.value : { ok: false, refusal: away };
  }

  /** @param read called in the turn in which the answer comes: later changes find what it did. */
  #ask<T>(call: RelayCall, read: (answer: RelayAnswer) => Result<T>): Promise<Result<T>> {
    const restarts = this.#restarts;
    return new Promise((resolve) => {
      this.#relay.call(call, (answer) => {
        // A session that was read before a restart must not stay as a copy.
        if (answer.case === "session" && restarts !== this.#restarts) answer.value.isNewest = false;
        try {
          resolve(read(answer));
        } catch (error) {
          this.#components.logger.error({ err: error }, "a relay's answer cannot be understood");
          resolve({ ok: false, refusal: away });
        }
      });
    });
  }

  #keep(id: string, value: Uint8Array, session: SessionAnswer): void {
    if (!session.isNewest) {
      this.#drop(this.#keys.of(id));
      return;
    }
    const nowMs = Date.now();
    this.#host.table?.keepCopy(id, {
      value,
      version: lastWordsOf(session.version),
      expiresAtMs: nowMs + session.endsInMs,
      hardExpiresAtMs: nowMs + session.hardEndsInMs,
      ownTtlMs: session.ttlMs,
    });
  }

  /** Copies end by the date. Where that was set back, those of ended sessions would come back. */
  #lookAtDate(): void {
    const aheadMs = Date.now() - this.#components.clock.nowMs();
    const isSetBack = aheadMs < this.#aheadMs - maxBackMs;
    if (isSetBack) this.#forgetCopies();
    this.#aheadMs = isSetBack ? aheadMs : Math.max(aheadMs, this.#aheadMs);
  }

  #drop(key: Buffer): void {
    this.#changeCopy(lastWordsOf(key), undefined, 0);
  }

  #changed(changes: Changes["changes"]): void {
    for (const { hash, version, endsInMs } of changes) {
      this.#changeCopy(lastWordsOf(hash), version && lastWordsOf(version), endsInMs);
    }
  }

  #changeCopy(hash: HashSeed, version: Stamp | undefined, endsInMs: number): void {
    const isDone = this.#host.table?.changeCopy(hash, version, endsInMs) ?? true;
    // Some program holds a part of the table that it has no business in.
    if (!isDone) this.#forgetCopies();
  }

  /** Begins again when it is told again: copies may have come meanwhile. */
  #forgetCopies(): void {
    const isForgetting = this.#forgetNext !== undefined;
    this.#forgetNext = 0;
    if (!isForgetting) this.#forgetMore();
  }

  #forgetMore(): void {
    this.#forgetNext = this.#host.table?.forgetCopies(this.#forgetNext ?? 0);
    if (this.#forgetNext === undefined) return;
    this.#components.timers.after(1, () => {
      this.#forgetMore();
    });
  }
}

function listedSession(session: SessionOfList): ListedSession {
  const nowMs = Date.now();
  return {
    handle: handleOf(session.key),
    createdAtMs: nowMs - session.beganMsAgo,
    lastUsedAtMs: nowMs - session.usedMsAgo,
    expiresAtMs: nowMs + session.endsInMs,
    value: session.value && Buffer.from(session.value),
  };
}

function refusedAs(
  answer: RelayAnswer,
  revoked: typeof revokedId,
): { readonly ok: false; readonly refusal: Refusal } {
  const reason = answer.case === "refused" ? answer.value.reason : Reason.UNKNOWN;
  switch (reason) {
    case Reason.NONE:
      return unknownSession;
    case Reason.ENDED:
      return endedSession;
    case Reason.REVOKED:
      return revoked;
    case Reason.CONFLICT:
      return otherVersion;
    case Reason.FULL:
      return { ok: false, refusal: full };
    default:
      return { ok: false, refusal: away };
  }
}
