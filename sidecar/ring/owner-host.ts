/** This node as an owner: its records, driven by real time, and whoever asks for them. */
import type { Clock, NodeId } from "../../runtime/pure/ports.ts";
import { EnginePump } from "../../runtime/engine-pump.ts";
import type { KeptLinkComponents } from "../peers/named-links.ts";
import type { LinkId, LinkOwner } from "../peers/links.ts";
import { type RecordFile, transactionSize } from "../store/record-file.ts";
import {
  type Change,
  ChangeLog,
  changeOf,
  type Entry,
  type Epoch,
  membersOf,
  Owner,
  type OwnerEffect,
  type OwnerInput,
  type OwnRecord,
} from "./engine/index.ts";
import type { AgreedClock } from "../store/agreed-clock.ts";
import { OwnerLinks } from "./owner-links.ts";
import { decodeToOwner, encodeToAsker, type OwnerMessage } from "./ring-messages.ts";

/** What the parts of a ring work with. */
export interface RingComponents extends KeptLinkComponents {
  readonly clock: Clock;
  readonly wallClock: AgreedClock;
}

/** Who an owner is, and what it has. */
export interface OwnerHostOptions {
  /** Name of the SessionTier. */
  readonly tier: string;
  readonly self: NodeId;
  /** Greater than that of every start before. */
  readonly start: number;
  readonly epoch: Epoch;
  readonly file: RecordFile;
  /** Told when it lacks something of what it is asked for, and when it does not any more. */
  readonly onSync: (answersAll: boolean) => void;
  /** Told when the file could not be read. @returns whether that is news. */
  readonly onDamage: () => boolean;
}

type Asked = Extract<OwnerInput, { readonly type: "request" }>;

/** In the place of a link: it is this node itself that asks. */
const ownLink = -1;

/** Followers are told of changes after this, ms: one message for each would be most of the work. */
const gatherMs = 5;

/**
 * How often some records are looked at, and how many, for those whose time is over. While there are
 * such, soon again: slower than sessions can end, and there would be no room for new ones.
 */
const forgetting = { periodMs: 1_000, soonMs: 50, count: 1_000 } as const;

/** See the head of the file. */
export class OwnerHost {
  readonly #options: OwnerHostOptions;
  readonly #components: RingComponents;
  readonly #owner: Owner;
  readonly #pump: EnginePump<OwnerInput, OwnerEffect>;
  readonly #others: OwnerLinks;
  readonly #changes: ChangeLog;
  /** Links over which changes are told. */
  readonly #followers = new Set<LinkId>();
  /** Changes that followers are told together. */
  #untold: Change[] = [];
  /** What came in this turn. */
  #requests: Asked[] = [];
  /** Answers that wait until their transaction is written; undefined: none is open. */
  #effects: OwnerEffect[] | undefined;
  #cancelForgetting: () => void;
  #answeredAll: boolean | undefined;
  /** Writes of this node itself that wait to be kept. */
  readonly #own = new Map<number, (isNewest: boolean | undefined) => void>();
  #ownCalls = 0;

