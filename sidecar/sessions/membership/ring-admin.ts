/** The administration of a ring: its status, and changes of its members. */
import { randomBytes } from "node:crypto";
import type { Timers } from "../../../runtime/index.ts";
import type { Clock, NodeId } from "../../../runtime/pure/ports.ts";
import { partitionCount } from "../store/records/index.ts";
import {
  type ChangeRefusal,
  type Consensus,
  maxMembers,
  membersOf,
  requestTimeoutMs,
  type RingChange,
  ringOf,
} from "../ring/index.ts";
import type { RingHost } from "./ring-host.ts";

/** A member of a ring, as one relief node sees it. */
export interface RingMember {
  /** The name in its certificate. */
  readonly name: string;
  /** Absent if it has none. */
  readonly zone?: string | undefined;
  /** `inSync`: it has all of its records. `catchingUp`: it is still copying some. */
  readonly state: "inSync" | "catchingUp" | "unreachable";
  /** Present while the members change. */
  readonly change?: "joining" | "leaving" | undefined;
  /** The part of all keys that it stores, 0 to 1. The shares add up to 3. */
  readonly share: number;
}

export interface RingStatus {
  readonly tier: string;
  /** 0 if there is no ring yet. */
  readonly epoch: number;
  readonly members: readonly RingMember[];
  /** The relief nodes that run and are not members. */
  readonly spares: readonly string[];
  readonly relays: readonly string[];
  /** How long ago two members were without their stores at once. Absent if this node saw none. */
  readonly lossAgeMs?: number | undefined;
}

/** `init` takes all members. The others take one name. */
export interface MembershipRequest {
  readonly type: RingChange["type"];
  readonly names: readonly string[];
}

export interface RingAdminComponents {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Aborts when the node closes. */
  readonly signal: AbortSignal;
}

const pollMs = 50;
/** A node that has just started is given this long to be found, and to catch up. */
const settleMs = 10_000;
const changeTimeoutMs = 600_000;

const transient: ReadonlySet<ChangeRefusal["reason"]> = new Set([
  "NOT_A_VOTER",
  "UNREACHABLE",
  "NO_MAJORITY",
  "NOT_IN_SYNC",
]);

/** The ring of one tier, at one of its relief nodes. */
export class RingAdmin {
  readonly #host: RingHost;
  readonly #consensus: Consensus;
  readonly #components: RingAdminComponents;

  constructor(host: RingHost, consensus: Consensus, components: RingAdminComponents) {
    this.#host = host;
    this.#consensus = consensus;
    this.#components = components;
  }

