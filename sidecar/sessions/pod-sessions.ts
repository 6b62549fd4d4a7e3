/** The sessions of a tier whose pods do not share them: whatever is in this pod's table. */
import { setImmediate } from "node:timers/promises";
import { realTimers } from "../../runtime/index.ts";
import { refusal, type Result } from "../http/refusal.ts";
import {
  deleteSession,
  listSessions,
  readSession,
  revokeSessions,
  touchSession,
  writeSession,
} from "./session-calls.ts";
import type {
  RevokedSessions,
  SessionsPage,
  SessionsToList,
  SessionsToRevoke,
  SessionToWrite,
  SessionView,
  TierSessions,
} from "./session-service.ts";
import { Semaphore } from "../../runtime/semaphore.ts";
import type { TierHost } from "./tier-host.ts";

/** A table is looked through for one list at a time. */
const lists = { permits: 1, deadline: { maxWaitMs: 25_000, timers: realTimers } };

/** See the head of the file. */
export class PodSessions implements TierSessions {
  readonly scope = "this pod only";
  readonly #host: TierHost;
  readonly #lists = new Semaphore(lists);

  constructor(host: TierHost) {
    this.#host = host;
  }

  read(id: string): Promise<Result<SessionView>> {
    return this.#host.ask(readSession(id));
  }

  write(
    id: string,
    session: SessionToWrite,
  ): Promise<Result<{ readonly version: string; readonly created: boolean }>> {
    return this.#host.ask(writeSession(id, session));
  }

  touch(id: string, ttlMs?: number): Promise<Result<void>> {
    return this.#host.ask(touchSession(id, ttlMs));
  }

  delete(id: string): Promise<Result<boolean>> {
    return this.#host.ask(deleteSession(id));
  }

  /** One list at a time: a large table takes a tenth of a second, and many may be asked for. */
  async list(which: SessionsToList): Promise<Result<SessionsPage>> {
    const found = await this.#lists.run(() => this.#look(which), which.signal);
    if (found.type === "done") return found.value;
    return refusal("TABLE_BUSY", "The list waited for 25 s behind other lists. Try again.");
  }

  /** The table is looked through a part at a time; others have their turn in between. */
  async #look(which: SessionsToList): Promise<Result<SessionsPage>> {
    let { cursor } = which;
    for (;;) {
      if (which.signal?.aborted === true) return { ok: true, value: { sessions: [] } };
      const page = await this.#host.ask(listSessions({ ...which, cursor }));
      if (!page.ok || page.value.next === undefined || page.value.sessions.length > 0) return page;
      cursor = page.value.next;
      await setImmediate();
    }
  }

  revoke(which: SessionsToRevoke): Promise<Result<RevokedSessions>> {
    return this.#host.ask(revokeSessions(which));
  }
}
