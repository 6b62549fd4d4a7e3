import type { NodeId } from "../../../runtime/pure/ports.ts";
import type { LinkId, LinkOwner, LinkPeer } from "../../peers/links.ts";
import type { Neighbourhood } from "../../peers/neighbourhood.ts";
import { NamedLinks } from "../../peers/named-links.ts";
import type { Demands } from "../demands.ts";
import type { CopyAnswer, CopyRequest, KnownPods, OtherPod } from "../engine/index.ts";
import type { HostComponents } from "../host-components.ts";
import { QueueAnswers } from "./queue-answers.ts";
import { bytesOfAnswer, type QueueAnswer } from "../messages/queue-messages.ts";
import { AllQueues } from "./all-queues.ts";
import { ItemsByTicket } from "./items-by-ticket.ts";
import { hearsOfOthersMs, type OtherQueue, QueueDirectory } from "./queue-directory.ts";
import { type Answered, QueueCalls, queuesService } from "./queue-calls.ts";

export interface QueueSharingComponents
  extends Pick<HostComponents, "self" | "clock" | "wallClock" | "timers" | "logger" | "memory"> {
  readonly neighbourhood: Pick<Neighbourhood, "links" | "want">;
  /** The other pods that have a queue of each Demand, by its name. */
  readonly queues: () => ReadonlyMap<string, readonly OtherPod[]>;
}

/** A client that has been idle for this long is closed. */
const idleMs = 30_000;

/**
 * How long a pod may keep its channels after it has left the Demand. A pod that was deleted by
 * force still runs for a while, and its backup must get these last changes.
 */
const leavingMs = 30_000;

const ending: QueueAnswer = { case: "ending", value: {} };

/**
 * Connects this pod's queues with the queues that other pods have for the same Demands. It owns the
 * clients for those pods, and serves their channels. items-by-ticket.ts explains the search for an
 * item.
 */
export class QueueSharing {
  readonly items: ItemsByTicket;
  readonly allQueues: AllQueues;
  readonly directory: QueueDirectory;
  readonly #demands: Demands;
  readonly #components: QueueSharingComponents;
  readonly #served: NamedLinks;
  readonly #calls = new Map<string, { readonly queue: OtherQueue; readonly calls: QueueCalls }>();
  /** The incoming channels, by Demand. */
  readonly #links = new Map<string, Map<LinkId, NodeId>>();
  /**
   * Pods that left the Demand with an open channel, each with a function that cancels its timer.
   */
  readonly #leaving = new Map<OtherQueue, () => void>();
  /** The other pods of each Demand, as last reported to its host. */
  readonly #pods = new Map<string, readonly OtherPod[]>();
  readonly #startedMs: number;
  #cancelLook: (() => void) | undefined;
  readonly #stopSamples: (() => void) | undefined;