  get status(): RingStatus {
    const { tier, epoch, candidates, lossAgeMs } = this.#host;
    const relays = this.#host.relays.filter((it) => this.#host.reaches(it));
    const members = this.#members();
    const isSpare = (nodeId: NodeId): boolean => members.every(({ name }) => name !== nodeId);
    const spares = [this.#components.self, ...candidates].filter(isSpare).toSorted();
    return { tier, epoch: epoch?.number ?? 0, members, spares, relays, lossAgeMs };
  }

  /**
   * Changes the members, and waits until the new ones have all of their records.
   * @returns undefined when that is done, or else why not, with the next step.
   */
  async change({ type, names }: MembershipRequest): Promise<string | undefined> {
    const change: RingChange =
      type === "init"
        ? { type, names, ringId: randomBytes(16).toString("hex") }
        : { type, name: names[0] ?? "" };
    const refusal = (): ChangeRefusal | undefined => this.#consensus.refusalOf(change);
    await this.#until(() => !transient.has(refusal()?.reason ?? "EXISTS"), settleMs);
    const refused = refusal();
    if (refused !== undefined) return sentenceOf(refused, change, this.#members());
    const before = this.#host.epoch;
    this.#host.propose(change);
    if (!(await this.#until(() => this.#host.epoch?.number !== before?.number, requestTimeoutMs))) {
      return `the members have not agreed within ${String(requestTimeoutMs / 1_000)} s. They may still do so. ${seeMembers}`;
    }
    const isUnsettled = (it: RingMember): boolean =>
      it.change !== undefined || it.state === "catchingUp";
    if (!(await this.#until(() => !this.#members().some(isUnsettled), changeTimeoutMs))) {
      const waiting = this.#members().filter(({ state }) => state !== "inSync");
      return `the change still waits for ${list(waiting.map(({ name }) => name))}, and continues by itself. ${seeMembers}`;
    }
    const members = this.#members().map(({ name }) => name);
    if (names.every((it) => members.includes(it) === (type !== "remove"))) return undefined;
    const lost = this.#members().filter(({ state }) => state === "unreachable");
    const why =
      lost.length === 0
        ? "Another change came first, or the new node was lost. Try again"
        : `The change was aborted. Start ${list(lost.map(({ name }) => name))}, and try again`;
    return `the members are ${list(members)}. ${why}`;
  }

  #members(): RingMember[] {
    const { epoch } = this.#host;
    if (epoch === undefined) return [];
    const { members, next = members } = epoch;
    const owners = Array.from({ length: partitionCount }, (_, it) => ringOf(epoch).ownersOf(it));
    return [...membersOf(epoch)].map((name) => {
      const [before, after] = [members, next].map((it) => it.find((m) => m.nodeId === name));
      const owned = owners.filter((it) => (before ? it.current : it.next).includes(name));
      const isReachable = this.#consensus.stateOf(name) !== undefined;
      const reachable = this.#consensus.isInSync(name) ? "inSync" : "catchingUp";
      return {
        name,
        zone: (before ?? after)?.zone,
        state: isReachable ? reachable : "unreachable",
        change: before === undefined ? "joining" : after === undefined ? "leaving" : undefined,
        share: owned.length / partitionCount,
      };
    });
  }

  async #until(isDone: () => boolean, timeoutMs: number): Promise<boolean> {
    const { clock, timers, signal } = this.#components;
    const deadlineMs = clock.nowMs() + timeoutMs;
    while (!isDone()) {
      if (signal.aborted || clock.nowMs() >= deadlineMs) return false;
      await new Promise<void>((resolve) => void timers.after(pollMs, resolve));
    }
    return true;
  }
}

const seeMembers = "`spillway ring` shows the members";

function list(names: readonly string[]): string {
  return new Intl.ListFormat("en-GB").format(names);
}

const startAgain = "If a machine is gone for good, start a node with its certificate on another";

function changeInProgress(members: readonly RingMember[]): string {
  const changing = members.find(({ change }) => change !== undefined);
  if (changing === undefined)
    return `another change is in progress. Wait for its end. ${seeMembers}`;
  const waiting = members.filter((it) => it.state !== "inSync" && it.change !== "leaving");
  const waits =
    waiting.length === 0 ? "" : `, which waits for ${list(waiting.map(({ name }) => name))}`;
  const undo = changing.change === "joining" ? "remove" : "add";
  return `${changing.name} is ${changing.change ?? ""}${waits}. Wait for the end of that change, or abort it: ${undo} ${changing.name}`;
}

function sentenceOf(
  { reason, names }: ChangeRefusal,
  change: RingChange,
  members: readonly RingMember[],
): string {
  const lost = members.find((it) => it.state === "unreachable" && change.type === "remove");
  // No node can be added while a member is dead.
  const more = lost === undefined ? "Add another first" : `Start ${lost.name} again. ${startAgain}`;
  const them = list(names);
  const count = String(names.length);
  const sentences: Readonly<Record<ChangeRefusal["reason"], string>> = {
    EXISTS: `the ring exists already, with ${them}. Add or remove members instead`,
    NO_RING: "there is no ring yet. Make it with `spillway ring init`",
    NOT_A_VOTER: `this node is not a member that is in sync. Run this at one of ${them} that is`,
    CHANGING: changeInProgress(members),
    ALREADY_MEMBER: `${them} is a member already`,
    NOT_A_MEMBER: `${them} is not a member. ${seeMembers}`,
    TOO_FEW: `the ring would have ${count} members, but each session needs 3. ${more}`,
    TOO_MANY: `the ring would have ${count} members, but at most ${String(maxMembers)} are allowed`,
    UNREACHABLE:
      `no relief node answers as ${them}. Check that it runs with the role relief, that its ` +
      "`peers` lead here, and that spec.certificates.relief allows it",
    OTHER_RING: `${them} belongs to another ring. Stop it, empty its folder, and start it again`,
    NO_MAJORITY: `a change needs a majority of the members, but there is no vote from ${them}. Start them first`,
    NOT_IN_SYNC: `every member that stays must be in sync, unlike ${them}. Start them, and wait. ${startAgain}`,
  };
  return sentences[reason];
}
