/**
 * Decides when a sidecar connects to the discovery agent of its host, and when that connection
 * counts as dead. The agent is optional: nothing waits for it while it is unavailable.
 *
 * States:
 * - `stopped`: before `start` and after `stop`. `start` leads to `connecting`.
 * - `waiting`: backs off, and then goes to `connecting`.
 * - `connecting`: goes to `open`, or to `waiting` on a failure or timeout.
 * - `open`: goes to `waiting` when the connection ends or the agent is silent for too long.
 *
 * The backoff has full jitter (AWS Architecture Blog, "Exponential Backoff And Jitter").
 */
import { assertNever, type Random } from "../../../runtime/pure/ports.ts";
import { backoffCeilingMs } from "../../../runtime/pure/backoff.ts";

export const reconnectLimits = {
  connectTimeoutMs: 5_000,
  /** An agent that sends nothing for this long has missed three heartbeats, and counts as dead. */
  silenceMs: 30_000,
  /** The delay after a failure is random, up to a limit that starts here and doubles. */
  backoffInitialMs: 500,
  backoffMaxMs: 30_000,
  /** A connection that has lasted this long resets the backoff. */
  stableAfterMs: 10_000,
} as const;

export type ReconnectorInput =
  | { readonly type: "start" }
  /** Both sides are authenticated. */
  | { readonly type: "opened" }
  /** Data has arrived. */
  | { readonly type: "heard" }
  /** The connection failed or ended. */
  | { readonly type: "ended" }
  /** Closes the connection and stops reconnecting. */
  | { readonly type: "stop" };

export type ReconnectorEffect =
  /** Answer with `opened` or `ended`. */
  | { readonly type: "connect" }
  /** Close the connection. No `ended` is expected, but one is harmless. */
  | { readonly type: "close"; readonly reason: "TIMEOUT" | "SILENT" | "STOPPED" }
  /** Announcements can be sent now. Those of other nodes may have been missed. */
  | { readonly type: "up" };

type State =
  | { readonly type: "stopped" }
  | { readonly type: "waiting"; readonly untilMs: number }
  | { readonly type: "connecting"; readonly untilMs: number }
  | { readonly type: "open"; readonly sinceMs: number; silentAtMs: number };

export class AgentReconnector {
  readonly #random: Random;
  #state: State = { type: "stopped" };
  #failures = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Whether packets can be sent to the agent. */
  get isOpen(): boolean {
    return this.#state.type === "open";
  }

  handle(input: ReconnectorInput, nowMs: number): ReconnectorEffect[] {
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

  /** When `advance` is due. Infinity when stopped. */
  nextDeadlineMs(): number {
    const state = this.#state;
    if (state.type === "stopped") return Infinity;
    return state.type === "open" ? state.silentAtMs : state.untilMs;
  }

  /** Handles timeouts. Extra calls are harmless. */
  advance(nowMs: number): ReconnectorEffect[] {
    if (nowMs < this.nextDeadlineMs()) return [];
    if (this.#state.type === "waiting") return this.#connect(nowMs);
    const reason = this.#state.type === "open" ? "SILENT" : "TIMEOUT";
    this.#wait(nowMs);
    return [{ type: "close", reason }];
  }

  #connect(nowMs: number): ReconnectorEffect[] {
    this.#state = { type: "connecting", untilMs: nowMs + reconnectLimits.connectTimeoutMs };
    return [{ type: "connect" }];
  }

  #wait(nowMs: number): void {
    const { backoffInitialMs: initialMs, backoffMaxMs: maxMs, stableAfterMs } = reconnectLimits;
    const state = this.#state;
    if (state.type === "open" && nowMs - state.sinceMs >= stableAfterMs) this.#failures = 0;
    this.#failures += 1;
    const maxDelayMs = backoffCeilingMs({ initialMs, maxMs }, this.#failures);
    this.#state = { type: "waiting", untilMs: nowMs + this.#random.next() * maxDelayMs };
  }
}

function silentAtMs(nowMs: number): number {
  return nowMs + reconnectLimits.silenceMs;
}
