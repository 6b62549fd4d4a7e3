/** When a replica counts as complete. Real queues exchange messages, one at a time. */
import { expect, test } from "vitest";
import {
  type ReplicatedQueueInput,
  ReplicatedQueue,
} from "../../../../../sidecar/work/engine/index.ts";
import { DemandRig, noPods } from "../../../../support/demand-rig.ts";

/** More than one message holds, and more than one tick adopts. */
const manyItems = 1_200;

/** Pods of one Demand with durability `Copy`. Time stands still. */
class Pods {
  /** Tickets that programs have got. */
  readonly acknowledged: string[] = [];
  readonly #pods = new Map<
    string,
    { readonly incarnation: number; readonly it: ReplicatedQueue }
  >();
  /** Messages in flight, in order. */
  #wire: { readonly from: string; readonly to: string; readonly input: ReplicatedQueueInput }[] =
    [];
  /** Requests that a pod has yet to answer, by the number of the call there. */
  readonly #requests: { readonly from: string; readonly call: number }[] = [];
  #starts = 0;

  queue(nodeId: string): ReplicatedQueue {
    return this.#pods.get(nodeId)?.it ?? expect.fail(`${nodeId} does not run`);
  }

  start(nodeId: string): void {
    const self = { nodeId, incarnation: ++this.#starts };
    const { queue } = new DemandRig({ queue: { durability: "copy" } }, { self });
    const it = new ReplicatedQueue(queue, { self, random: { next: () => 0 }, pods: noPods });
    this.#pods.set(nodeId, { ...self, it });
    this.#announce();
  }

  kill(nodeId: string): void {
    this.#pods.delete(nodeId);
    this.#wire = this.#wire.filter(({ from, to }) => from !== nodeId && to !== nodeId);
    this.#announce({ type: "podLost", nodeId }, { type: "primaryLost", nodeId });
  }

  add(nodeId: string, count = 1): void {
    const add = { type: "add", request: new Uint8Array(1), options: {} } as const;
    this.tick(nodeId, ...Array.from({ length: count }, (_, call) => ({ ...add, call })));
  }

  /** Delivers all messages between two pods. The others stay in flight. */
  exchange(one: string, other: string): void {
    for (;;) {
      const at = this.#wire.findIndex(({ from, to }) =>
        [from, to].every((it) => it === one || it === other),
      );
      const [message] = at === -1 ? [] : this.#wire.splice(at, 1);
      if (message === undefined) return;
      this.tick(message.to, message.input);
    }
  }

  /** Delivers one message. @returns false if there was nothing to do. */
  step(): boolean {
    const due = [...this.#pods].filter(([, { it }]) => it.nextDeadlineMs() <= 0);
    for (const [nodeId] of due) this.tick(nodeId);
    const message = this.#wire.shift();
    if (message !== undefined) this.tick(message.to, message.input);
    return message !== undefined || due.length > 0;
  }

  settle(): void {
    while (this.step());
  }

  /** Kills a pod and lets the others take over. @returns how many acknowledged items are gone. */
  lose(nodeId: string): number {
    this.kill(nodeId);
    this.#announce({ type: "podsEnded", nodeIds: [nodeId] });
    this.settle();
    const left = new Set([...this.#pods.values()].flatMap(({ it }) => it.queue.tickets()));
    return this.acknowledged.filter((ticket) => !left.has(ticket)).length;
  }

  tick(nodeId: string, ...inputs: readonly ReplicatedQueueInput[]): void {
    const queue = this.queue(nodeId);
    queue.begin(0);
    for (const input of inputs) queue.take(input, 0);
    for (const effect of queue.finish(0)) {
      if (effect.type === "reply" && effect.reply.kind === "added") {
        this.acknowledged.push(effect.reply.ticket);
      } else if (effect.type === "sendRequest") {
        const call = this.#requests.push({ from: nodeId, call: effect.call }) - 1;
        const peer = { nodeId, incarnation: this.#pods.get(nodeId)?.incarnation ?? 0 };
        const { to, request } = effect;
        this.#send(nodeId, to, { type: "podRequest", peer, call, request, memory: "ok" });
      } else if (effect.type === "sendResponse") {
        const { from, call } = this.#requests[effect.call] ?? expect.fail("nobody has asked");
        this.#send(nodeId, from, { type: "podResponse", call, response: effect.response });
      }
    }
  }

  #send(from: string, to: string, input: ReplicatedQueueInput): void {
    if (this.#pods.has(to)) this.#wire.push({ from, to, input });
  }

  #announce(...news: readonly ReplicatedQueueInput[]): void {
    const all = [...this.#pods].map(([nodeId, { incarnation }]) => ({ nodeId, incarnation }));
    for (const { nodeId } of all) {
      this.tick(nodeId, { type: "pods", pods: all.filter((it) => it.nodeId !== nodeId) }, ...news);
    }
  }
}

/**
 * Runs a scenario again and again, and kills the pod `a` one message later each time.
 * @param between what happens after each message.
 */
function lossesByMoment(
  prepare: (pods: Pods) => void,
  between = (pods: Pods) => pods.add("a"),
): { isSafe: boolean; lost: number }[] {
  return Array.from({ length: 20 }, (_, moment) => {
    const pods = new Pods();
    prepare(pods);
    for (let step = 0; step < moment; step++) {
      pods.step();
      between(pods);
    }
    const { backup, isRedundant } = pods.queue("a");
    // The operator decides by the second expression.
    const isSafe =
      isRedundant || (backup?.isComplete === true && pods.queue("a").lostPods().length === 0);
    return { isSafe, lost: pods.lose("a") };
  });
}

function expectNoLossWhileSafe(moments: ReturnType<typeof lossesByMoment>): void {
  expect(moments.filter(({ isSafe, lost }) => isSafe && lost > 0)).toEqual([]);
  expect(moments[0]?.lost).toBeGreaterThan(0);
  expect(moments.at(-1)?.isSafe).toBe(true);
}

test("a new replica is complete only with the adds that were acknowledged while it was filled", () => {
  const moments = lossesByMoment((pods) => {
    pods.start("a");
    pods.add("a", manyItems);
    pods.start("b");
  });
  expectNoLossWhileSafe(moments);
});

test("after a takeover, the replica is complete only with the items of the lost pod", () => {
  const moments = lossesByMoment(
    (pods) => {
      pods.start("a");
      pods.start("b");
      pods.add("b", manyItems);
      pods.settle();
      pods.kill("b");
      pods.start("c");
      pods.settle();
      pods.tick("a", { type: "podsEnded", nodeIds: ["b"] });
    },
    () => undefined,
  );
  expectNoLossWhileSafe(moments);
});

test("a crash loses nothing while the replica moves away from a pod that is ending", () => {
  const moments = lossesByMoment(
    (pods) => {
      pods.start("a");
      pods.start("b");
      pods.add("a", manyItems);
      pods.settle();
      pods.tick("b", { type: "stopping" });
      pods.tick("a", { type: "podStopping", nodeId: "b" });
      pods.start("c");
    },
    (pods) => {
      // The old backup is faster than the new one.
      pods.add("a");
      pods.exchange("a", "b");
    },
  );
  expect(moments.filter(({ isSafe, lost }) => !isSafe || lost > 0)).toEqual([]);
});
