/** Gives each own queue a program with a schedule, and shows it the runs that are granted. */
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { QueuePodEffect } from "../../../sidecar/work/replication/index.ts";
import type { CallInput } from "../../support/demand-rig.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import { isRun, ScheduleLoad, type ScheduleStore } from "../schedule-load.ts";
import type { World } from "../world.ts";
import type { Cluster } from "./cluster.ts";
import type { ObservedDemand, Violation, Watcher } from "./observed.ts";

const periodMs = 2_000;

export class OwnSchedules implements Watcher {
  readonly name = "schedules";
  readonly #world: World;
  readonly #loads = new Map<ObservedDemand, ScheduleLoad>();
  readonly #replies = new Map<number, (reply: DemandReply) => void>();
  /** The producers have the lower numbers. */
  #lastCall = 1_000_000;

  constructor(world: World) {
    this.#world = world;
  }

  /** Looks for new queues each second, until a time. */
  start(cluster: Cluster, random: SeededRandom, untilMs: number): void {
    for (const node of cluster.nodes()) {
      for (const [name, demand] of node.demands) {
        if (this.#loads.has(demand)) continue;
        const load = new ScheduleLoad(this.#world, periodMs);
        this.#loads.set(demand, load);
        const call = (input: CallInput, onReply: (reply: DemandReply) => void): void => {
          this.#replies.set(++this.#lastCall, onReply);
          if (node.isAlive) node.queues.get(name)?.handle({ ...input, call: this.#lastCall });
        };
        load.start(this.#storeOf(call), random, untilMs);
        // Runs wait while dead jobs fill the room, so in the end somebody attends to those.
        const discard = (): void => {
          call({ type: "bulk", bulk: { action: "discard", filter: {}, all: true } }, () => {});
          this.#world.after(3_000, discard);
        };
        if (demand.options.deadLetter.maxJobs === undefined) this.#world.at(untilMs, discard);
      }
    }
    if (this.#world.nowMs >= untilMs) return;
    this.#world.after(1_000, () => this.start(cluster, random, untilMs));
  }

  said(demand: ObservedDemand, effect: QueuePodEffect): void {
    if (effect.type === "reply") this.#replies.get(effect.call)?.(effect.reply);
    const kind = effect.type === "send" ? effect.message.kind : undefined;
    if (kind?.case !== "deliver") return;
    for (const job of kind.value.jobs.filter(isRun)) this.#loads.get(demand)?.ran(job);
  }

  /** See `ScheduleLoad.silence`. The schedules of a node that has died are lost. */
  silence(cluster: Cluster, afterMs: number): Violation | undefined {
    const demands = cluster.nodes().flatMap((node) => [...node.demands.values()]);
    return demands.flatMap((it) => this.#loads.get(it)?.silence(afterMs) ?? [])[0];
  }

  #storeOf(call: (input: CallInput, onReply: (reply: DemandReply) => void) => void): ScheduleStore {
    const store: ScheduleStore = {
      add: (request, options, onAdded) =>
        call({ type: "add", request, options }, (reply) => {
          if (reply.kind === "added") onAdded(reply.id);
          else this.#world.after(500, () => store.add(request, options, onAdded));
        }),
      cancel: ({ uniqueKey, tenant }, onEnded) => {
        const bulk = { action: "cancel", filter: { uniqueKey, tenant }, all: true } as const;
        call({ type: "bulk", bulk }, () => this.#world.after(1, onEnded));
      },
    };
    return store;
  }
}
