/** Asks the pods of a simulated ring: a coordinator with simulated time and a clock that is off. */
import {
  type Asker,
  type CallOutcome,
  compareRecords,
  Coordinator,
  type CoordinatorEffect,
  type CoordinatorInput,
  type Epoch,
  type Owners,
  partitionOf,
  type SessionRecord,
} from "../../../sidecar/ring/engine/index.ts";
import { AgreedClock } from "../../../sidecar/store/agreed-clock.ts";
import type { World } from "../world.ts";
import type { Lines } from "./lines.ts";
import { type Pods, simulatedEpochMs } from "./pods.ts";

type Call = Extract<CoordinatorInput, { readonly type: "write" | "offer" | "read" | "search" }>;
/** @param offered what was offered before in vain, see `afterOffer`. */
type Decide = (found: SessionRecord | undefined, offered?: SessionRecord) => SessionRecord;

/** Who it is and what it works with. */
export interface RelayComponents {
  readonly name: string;
  /** Pod whose process it is part of; its name begins with that. @default none */
  readonly beside?: string | undefined;
  readonly world: World;
  readonly lines: Lines;
  readonly pods: Pods;
  /** What its machine's clock is ahead, ms. @default 0 */
  readonly aheadMs?: number;
}

/** See the head of the file. */
export class Relay {
  readonly #components: RelayComponents;
  readonly #waiting = new Map<number, (outcome: CallOutcome) => void>();
  #coordinator: Coordinator;
  #clock: AgreedClock;
  #calls = 0;
  /** Which of its processes this is: answers to the one before are not heard. */
  #life = 1;

  constructor(components: RelayComponents) {
    this.#components = components;
    this.#coordinator = new Coordinator(components.pods.epoch);
    this.#clock = this.#newClock();
  }

  get name(): string {
    return this.#components.name;
  }

  /** Pod whose process it is part of. */
  get beside(): string | undefined {
    return this.#components.beside;
  }

  /** Each set of owners that there is, once. */
  get ownerSets(): readonly Owners[] {
    return this.#coordinator.ownerSets;
  }

  get epoch(): Epoch {
    return this.#coordinator.epoch;
  }

  /** When its next call or hint is due, ms; Infinity: nothing is left of any. */
  get nextDeadlineMs(): number {
    return this.#waiting.size > 0 ? 0 : this.#coordinator.nextDeadlineMs();
  }

  /** Whom it asks for a key. */
  ownersOf(key: string): Owners | undefined {
    const partition = partitionOf(key);
    const { groups, ownerSets } = this.#coordinator;
    return ownerSets[groups.findIndex((group) => group.includes(partition))];
  }

