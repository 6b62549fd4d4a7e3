/**
 * A program's side of the `Sessions` stream (sessions.proto): one response for each command.
 *
 * A call *waits* until a stream is open and its window has space, and is then *pending* until its
 * event arrives. Reads, deletes and revocations may wait for a gateway, so they have half of the
 * window, and writes and touches the other.
 *
 * The sidecar may carry out overlapping commands in any order. So a change of a session is sent
 * only when the one before has ended: a delete must not overtake the write that came before it.
 *
 * A change that times out after it was sent has an unknown outcome. So its timer starts again then,
 * and outlasts the sidecar's own.
 *
 * A stream is opened only while calls wait. If it ends, the changes that were pending fail, because
 * they may have taken effect and a repeat could undo a later change. Reads, and calls that were
 * never sent, wait for the next stream, as long as a restart of the sidecar takes.
 *
 * The stream does not keep the process alive. The timer of each call does.
 */
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import {
  type SessionCommand,
  SessionCommandSchema,
  type SessionEvent,
  type SessionsOpened,
} from "../../../proto/gen/spillway/app/v1/sessions_pb.ts";
import { formatDurationMs } from "../../../runtime/pure/duration-format.ts";
import type { ClientStream, ClientStreamEnd, Endpoint } from "../client-stream.ts";

type CommandKind = NonNullable<MessageInitShape<typeof SessionCommandSchema>["kind"]>;

/** The sidecar's event, or why there is none. `isSent`: the command may have taken effect. */
export type SessionResponse =
  | SessionEvent["kind"]
  | {
      readonly case: "failed";
      readonly value: { readonly code: string; readonly message: string };
      readonly isSent: boolean;
    };

/** How long a call waits for an absent sidecar. A restarting sidecar listens within a second. */
export const restart = { waitMs: 3_000, retryMs: 50 } as const;

/** The sidecar responds to a change within 10 s. */
const sentChangeTimeoutMs = 11_000;

/** The message for a call that `close` has aborted. */
export const closedMessage = "the SessionCacheManager was closed before the sidecar answered.";

/** The message for a sidecar that is stuck. */
export function timedOut(timeoutMs: number): string {
  return `the sidecar did not answer within ${formatDurationMs(timeoutMs)}.`;
}

function notSent(timeoutMs: number): string {
  return (
    `the change has waited for earlier calls for ${formatDurationMs(timeoutMs)}. Nothing was ` +
    "changed. Send fewer calls at once, or raise the CPU in relief.pods.resources."
  );
}

/** The message for a sidecar that is absent. */
export function unreachable(reason: string): string {
  return `the sidecar cannot be reached (${reason}). Try again in a second.`;
}

/** One half of the window, and the calls that wait for it. */
interface Share {
  readonly waiting: Set<Call>;
  commands: number;
  bytes: number;
}

interface Call {
  readonly command: SessionCommand;
  readonly sizeBytes: number;
  readonly share: Share;
  readonly startedAtMs: number;
  readonly isChange: boolean;
  readonly resolve: (response: SessionResponse) => void;
  /** Undefined once the call has been resolved. */
  timer: NodeJS.Timeout | undefined;
}

/** The calls of one tier. */
export class SessionsClient {
  readonly #endpoint: Endpoint<SessionCommand, SessionEvent>;
  readonly #tier: string;
  readonly #writes: Share = { waiting: new Set(), commands: 0, bytes: 0 };
  readonly #lookups: Share = { waiting: new Set(), commands: 0, bytes: 0 };
  /** By number. A call that has timed out stays, because the sidecar still counts it. */
  readonly #pending = new Map<bigint, Call>();
  /** The last change of each session, until it has ended. */
  readonly #lastChanges = new Map<string, Promise<SessionResponse>>();
  #stream: ClientStream<SessionCommand> | undefined;
  /** Defined while the stream is open. */
  #window: SessionsOpened | undefined;
  #retryTimer: NodeJS.Timeout | undefined;
  #lastNumber = 0n;
  #isClosed = false;

  constructor(endpoint: Endpoint<SessionCommand, SessionEvent>, tier: string) {
    this.#endpoint = endpoint;
    this.#tier = tier;
  }

