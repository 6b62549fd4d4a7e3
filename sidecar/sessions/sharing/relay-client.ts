/** The way from this pod to a relay of a tier: calls, and what other pods change. */
import { create, type MessageInitShape, toBinary } from "@bufbuild/protobuf";
import {
  type Changes,
  type ToFront,
  ToFrontSchema,
  ToRelaySchema,
} from "../../../proto/gen/spillway/sessions/v1/sessions_pb.ts";
import { ByteBudget, type ByteHolder } from "../../../runtime/byte-budget.ts";
import type { Clock, Random } from "../../../runtime/pure/ports.ts";
import { readMessage } from "../../../runtime/pure/read-message.ts";
import { KeptLink, type KeptLinkComponents } from "../../peers/named-links.ts";
import { Following } from "../../ring/engine/index.ts";
import { relayService } from "./relay.ts";

/** What a relay is asked. */
export type RelayCall = Extract<
  MessageInitShape<typeof ToRelaySchema>["kind"],
  { readonly case: "read" | "list" | "write" | "touch" | "end" | "endTagged" }
>;

/** What it answers; `away`: nothing, and a write may count all the same. */
export type RelayAnswer =
  | Extract<ToFront["kind"], { readonly case: "session" | "listed" | "refused" | "ended" }>
  | { readonly case: "away" };

/** What the client tells. */
export interface RelayClientEvents {
  /** Sessions changed. */
  readonly changed: (changes: Changes["changes"]) => void;
  /** Copies may be as old as they are, and no older than `ageMs`. */
  readonly known: (ageMs: number) => void;
  /** Too much was missed: every copy has to go. */
  readonly restarted: () => void;
}

/** What it works with. */
export interface RelayClientComponents extends KeptLinkComponents {
  readonly clock: Clock;
  readonly random: Random;
}

interface Call {
  readonly kind: RelayCall;
  /** Called in the turn in which the answer comes, before any later change. */
  readonly answered: (answer: RelayAnswer) => void;
  readonly endsAtMs: number;
  /** Its share of the window. */
  readonly holder: ByteHolder;
  /** False while it waits for the window. */
  maySend: boolean;
  isSent: boolean;
}

/**
 * The values of writes that are at the relay at once. The relay works on half as much. Further ones
 * wait here, because a relay has to refuse what does not fit into its memory.
 */
const windowBytes = 1_048_576;
const beatPeriodMs = 500;
/** Longer than a relay takes for a read and a write that follows it. */
const callMs = 6_000;
/** Of many sessions that are ended by their tag. */
const endTaggedMs = 45_000;
/** How long calls wait for a relay that is not connected. */
const connectMs = 2_000;
/** How long calls may be under way at a relay that is about to end. */
const leavingMs = 1_000;
/** After this a relay that hears nothing new is left for another. */
const silenceMs = 3_000;
/** The same of one that knows nothing yet: after a first start no relay does for 10 s. */
const firstSilenceMs = 15_000;

/** See the head of the file. */
export class RelayClient {
  readonly #tier: string;
  readonly #components: RelayClientComponents;
  readonly #events: RelayClientEvents;
  readonly #calls = new Map<number, Call>();
  readonly #window = new ByteBudget(windowBytes);
  readonly #following = new Following();
  #relays: readonly string[] = [];
  #relay = "";
  #chosenMs = 0;
  #link: KeptLink | undefined;
  /** Since when there is no link; Infinity: there is one. */
  #awaySinceMs: number;
  readonly #startedMs: number;
  #lastNumber = 0;
  #isNew = false;
  /** When a relay that is about to end is left at the latest; Infinity: none is. */
  #leavesAtMs = Infinity;
  #beat: { readonly call: number; readonly askedMs: number } | undefined;
  #cancelBeat: () => void = () => undefined;

  constructor(tier: string, components: RelayClientComponents, events: RelayClientEvents) {
    this.#tier = tier;
    this.#components = components;
    this.#events = events;
    this.#startedMs = components.clock.nowMs();
    this.#awaySinceMs = this.#startedMs;
    this.#beatLater();
  }