  constructor(options: OwnerHostOptions, components: RingComponents) {
    this.#options = options;
    this.#components = components;
    const nowMs = components.clock.nowMs();
    const { file: store, epoch, tier } = options;
    this.#changes = new ChangeLog(nowMs);
    this.#owner = new Owner({ ...options, store }, nowMs);
    this.#others = new OwnerLinks(
      tier,
      {
        answered: (from, answer) => {
          if (answer.type === "alive" || answer.type === "changes") return;
          try {
            this.#pump.handle({ type: "answer", from, answer });
          } catch (error) {
            // What it copies does not fit. It asks again.
            this.#tellRefusal(error);
          }
          this.#tellSync();
        },
      },
      components,
    );
    this.#pump = new EnginePump(this.#owner, {
      ...components,
      perform: (effect) => {
        this.#perform(effect);
      },
    });
    this.#cancelForgetting = () => undefined;
    // Before it tells others what it has.
    this.#forget();
    // The first input sets the pump going: it begins to copy.
    this.configure(epoch);
  }

  /** Takes over the newest epoch. */
  configure(epoch: Epoch): void {
    this.#pump.handle({ type: "epoch", epoch });
    this.#tellSync();
    this.#keepLinks(this.#owner.epoch);
  }

  /** Takes a link of who may ask. @param nodeId its name in the ring. */
  accept(link: LinkId, nodeId: NodeId): LinkOwner {
    return {
      onMessage: (_link, bytes) => {
        const message = decodeToOwner(bytes);
        if (message === undefined) {
          this.#components.links.refuse(link, "the request to a ring's owner cannot be read");
          return;
        }
        this.#take({ nodeId, link }, message);
      },
      onLost: () => {
        this.#followers.delete(link);
      },
    };
  }

  /** Its name in the ring. */
  get self(): NodeId {
    return this.#options.self;
  }

  /** See `Owner.own`. What cannot be read here is asked of the others. */
  own(key: string, epoch: number): OwnRecord | undefined {
    try {
      return this.#owner.own(key, epoch);
    } catch (error) {
      this.#tellDamage(error);
      return undefined;
    }
  }

  #tellDamage(error: unknown): void {
    const { tier, onDamage } = this.#options;
    if (onDamage()) {
      this.#components.logger.error({ err: error, tier }, "records cannot be read");
    }
  }

  /** There may be no room. */
  #tellRefusal(error: unknown): void {
    const { tier } = this.#options;
    this.#components.logger.error({ err: error, tier }, "records cannot be kept");
  }

  /**
   * Writes a record here.
   * @param view of what `own` told. @returns whether no newer one is there; undefined: not kept.
   */
  keep(entry: Entry, view: OwnRecord["view"]): Promise<boolean | undefined> {
    return new Promise((resolve) => {
      this.#ownCalls += 1;
      const call = this.#ownCalls;
      this.#own.set(call, resolve);
      const from = { nodeId: this.#options.self, link: ownLink };
      this.#ask({ type: "request", from, request: { type: "write", call, entry, view } });
    });
  }

  /** Records that it keeps, and how many there is room for. */
  get figures(): RecordFile["figures"] {
    return this.#options.file.figures;
  }

  /** The epoch in which it has all that it is to have, and no more; undefined: in none yet. */
  get wholeEpoch(): number | undefined {
    const { inSync, hasOthers, epoch } = this.#owner;
    return inSync && !hasOthers ? epoch.number : undefined;
  }

  async close(): Promise<void> {
    this.#cancelForgetting();
    this.#pump.close();
    this.#others.close();
    await this.#options.file.close();
  }

  #take(from: { readonly nodeId: NodeId; readonly link: LinkId }, message: OwnerMessage): void {
    const { links, clock } = this.#components;
    switch (message.type) {
      case "follow": {
        this.#tellChanges();
        this.#followers.add(from.link);
        const since = this.#changes.since(message.reachMs, clock.nowMs());
        links.send(from.link, encodeToAsker({ type: "changes", call: message.call, ...since }));
        return;
      }
      case "beat": {
        this.#tellChanges();
        const { epoch } = this.#owner;
        const { growthBytes } = this.#options.file;
        const epochMs = this.#components.wallClock.own.nowEpochMs();
        const { call } = message;
        links.send(from.link, encodeToAsker({ type: "alive", call, epoch, growthBytes, epochMs }));
        return;
      }
      default:
        this.#ask({ type: "request", from, request: message });
    }
  }

  /** Everything of a turn is answered together. */
  #ask(request: Asked): void {
    this.#requests.push(request);
    if (this.#requests.length > 1) return;
    queueMicrotask(() => {
      this.#answerAll();
    });
  }

  #ended(call: number, isNewest: boolean | undefined): void {
    this.#own.get(call)?.(isNewest);
    this.#own.delete(call);
  }

  #answerAll(): void {
    const requests = this.#requests;
    this.#requests = [];
    for (let first = 0; first < requests.length; first += transactionSize) {
      this.#answerTogether(requests.slice(first, first + transactionSize));
    }
  }

  /** In one transaction: one for each request would take twice the time. */
  #answerTogether(requests: readonly Asked[]): void {
    const effects: OwnerEffect[] = [];
    this.#effects = effects;
    try {
      const takeAll = (): void => {
        for (const asked of requests) {
          if (asked.request.type === "write") this.#options.file.checkRoomFor(asked.request.entry);
          this.#pump.handle(asked);
        }
      };
      // A transaction takes longer than a read.
      if (requests.some(({ request }) => request.type === "write")) {
        this.#options.file.together(takeAll);
      } else takeAll();
    } catch (error) {
      if (requests.length > 1) {
        // One that does not fit must not keep the others from their answers.
        for (const request of requests) this.#answerTogether([request]);
        return;
      }
      // The file refuses. Nobody is answered, so that nothing counts that is not kept.
      if (requests.some(({ request }) => request.type === "read")) this.#tellDamage(error);
      else this.#tellRefusal(error);
      for (const { from, request } of requests) {
        if (from.link === ownLink) this.#ended(request.call, undefined);
      }
      return;
    } finally {
      this.#effects = undefined;
    }
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: OwnerEffect): void {
    if (this.#effects !== undefined) {
      this.#effects.push(effect);
      return;
    }
    const { links, clock, timers } = this.#components;
    switch (effect.type) {
      case "ask":
        this.#others.ask(effect.to, effect.request);
        break;
      case "answer": {
        const { to, answer } = effect;
        if (to.link !== ownLink) links.send(to.link, encodeToAsker(answer));
        else this.#ended(answer.call, answer.type === "written" ? answer.isNewest : undefined);
        break;
      }
      case "changed": {
        const change = changeOf(effect.entry);
        this.#changes.add(change, clock.nowMs());
        if (this.#untold.length === 0) {
          timers.after(gatherMs, () => {
            this.#tellChanges();
          });
        }
        this.#untold.push(change);
      }
    }
  }

  /** Before a sign of life: whoever gets one has heard of everything before it. */
  #tellChanges(): void {
    const changes = this.#untold;
    if (changes.length === 0) return;
    this.#untold = [];
    const bytes = encodeToAsker({ type: "changes", call: 0, changes });
    for (const link of this.#followers) this.#components.links.send(link, bytes.slice());
  }

  #tellSync(): void {
    const { answersAll } = this.#owner;
    if (answersAll === this.#answeredAll) return;
    this.#answeredAll = answersAll;
    this.#options.onSync(answersAll);
  }

  #keepLinks(epoch: Epoch): void {
    const others = new Set(membersOf(epoch));
    others.delete(this.#options.self);
    this.#others.keep(others);
  }

  #forget(): void {
    const { wallClock, logger } = this.#components;
    try {
      // By a wrong clock records would be over that are not.
      const count = wallClock.knowsMostOf(this.#owner.epoch.members) ? forgetting.count : 0;
      const ended = this.#options.file.forgetEnded(count, wallClock.nowEpochMs());
      this.#owner.forgetOthers(forgetting.count);
      const isSoon = ended > 0 || this.#owner.hasOthers;
      this.#forgetLater(isSoon ? forgetting.soonMs : forgetting.periodMs);
    } catch (error) {
      logger.error({ err: error, tier: this.#options.tier }, "old records cannot be forgotten");
      this.#forgetLater(forgetting.periodMs);
    }
  }

  #forgetLater(afterMs: number): void {
    this.#cancelForgetting = this.#components.timers.after(afterMs, () => {
      this.#forget();
    });
  }
}
