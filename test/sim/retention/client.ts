/** A program that makes one call at a time, and repeats each until a queue has decided it. */
import type { DemandReply } from "../../../sidecar/work/queue/demand-events.ts";
import type { DemandQueue } from "../../../sidecar/work/queue/demand-queue.ts";
import type { CallInput } from "../../support/demand-rig.ts";
import { Violation } from "../work/observed.ts";
import type { World } from "../world.ts";

/** A step yields what it waits for, and gets the result of that. */
export type Steps<Result = void> = Generator<(resume: (value?: unknown) => void) => void, Result>;

/** A pod that takes calls. Only a primary has a queue. */
export interface Endpoint {
  readonly queue: DemandQueue | undefined;
  call(input: CallInput, onReply: (reply: DemandReply) => void): void;
}

/** An own queue or a replicated one. */
export interface Target {
  readonly world: World;
  /** A record does not age while it is in flight, so it may end this much later. */
  readonly maxLagMs: number;
  /** How often the queue was lost. */
  losses(): number;
  /** An add may go to any pod, and other calls go to the primary. */
  endpoint(isAdd: boolean): Endpoint | undefined;
}

const timeoutMs = 3_000;
const retryMs = 500;
/** A call that has timed out is not cancelled, so those at a full queue can reach its limit. */
const transientCodes = ["QUEUE_AWAY", "DRAINING", "UNKNOWN_DEMAND", "TOO_MANY_WAITERS"];

export class Client {
  readonly name: string;
  readonly #target: Target;
  readonly #losses: number;

  constructor(name: string, target: Target) {
    this.name = name;
    this.#target = target;
    this.#losses = target.losses();
  }

  get nowMs(): number {
    return this.#target.world.nowMs;
  }

  /** The program ends early if the queue is lost, because nothing is promised then. */
  run(steps: Steps): void {
    const resume = (value?: unknown): void => {
      if (this.#losses !== this.#target.losses()) return;
      const step = steps.next(value);
      if (step.done !== true) step.value(resume);
    };
    resume();
  }

  expect(isKept: boolean, checker: string, what: string): void {
    if (!isKept) throw new Violation(checker, `${this.name}: ${what}`);
  }

  *sleep(ms: number): Steps {
    yield (resume) => this.#target.world.after(ms, resume);
  }

  *call(input: CallInput): Steps<DemandReply> {
    for (;;) {
      const reply = yield* this.#send(this.#target.endpoint(input.type === "add"), input);
      if (reply !== undefined) return reply;
      yield* this.sleep(retryMs);
    }
  }

  /** A primary shows changes that may yet be lost, so what it has shown counts after a commit. */
  *read<Seen>(look: (queue: DemandQueue) => Seen): Steps<Seen> {
    for (;;) {
      const endpoint = this.#target.endpoint(false);
      if (endpoint?.queue !== undefined) {
        const seen = look(endpoint.queue);
        const reply = yield* this.#send(endpoint, { type: "commit" });
        if (reply?.kind === "committed") return seen;
      }
      yield* this.sleep(retryMs);
    }
  }

  /** @returns undefined if the call must be repeated. */
  *#send(endpoint: Endpoint | undefined, input: CallInput): Steps<DemandReply | undefined> {
    if (endpoint === undefined) return undefined;
    const { world } = this.#target;
    const reply = (yield (resume) => {
      const untilMs = world.nowMs + timeoutMs;
      const cancel = world.at(untilMs, resume);
      endpoint.call(input, (it) => {
        if (world.nowMs >= untilMs) return;
        cancel();
        world.after(0, () => resume(it));
      });
    }) as DemandReply | undefined;
    world.note(() => `${this.name}: ${input.type} gets ${JSON.stringify(reply)?.slice(0, 160)}`);
    return transientCodes.includes(codeOf(reply) ?? "") ? undefined : reply;
  }
}

export function codeOf(reply: DemandReply | undefined): string | undefined {
  return reply?.kind === "refused" ? reply.refusal.code : undefined;
}