  /** Takes over which nodes relay. */
  configure(relays: readonly string[]): void {
    this.#relays = relays;
    if (!relays.includes(this.#relay)) this.#connect();
  }

  /** Whether no relay has been there for so long that calls do not wait for one. */
  get isAway(): boolean {
    return this.#components.clock.nowMs() - this.#awaySinceMs > connectMs;
  }

  /** Whether no relay has known anything new for a while, though one may be there. */
  get isSilent(): boolean {
    const lastMs = Math.max(this.#following.knownMs, this.#startedMs);
    return this.#components.clock.nowMs() - lastMs > firstSilenceMs;
  }

  /** Asks; `answered` is called once, within 6 s, of `endTagged` within 45 s. */
  call(kind: RelayCall, answered: Call["answered"]): void {
    if (this.isAway) {
      answered({ case: "away" });
      return;
    }
    const nowMs = this.#components.clock.nowMs();
    const longestMs = kind.case === "endTagged" ? endTaggedMs : callMs;
    const endsAtMs = nowMs + (this.#awaySinceMs === Infinity ? longestMs : connectMs);
    const holder = this.#window.open();
    const valueBytes = kind.case === "write" ? (kind.value.value?.length ?? 0) : 0;
    const maySend = valueBytes === 0 || holder.tryReserve(valueBytes);
    const call: Call = { kind, answered, endsAtMs, holder, maySend, isSent: false };
    this.#lastNumber += 1;
    const number = this.#lastNumber;
    this.#calls.set(number, call);
    this.#send(number, call);
    if (maySend) return;
    void holder.reserve(valueBytes).then(() => {
      call.maySend = this.#calls.has(number);
      this.#send(number, call);
    });
  }

  close(): void {
    this.#cancelBeat();
    this.#link?.close();
    for (const number of [...this.#calls.keys()]) this.#end(number, { case: "away" });
  }

  #connect(): void {
    this.#leavesAtMs = Infinity;
    this.#link?.close();
    this.#lost();
    const others = this.#relays.filter((nodeId) => nodeId !== this.#relay);
    const choice = others.length === 0 ? this.#relays : others;
    const nodeId = choice[Math.floor(this.#components.random.next() * choice.length)];
    this.#link = undefined;
    this.#relay = nodeId ?? "";
    this.#chosenMs = this.#components.clock.nowMs();
    this.#following.setOwners([{ now: [this.#relay], next: [] }]);
    if (nodeId === undefined) return;
    const target = { nodeId, service: relayService, name: this.#tier };
    this.#link = new KeptLink(
      target,
      {
        opened: () => {
          this.#opened();
        },
        message: (bytes) => {
          this.#take(bytes);
        },
        lost: () => {
          this.#lost();
          if (this.#relays.length > 1) this.#connect();
        },
      },
      this.#components,
    );
  }

  #opened(): void {
    this.#awaySinceMs = Infinity;
    const reachMs = this.#following.reachMs(this.#components.clock.nowMs());
    this.#tell(0, { case: "follow", value: { reachMs } });
    for (const [number, call] of this.#calls) this.#send(number, call);
  }

  /** Reads are asked again, of whoever comes next. What was written may count or not. */
  #lost(): void {
    this.#following.closed(this.#relay);
    this.#beat = undefined;
    if (this.#awaySinceMs === Infinity) this.#awaySinceMs = this.#components.clock.nowMs();
    for (const [number, call] of this.#calls) {
      if (isReading(call)) call.isSent = false;
      else if (call.isSent) this.#end(number, { case: "away" });
    }
  }

  #send(number: number, call: Call): void {
    if (!call.maySend || call.isSent || this.#leavesAtMs !== Infinity) return;
    call.isSent = this.#tell(number, call.kind);
  }

  #tell(call: number, kind: MessageInitShape<typeof ToRelaySchema>["kind"]): boolean {
    if (this.#link?.isOpen !== true) return false;
    const message = create(ToRelaySchema, { call: BigInt(call), kind });
    return this.#link.send(toBinary(ToRelaySchema, message));
  }

  #end(number: number, answer: RelayAnswer): void {
    const call = this.#calls.get(number);
    this.#calls.delete(number);
    call?.holder.close();
    call?.answered(answer);
    this.#leaveWhenIdle();
  }

  /** Goes to another relay once no change is under way at one that is about to end. */
  #leaveWhenIdle(): void {
    if (this.#leavesAtMs === Infinity) return;
    const isIdle = ![...this.#calls.values()].some((call) => call.isSent && !isReading(call));
    if (isIdle || this.#components.clock.nowMs() >= this.#leavesAtMs) this.#connect();
  }

  #take(bytes: Uint8Array): void {
    let message: ToFront;
    try {
      message = readMessage(ToFrontSchema, Buffer.from(bytes));
    } catch {
      this.#link?.refuse("the answer of a relay cannot be read");
      return;
    }
    const { kind } = message;
    const call = Number(message.call);
    switch (kind.case) {
      case "session":
      case "listed":
      case "refused":
      case "ended":
        this.#end(call, kind);
        return;
      case "changes":
        this.#events.changed(kind.value.changes);
        if (kind.value.reachMs === undefined) return;
        this.#following.opened(this.#relay, kind.value.reachMs, this.#components.clock.nowMs());
        this.#askForLife();
        return;
      case "leaving":
        // The last one that there is stays until it is gone.
        if (this.#relays.length < 2) return;
        this.#leavesAtMs = this.#components.clock.nowMs() + leavingMs;
        this.#leaveWhenIdle();
        return;
      case "beat":
        if (this.#beat?.call !== call) return;
        this.#heard(this.#beat.askedMs, kind.value.ageMs);
        this.#beat = undefined;
        return;
      default:
    }
  }

  /** Copies are forgotten only while the relay can ask for others: before, old ones are better. */
  #heard(askedMs: number, ageMs: number | undefined): void {
    this.#isNew = ageMs === undefined;
    if (ageMs === undefined || !(ageMs >= 0)) return;
    const nowMs = this.#components.clock.nowMs();
    this.#following.heard(this.#relay, askedMs - ageMs);
    if (ageMs < silenceMs && this.#following.review(nowMs)) this.#events.restarted();
    this.#events.known(nowMs - this.#following.knownMs);
  }

  #askForLife(): void {
    if (this.#beat !== undefined) return;
    this.#lastNumber += 1;
    const beat = { call: this.#lastNumber, askedMs: this.#components.clock.nowMs() };
    if (this.#tell(beat.call, { case: "beat", value: {} })) this.#beat = beat;
  }

  #beatLater(): void {
    const { timers, clock } = this.#components;
    this.#cancelBeat = timers.after(beatPeriodMs, () => {
      const nowMs = clock.nowMs();
      for (const [number, { endsAtMs }] of this.#calls) {
        if (endsAtMs <= nowMs) this.#end(number, { case: "away" });
      }
      const lastMs = Math.max(this.#following.knownMs, this.#chosenMs);
      const patienceMs = this.#isNew ? firstSilenceMs : silenceMs;
      if (nowMs - lastMs > patienceMs && this.#relays.length > 1) this.#connect();
      this.#leaveWhenIdle();
      this.#askForLife();
      this.#beatLater();
    });
  }
}

/** Changes nothing, so that another relay may be asked the same. */
function isReading({ kind }: Call): boolean {
  return kind.case === "read" || kind.case === "list";
}