  /** Its process ends, and another one begins. What it was asked has no outcome. */
  restart(): void {
    this.#life += 1;
    this.#coordinator = new Coordinator(this.#components.pods.epoch);
    this.#clock = this.#newClock();
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const ended of waiting) ended({ type: "unknown" });
  }

  /** The time that most pods have, ms since 1970. */
  nowEpochMs(): number {
    return this.#clock.nowEpochMs();
  }

  /** Whether it knows what time it is; else `RingClient` reads and changes nothing. */
  #learnTime(): boolean {
    const { pods, lines, world } = this.#components;
    const { members, next = [] } = this.epoch;
    this.#clock.keep(new Set([...members, ...next].map(({ nodeId }) => nodeId)));
    for (const { nodeId } of [...members, ...next]) {
      const epochMs = pods.epochMsOf(nodeId);
      const isCut = lines.cutUntilMs(nodeId, this.name) > world.nowMs;
      if (epochMs !== undefined && !isCut) this.#clock.heard(nodeId, epochMs, 0);
    }
    return this.#clock.knowsMostOf(members);
  }

  learn(epoch: Epoch): void {
    this.#tell({ type: "epoch", epoch });
  }

  call(
    asked:
      | Omit<Extract<Call, { type: "write" }>, "call">
      | Omit<Extract<Call, { type: "offer" }>, "call">
      | Omit<Extract<Call, { type: "read" }>, "call">
      | Omit<Extract<Call, { type: "search" }>, "call">,
    ended: (outcome: CallOutcome) => void,
  ): void {
    const { lines, name } = this.#components;
    const life = this.#life;
    lines.whenAwake(name, () => {
      if (life !== this.#life || (asked.type === "read" && !this.#learnTime())) {
        ended({ type: "unknown" });
        return;
      }
      this.#calls += 1;
      this.#waiting.set(this.#calls, ended);
      const known = asked.type === "read" ? this.#knownOf(asked.key) : undefined;
      this.#tell({ ...asked, ...(known && { known }), call: this.#calls });
    });
  }

  /** What the pod has that it is part of, as `RingClient.read` takes it. */
  #knownOf(key: string): Extract<Call, { type: "read" }>["known"] {
    const nodeId = this.beside;
    if (nodeId === undefined) return undefined;
    const own = this.#components.pods.ownerAt(nodeId)?.own(key, this.epoch.number);
    return own && { nodeId, record: own.record };
  }

  /**
   * Writes what follows from what there is, as `RingClient.change` does.
   * @param ended with what was written; undefined: it may count or not.
   */
  change(key: string, decide: Decide, ended: (record: SessionRecord | undefined) => void): void {
    const { pods, lines, name } = this.#components;
    if (lines.isStill(name) || !this.#learnTime()) {
      ended(undefined);
      return;
    }
    const self = this.beside;
    const owner = self === undefined ? undefined : pods.ownerAt(self);
    const own = owner?.own(key, this.epoch.number);
    if (self === undefined || owner === undefined || own === undefined) {
      this.#changeAfterRead(key, decide, ended);
      return;
    }
    const record = decide(own.record);
    const over = own.record ?? "nothing";
    const life = this.#life;
    this.call({ type: "offer", entry: [key, record], over, self }, ({ type }) => {
      if (life !== this.#life) {
        ended(undefined);
        return;
      }
      if (type === "written" && pods.keep(self, owner, [key, record], own.view)) {
        ended(record);
        return;
      }
      const next: Decide = (found) =>
        found !== undefined && compareRecords(found, record) === 0 ? record : decide(found, record);
      this.#changeAfterRead(key, next, ended);
    });
  }

  #changeAfterRead(
    key: string,
    decide: Decide,
    ended: (record: SessionRecord | undefined) => void,
  ): void {
    this.call({ type: "read", key }, (outcome) => {
      if (outcome.type !== "found") {
        ended(undefined);
        return;
      }
      const record = decide(outcome.record);
      this.call({ type: "write", entry: [key, record] }, ({ type }) => {
        ended(type === "written" ? record : undefined);
      });
    });
  }

  answered(
    to: Asker,
    from: string,
    answer: Extract<CoordinatorInput, { type: "answer" }>["answer"],
  ): void {
    if (to.link === this.#life) this.#tell({ type: "answer", from, answer });
  }

  #newClock(): AgreedClock {
    const { world, aheadMs = 0 } = this.#components;
    const own = { nowEpochMs: () => simulatedEpochMs(world) + aheadMs };
    return new AgreedClock(own, { nowMs: () => world.nowMs });
  }

  #tell(input: CoordinatorInput): void {
    this.#carryOut(this.#coordinator.handle(input, this.#components.world.nowMs));
    this.#wake();
  }

  #wake(): void {
    const { world, lines, name } = this.#components;
    const coordinator = this.#coordinator;
    lines.wake(name, coordinator, () => {
      if (coordinator !== this.#coordinator) return;
      this.#carryOut(coordinator.advance(world.nowMs));
      this.#wake();
    });
  }

  #carryOut(effects: readonly CoordinatorEffect[]): void {
    for (const effect of effects) {
      if (effect.type === "ask") {
        this.#components.pods.ask({ nodeId: this.name, link: this.#life }, effect);
        continue;
      }
      const ended = this.#waiting.get(effect.call);
      if (ended === undefined) throw new Error(`call ${effect.call} has two outcomes`);
      this.#waiting.delete(effect.call);
      ended(effect.outcome);
    }
  }
}