  /**
   * Calls after the earlier changes of the session have ended.
   * @param timeoutMs until the change is sent, including that wait.
   */
  async change(id: string, kind: CommandKind, timeoutMs: number): Promise<SessionResponse> {
    const startedAtMs = performance.now();
    const call = () => this.#call(kind, timeoutMs, { startedAtMs, isChange: true });
    const change = this.#lastChanges.get(id)?.then(call) ?? call();
    this.#lastChanges.set(id, change);
    const response = await change;
    if (this.#lastChanges.get(id) === change) this.#lastChanges.delete(id);
    return response;
  }

  /** Resolves when the changes of a session have ended. Undefined if there are none. */
  lastChange(id: string): Promise<unknown> | undefined {
    return this.#lastChanges.get(id);
  }

  /** Never rejects. */
  call(kind: CommandKind, timeoutMs: number): Promise<SessionResponse> {
    return this.#call(kind, timeoutMs, { startedAtMs: performance.now(), isChange: false });
  }

  #call(
    kind: CommandKind,
    timeoutMs: number,
    { startedAtMs, isChange }: Pick<Call, "startedAtMs" | "isChange">,
  ): Promise<SessionResponse> {
    const timeoutMessage = isChange ? notSent : timedOut;
    return new Promise((resolve) => {
      // Whole milliseconds, because Node keeps a list of timers for each duration.
      const remainingMs = Math.max(0, Math.ceil(startedAtMs + timeoutMs - performance.now()));
      this.#lastNumber += 1n;
      const call: Call = {
        command: create(SessionCommandSchema, { number: this.#lastNumber, kind }),
        sizeBytes: kind.case === "write" ? (kind.value.value?.length ?? 0) : 0,
        share: kind.case === "write" || kind.case === "touch" ? this.#writes : this.#lookups,
        startedAtMs,
        isChange,
        resolve,
        timer: setTimeout(() => fail(call, unavailable(timeoutMessage(timeoutMs))), remainingMs),
      };
      call.share.waiting.add(call);
      if (this.#isClosed) fail(call, unavailable(closedMessage));
      else if (remainingMs === 0) fail(call, unavailable(timeoutMessage(timeoutMs)));
      else if (this.#stream !== undefined) this.#sendWaiting(call.share);
      else if (this.#retryTimer === undefined) this.#connect();
    });
  }

  /** Fails every call. */
  close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#retryTimer);
    for (const call of [...this.#pending.values(), ...this.#waiting()])
      fail(call, unavailable(closedMessage));
    this.#stream?.cancel();
    return this.#endpoint.close();
  }

  #waiting(): Call[] {
    return [...this.#writes.waiting, ...this.#lookups.waiting];
  }

  #connect(): void {
    this.#retryTimer = undefined;
    this.#stream = this.#endpoint.open({
      onEvent: (event) => this.#onEvent(event),
      onEnd: (end) => this.#onEnd(end),
    });
    const kind = { case: "open", value: { tier: this.#tier } } as const;
    this.#stream.send(create(SessionCommandSchema, { kind }));
  }

  #sendWaiting(share: Share): void {
    if (this.#window === undefined) return;
    const { windowCommands, windowBytes } = this.#window;
    for (const call of share.waiting) {
      if (2 * (share.commands + 1) > windowCommands) return;
      if (share.bytes > 0 && share.bytes + call.sizeBytes > windowBytes) return;
      share.waiting.delete(call);
      share.commands += 1;
      share.bytes += call.sizeBytes;
      this.#pending.set(call.command.number, call);
      if (call.isChange) restartTimer(call, sentChangeTimeoutMs);
      this.#stream?.send(call.command, call.sizeBytes);
    }
  }

  #onEvent({ number, kind }: SessionEvent): void {
    if (kind.case === "opened") {
      this.#window = kind.value;
      this.#sendWaiting(this.#writes);
      this.#sendWaiting(this.#lookups);
      return;
    }
    const call = this.#pending.get(number);
    if (call === undefined || kind.case === undefined) return;
    this.#release(call);
    settle(call, kind);
    this.#sendWaiting(call.share);
  }

  #release({ command, share, sizeBytes }: Call): void {
    this.#pending.delete(command.number);
    share.commands -= 1;
    share.bytes -= sizeBytes;
  }

  #onEnd(end: ClientStreamEnd): void {
    this.#stream = undefined;
    this.#window = undefined;
    const isPermanent = end.kind === "refused" || end.kind === "failed";
    const failure = isPermanent ? end : unavailable(unreachable(end.message));
    for (const call of this.#pending.values()) {
      this.#release(call);
      const isRepeated = call.command.kind.case === "read" && call.timer !== undefined;
      if (isRepeated) call.share.waiting.add(call);
      else fail(call, failure);
    }
    const nowMs = performance.now();
    for (const call of this.#waiting()) {
      if (isPermanent || nowMs - call.startedAtMs >= restart.waitMs) fail(call, failure);
    }
    if (this.#waiting().length === 0) return;
    this.#retryTimer = setTimeout(() => this.#connect(), restart.retryMs);
  }
}

function unavailable(message: string): { readonly code: string; readonly message: string } {
  return { code: "SESSIONS_AWAY", message };
}

function restartTimer(call: Call, timeoutMs: number): void {
  clearTimeout(call.timer);
  call.timer = setTimeout(() => fail(call, unavailable(timedOut(timeoutMs))), timeoutMs);
}

function fail(call: Call, value: ReturnType<typeof unavailable>): void {
  settle(call, { case: "failed", value, isSent: !call.share.waiting.delete(call) });
}

function settle(call: Call, response: SessionResponse): void {
  clearTimeout(call.timer);
  call.timer = undefined;
  call.resolve(response);
}
