/**
 * The sidecar's end of the way to the discovery agent of its machine: when to connect, and when a
 * connection counts as dead. An agent is a convenience: while it is away nothing waits for it.
 *
 * States, and what leaves them:
 * - `stopped`: before `start` and after `stop`. → `connecting`.
 * - `waiting` until a time. → `connecting` when it has come.
 * - `connecting` until a time. → `open`; → `waiting` when it failed or took too long.
 * - `open` until a silence is too long. → `waiting` when it ends.
 * Full jitter: AWS Architecture Blog, Exponential Backoff And Jitter.
 */
import { assertNever, type Random } from "../../../runtime/pure/ports.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";

/** Times of the link; each is in docs/limits.md. */
export const agentLinkLimits = {
  /** A connection that is not there by then has failed. */
  connectTimeoutMs: 5_000,
  /** An agent that gives no sign of life for so long is gone: three of its signs were missed. */
  silenceMs: 30_000,
  /** Failed connections wait at random within a bound that doubles from here … */
  backoffInitialMs: 500,
  /** … to here. */
  backoffMaxMs: 30_000,
  /** A connection that held for this long was good: its loss begins at the first backoff again. */
  steadyAfterMs: 10_000,
} as const;

/** Everything the link may be told. */
export type AgentLinkInput =
  | { readonly type: "start" }
  /** Both ends have proved who they are. */
  | { readonly type: "opened" }
  /** Anything came. */
  | { readonly type: "heard" }
  /** The connection failed or ended. */
  | { readonly type: "ended" }
  /** Nothing is opened any more. */
  | { readonly type: "stop" };

/** Everything it asks the outside to do. */
export type AgentLinkEffect =
  /** Answered by `opened` or `ended`. */
  | { readonly type: "connect" }
  /** Close it; `ended` is not expected (one is harmless). */
  | { readonly type: "close"; readonly reason: "TIMEOUT" | "SILENT" | "STOPPED" }
  /** Announcements can go out; those of others may have been missed. */
  | { readonly type: "up" };

type State =
  | { readonly type: "stopped" }
  | { readonly type: "waiting"; readonly untilMs: number }
  | { readonly type: "connecting"; readonly untilMs: number }
  | { readonly type: "open"; readonly sinceMs: number; silentAtMs: number };

/** Decides about connections to one agent. */
export class AgentLink {
  readonly #random: Random;
  #state: State = { type: "stopped" };
  #failures = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** True while packets can be handed to the agent. */
  get isOpen(): boolean {
    return this.#state.type === "open";
  }

  /** Takes one input. */
  handle(input: AgentLinkInput, nowMs: number): AgentLinkEffect[] {
    const state = this.#state;
    switch (input.type) {
      case "start":
        return state.type === "stopped" ? this.#connect(nowMs) : [];
      case "opened":
        if (state.type !== "connecting") return [];
        this.#state = { type: "open", sinceMs: nowMs, silentAtMs: silentAtMs(nowMs) };
        return [{ type: "up" }];
      case "heard":
        if (state.type === "open") state.silentAtMs = silentAtMs(nowMs);
        return [];
      case "ended":
        if (state.type === "connecting" || state.type === "open") this.#wait(nowMs);
        return [];
      case "stop":
        this.#state = { type: "stopped" };
        return state.type === "stopped" ? [] : [{ type: "close", reason: "STOPPED" }];
      default:
        return assertNever(input);
    }
  }

  /** When `advance` is due; Infinity when stopped. */
  nextDeadlineMs(): number {
    const state = this.#state;
    if (state.type === "stopped") return Infinity;
    return state.type === "open" ? state.silentAtMs : state.untilMs;
  }

  /** Does what is due; extra calls are harmless. */
  advance(nowMs: number): AgentLinkEffect[] {
    if (nowMs < this.nextDeadlineMs()) return [];
    if (this.#state.type === "waiting") return this.#connect(nowMs);
    const reason = this.#state.type === "open" ? "SILENT" : "TIMEOUT";
    this.#wait(nowMs);
    return [{ type: "close", reason }];
  }

  #connect(nowMs: number): AgentLinkEffect[] {
    this.#state = { type: "connecting", untilMs: nowMs + agentLinkLimits.connectTimeoutMs };
    return [{ type: "connect" }];
  }

  #wait(nowMs: number): void {
    const { backoffInitialMs: initialMs, backoffMaxMs: maxMs, steadyAfterMs } = agentLinkLimits;
    const state = this.#state;
    if (state.type === "open" && nowMs - state.sinceMs >= steadyAfterMs) this.#failures = 0;
    this.#failures += 1;
    const boundMs = backoffCeilingMs({ initialMs, maxMs }, this.#failures);
    this.#state = { type: "waiting", untilMs: nowMs + this.#random.next() * boundMs };
  }
}

function silentAtMs(nowMs: number): number {
  return nowMs + agentLinkLimits.silenceMs;
}