  constructor(demands: Demands, components: QueueSharingComponents) {
    this.#demands = demands;
    this.#components = components;
    this.#startedMs = components.clock.nowMs();
    this.#stopSamples = components.memory?.listen(({ level, excessBytes }) => {
      if (level === "critical" && excessBytes > 0) this.#dropCopies();
    });
    this.#served = new NamedLinks(components.neighbourhood.links, queuesService);
    this.directory = new QueueDirectory(components.self.nodeId, components.queues);
    const callsTo = (queue: OtherQueue): QueueCalls => this.#callsTo(queue);
    const withOthers = { ...components, directory: this.directory, callsTo };
    this.items = new ItemsByTicket(demands, withOthers);
    this.allQueues = new AllQueues(demands, withOthers);
  }

  /** Call it when a queue of this pod or of another pod has appeared or disappeared. */
  review(): void {
    const queues = this.#components.queues();
    for (const name of this.#pods.keys()) {
      if (queues.has(name)) continue;
      this.#pods.delete(name);
      this.#served.serve(name, undefined);
    }
    for (const [name, pods] of queues) {
      if (isSame(this.#pods.get(name), pods)) continue;
      this.directory.update(name, pods);
      this.#noteLeaving(name, pods);
      this.#pods.set(name, pods);
      this.#serve(name);
      this.#demands.hosts.get(name)?.podsChanged(pods);
    }
  }

  /**
   * The pods that may have the item of a repeated add.
   * @param expectsPods whether discovery may still find some.
   */
  knownPods(demand: string, expectsPods: boolean): KnownPods {
    const { present, missing, hasRoster } = this.directory.queuesOf(demand);
    const isNew = this.#components.clock.nowMs() < this.#startedMs + hearsOfOthersMs;
    const isEarly = isNew && expectsPods && !hasRoster;
    // A stranded disk is from an earlier run of `spillway up`, whose producers have ended.
    const isSilent = missing.some((nodeId) => !this.directory.isStranded(demand, nodeId));
    return { present, isComplete: !isEarly && !isSilent };
  }

  /** See `DemandHostEvents`. */
  async askPod(queue: OtherQueue, request: CopyRequest): Promise<CopyAnswer | undefined> {
    const answer = await this.#asked(queue, request);
    switch (answer?.case) {
      case "offered":
      case "kept":
      case "taken":
      case "claimed":
      case "receipts":
      case "refused":
        return answer;
      default:
        return undefined;
    }
  }

  /** A request that cannot be encoded gets no response, and does not end the process. */
  async #asked(queue: OtherQueue, request: CopyRequest): Promise<Answered> {
    try {
      return await this.#callsTo(queue).ask(request);
    } catch (error) {
      const { demand, nodeId } = queue;
      this.#components.logger.error({ err: error, demand, nodeId }, "cannot ask another pod");
      return undefined;
    }
  }

  /** See `DemandHostEvents`. */
  tellEnding(demand: string): void {
    for (const link of this.#links.get(demand)?.keys() ?? []) {
      this.#components.neighbourhood.links.send(link, bytesOfAnswer(0n, ending));
    }
  }

  #noteLeaving(demand: string, staying: readonly OtherPod[]): void {
    const linked = new Set(this.#links.get(demand)?.values());
    for (const { nodeId } of staying) linked.delete(nodeId);
    for (const { nodeId } of this.#pods.get(demand) ?? []) {
      if (!linked.has(nodeId)) continue;
      const queue = { demand, nodeId };
      const cancel = this.#components.timers.after(leavingMs, () => {
        this.#leaving.delete(queue);
        this.#serve(demand);
      });
      this.#leaving.set(queue, cancel);
    }
  }

  #serve(name: string): void {
    const pods = this.#pods.get(name);
    if (pods === undefined) return;
    const leaving = [...this.#leaving.keys()].filter(({ demand }) => demand === name);
    this.#served.serve(name, {
      from: new Set([...pods, ...leaving].map(({ nodeId }) => nodeId)),
      accept: (link, peer) => this.#accept(name, link, peer),
    });
  }

  #dropCopies(): void {
    for (const name of this.#pods.keys()) {
      if (this.#demands.hosts.get(name)?.dropCopies() !== true) continue;
      // Closing its channel tells a primary that its replica is lost, so that it makes a new one.
      this.#served.serve(name, undefined);
      this.#serve(name);
    }
  }

  #accept(demand: string, link: LinkId, pod: LinkPeer): LinkOwner {
    const { neighbourhood, wallClock, logger } = this.#components;
    const components = { links: neighbourhood.links, wallClock, logger, directory: this.directory };
    const answers = new QueueAnswers({ demand, pod }, this.#demands, components);
    const links = this.#links.get(demand) ?? new Map<LinkId, NodeId>();
    this.#links.set(demand, links.set(link, pod.nodeId));
    return {
      onMessage: (from, message) => {
        answers.onMessage(from, message);
      },
      onLost: () => {
        links.delete(link);
        answers.onLost();
        this.#demands.hosts.get(demand)?.ownerLost(pod.nodeId);
      },
    };
  }

  close(): void {
    this.#cancelLook?.();
    this.#stopSamples?.();
    for (const cancel of this.#leaving.values()) cancel();
    for (const { calls } of this.#calls.values()) calls.close();
    this.#calls.clear();
  }

  #callsTo(queue: OtherQueue): QueueCalls {
    const key = `${queue.nodeId}/${queue.demand}`;
    const known = this.#calls.get(key)?.calls;
    if (known !== undefined) return known;
    const { neighbourhood, ...components } = this.#components;
    const { nodeId, demand } = queue;
    const calls = new QueueCalls(
      queue,
      { ...components, links: neighbourhood.links },
      {
        ending: () => this.#demands.hosts.get(demand)?.podEnding(nodeId),
        lost: () => this.#demands.hosts.get(demand)?.podLost(nodeId),
      },
    );
    this.#calls.set(key, { queue, calls });
    this.#want();
    this.#lookLater();
    return calls;
  }

  #want(): void {
    const nodeIds = new Set([...this.#calls.values()].map(({ queue }) => queue.nodeId));
    this.#components.neighbourhood.want(queuesService, nodeIds);
  }

  #lookLater(): void {
    this.#cancelLook ??= this.#components.timers.after(idleMs, () => {
      this.#cancelLook = undefined;
      const untilMs = this.#components.clock.nowMs() - idleMs;
      for (const [key, { calls, queue }] of this.#calls) {
        // The channel to a backup stays open, because the backup announces its shutdown on it.
        const { copyPods = [] } = this.#demands.hosts.get(queue.demand) ?? {};
        if (calls.idleSinceMs > untilMs || copyPods.includes(queue.nodeId)) continue;
        calls.close();
        this.#calls.delete(key);
      }
      this.#want();
      if (this.#calls.size > 0) this.#lookLater();
    });
  }
}

function isSame(before: readonly OtherPod[] | undefined, now: readonly OtherPod[]): boolean {
  const starts = new Map(before?.map(({ nodeId, incarnation }) => [nodeId, incarnation]));
  return (
    before !== undefined &&
    starts.size === now.length &&
    now.every((it) => starts.has(it.nodeId) && starts.get(it.nodeId) === it.incarnation)
  );
}
