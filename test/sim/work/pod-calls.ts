/**
 * What pods of one Demand ask each other in a simulation, as sidecar/work/sharing carries it: in
 * order, answered once, and lost with the connection or with one of the two.
 */
import type { HandOverResponse, HandOverRequest } from "../../../sidecar/work/engine/index.ts";
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { NetworkWeather } from "../network.ts";
import type { World } from "../world.ts";
import type { SimNode } from "./sim-node.ts";

/** A pod that does not answer for so long does not know, ms. */
const patienceMs = 3_000;

/** A lost connection is there again so long after it can be, ms. */
const openAgainMs = 200;

/** What a pod asks, and of whom. */
export interface PodCall {
  readonly from: SimNode;
  readonly to: SimNode | undefined;
  readonly demand: string;
  readonly call: number;
  readonly request: HandOverRequest;
}

interface OpenCall extends PodCall {
  readonly end: (answer: HandOverResponse | undefined) => void;
}

export class PodCalls {
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #weather: () => NetworkWeather;
  /** By the answering pod's own number. */
  readonly #open = new Map<number, OpenCall>();
  readonly #lastArrivalMs = new Map<string, number>();
  /** Pairs of pods that cannot reach each other, until when, and when they notice. */
  readonly #cuts = new Map<string, { readonly untilMs: number; readonly noticedAtMs: number }>();
  #calls = 0;

  constructor(components: {
    readonly world: World;
    readonly random: SeededRandom;
    readonly weather: () => NetworkWeather;
  }) {
    this.#world = components.world;
    this.#random = components.random;
    this.#weather = components.weather;
  }

  ask(asked: PodCall): void {
    const { from, to, demand, call, request } = asked;
    this.#calls += 1;
    const number = this.#calls;
    const end = (response: HandOverResponse | undefined): void => {
      if (!this.#open.delete(number) || !from.alive) return;
      this.#world.note(() => {
        const peer = to?.self.nodeId ?? "a pod that is gone";
        return `${from.self.nodeId} asked ${peer}: ${request.case}: ${response?.case ?? "no answer"}`;
      });
      cancelPatience();
      from.demands.get(demand)?.pump.handle({ type: "podResponse", call, response });
    };
    this.#open.set(number, { ...asked, end });
    const cancelPatience = this.#world.after(patienceMs, () => {
      end(undefined);
    });
    const arrive = (): void => {
      if (!this.#open.has(number)) return;
      const pump = to?.demands.get(demand)?.pump;
      pump?.handle({ type: "podRequest", peer: from.self, call: number, request, memory: "ok" });
    };
    const cut = to && this.#cutOf(from, to);
    if (cut === undefined) {
      this.#carry(from, to, arrive);
    } else if (this.#world.nowMs < cut.noticedAtMs) {
      this.#world.at(cut.noticedAtMs, () => {
        end(undefined);
      });
    } else {
      // It waits for the next connection.
      this.#world.at(cut.untilMs + openAgainMs, () => {
        this.#carry(from, to, arrive);
      });
    }
  }

  /** An answer of a pod, by the number that it was asked with. */
  answer(from: SimNode, call: number, answer: HandOverResponse): void {
    const open = this.#open.get(call);
    if (open === undefined) return;
    this.#carry(from, open.from, () => {
      open.end(answer);
    });
  }

  /** A pod tells another one that it is ending. */
  tellEnding(from: SimNode, to: SimNode, demand: string): void {
    this.#carry(from, to, () => {
      to.demands.get(demand)?.pump.handle({ type: "podStopping", nodeId: from.self.nodeId });
    });
  }

  /** A pod hears that its connection to another one was lost. */
  #tellLost(from: SimNode, to: SimNode, afterMs: number): void {
    // After what came over it last.
    const lastMs = this.#lastArrivalMs.get(`${to.self.nodeId}>${from.self.nodeId}`) ?? 0;
    this.#world.at(Math.max(this.#world.nowMs + afterMs, lastMs), () => {
      for (const { pump } of from.demands.values()) {
        if (!from.alive) return;
        this.#world.note(() => `${from.self.nodeId} lost the connection to ${to.self.nodeId}`);
        pump.handle({ type: "podLost", nodeId: to.self.nodeId });
        pump.handle({ type: "primaryLost", nodeId: to.self.nodeId });
      }
    });
  }

  /** Two pods cannot reach each other for a while; what is under way between them is lost. */
  cut(one: SimNode, other: SimNode, lastsMs: number): void {
    const noticedAtMs = this.#lose(one, [other]);
    this.#lose(other, [one]);
    const untilMs = Math.max(noticedAtMs, this.#world.nowMs + lastsMs);
    this.#cuts.set(pairOf(one, other), { untilMs, noticedAtMs });
  }

  /** A pod is gone, and its connections. */
  gone(node: SimNode, others: readonly SimNode[]): void {
    this.#lose(node, others);
  }

  /** Others lose what is under way with a pod, each in its own time. @returns when all know, ms. */
  #lose(node: SimNode, others: readonly SimNode[]): number {
    let lastMs = 0;
    for (const other of others) {
      const noticeMs = this.#random.integer(1, this.#weather().maxNoticeMs);
      for (const { from, to, end } of this.#open.values()) {
        if (from !== other || to !== node) continue;
        this.#world.after(noticeMs, () => {
          end(undefined);
        });
      }
      this.#tellLost(other, node, noticeMs);
      lastMs = Math.max(lastMs, noticeMs);
    }
    return this.#world.nowMs + lastMs;
  }

  /** In order between two pods. */
  #carry(from: SimNode, to: SimNode | undefined, arrive: () => void): void {
    if (to === undefined || this.#cutOf(from, to) !== undefined) return;
    const { minDelayMs, maxDelayMs } = this.#weather();
    const key = `${from.self.nodeId}>${to.self.nodeId}`;
    const delayMs = minDelayMs + this.#random.next() * (maxDelayMs - minDelayMs);
    const atMs = Math.max(this.#world.nowMs + delayMs, this.#lastArrivalMs.get(key) ?? 0);
    this.#lastArrivalMs.set(key, atMs);
    this.#world.at(atMs, () => {
      if (to.alive && this.#cutOf(from, to) === undefined) arrive();
    });
  }

  #cutOf(one: SimNode, other: SimNode): { untilMs: number; noticedAtMs: number } | undefined {
    const cut = this.#cuts.get(pairOf(one, other));
    return cut !== undefined && cut.untilMs > this.#world.nowMs ? cut : undefined;
  }
}

function pairOf(one: SimNode, other: SimNode): string {
  return [one.self.nodeId, other.self.nodeId].sort().join(" ");
}
