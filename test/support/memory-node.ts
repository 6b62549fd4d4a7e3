/**
 * An in-memory NodeService with one demand and one capability that share a queue. It has no lease
 * expiry, peers or retries. Tests of the APIs in front of a node use it.
 */
import { create } from "@bufbuild/protobuf";
import { type Batch, BatchSchema } from "../../proto/gen/spillway/app/v1/work_pb.ts";
import { noItems, totalOf } from "../../sidecar/work/items/kinds.ts";
import type { NodeService } from "../../sidecar/node/ports.ts";
import type { Result, ProblemCode, Refusal } from "../../sidecar/refusals/refusal.ts";
import type { PeerView } from "../../sidecar/peers/peer-view.ts";
import type {
  AddOptions,
  LocalCaller,
  NotReadyReason,
  CapabilityView,
  Bulk,
  BulkResult,
  ItemFilter,
  ExplanationView,
  ItemsPage,
  ItemsQuery,
  ItemState,
  ItemInfo,
  Settlement,
  OutcomeEvent,
  Outcome,
  LeaseListener,
  PulledItem,
  Unsubscribe,
  SettlementResult,
  WorkService,
} from "../../sidecar/work/service/work-service.ts";
import { type ResolvedContract, resolveContract } from "../../sidecar/contract/contract.ts";
import type { DemandReport } from "../../sidecar/reports/demand-report.ts";
import { MemorySessions } from "./memory-sessions.ts";
import type { Call, CallResult } from "../../sidecar/work/service/calls.ts";
import { readQuery, sliceMessage } from "../../sidecar/work/wire/call-messages.ts";

/** Mutable half of an item. */
interface Item {
  readonly ticket: string;
  readonly sequence: number;
  readonly request: Uint8Array;
  readonly options: AddOptions & LocalCaller;
  state: ItemState;
  acquired: number;
  failed: number;
  lease: string | undefined;
  progress: string | undefined;
  outcome: Outcome | undefined;
  /** A release with a delay sets it until the delay has passed. */
  isDelayed: boolean;
  checkpoint?: Uint8Array | undefined;
  generation?: number;
}

/** Names of the one demand, the one capability and their contract. */
export interface MemoryNodeOptions {
  readonly demand: string;
  readonly capability: string;
  readonly request: string;
  readonly response: string;
  readonly descriptorSet: Uint8Array;
}

/** Tests set the public fields to control this fake, and read them to check its calls. */
export class MemoryNode implements NodeService, WorkService {
  configured = true;
  readonly work: WorkService = this;
  readonly sessions = new MemorySessions();
  ready = true;
  maxItems = 10_000;
  /** The concurrency limit. A lease that has ended holds its slot until it is settled. */
  slots = Infinity;
  /** Overflow `wait` instead of `refuse`. */
  waitsWhenFull = false;
  peerViews: PeerView[] = [];
  drains = 0;
  /** Every call of `settle`, in order. */
  readonly settled: { readonly lease: string; readonly verb: Settlement }[] = [];
  /** Every call of `bulk`, in order. */
  readonly bulks: Bulk[] = [];
  /** The most items that one call of `bulk` looks at. */
  sliceItems = 1_000;
  isPaused = false;
  readonly batches = new Map<string, Batch>();
  /** Presences that are open. */
  readonly presences = new Set<string>();
  /** Every reason passed to `reportNotReady`, in order. */
  readonly notReadyReasons: (NotReadyReason | undefined)[] = [];
  readonly refusedResults: string[] = [];
  /** Pulls that wait now. */
  waitingPulls = 0;
  readonly #options: MemoryNodeOptions;
  readonly #items = new Map<string, Item>();
  readonly #byKey = new Map<string, Item>();
  readonly #listeners = new Set<(event: OutcomeEvent) => void>();
  readonly #leaseListeners = new Map<string, Set<LeaseListener>>();
  readonly #occupied = new Set<string>();
  #descriptorSet: Uint8Array;
  #contract: ResolvedContract | undefined;
  #changed = Promise.withResolvers<void>();
  #sequence = 0;
  #presenceCount = 0;

  constructor(options: MemoryNodeOptions) {
    this.#options = options;
    this.#descriptorSet = options.descriptorSet;
  }

  /** Describes the messages of the contract in another way. */
  changeContract(descriptorSet: Uint8Array): void {
    this.#descriptorSet = descriptorSet;
    this.#contract = undefined;
  }

  clocks: WorkService["clocks"] = () => ({ nowMs: 0, nowEpochMs: Date.UTC(2026, 10, 21) });

  demands(): readonly DemandReport[] {
    const { demand, request, response } = this.#options;
    const counts = noItems();
    for (const item of this.#items.values()) counts[item.state] += 1;
    return [
      {
        name: demand,
        request,
        response,
        counts,
        oldestReadySeconds: 0,
        desiredProviders: 1,
        maxProviders: 10,
        deficit: 1,
        providers: [],
        paused: this.isPaused,
      },
    ];
  }

  describe(own: DemandReport): Promise<DemandReport> {
    return Promise.resolve(own);
  }

  demand(name: string): Result<DemandReport> {
    const [view] = this.demands();
    return name === this.#options.demand && view !== undefined
      ? { ok: true, value: view }
      : refuse("UNKNOWN_DEMAND");
  }

  async add(
    demand: string,
    request: Uint8Array,
    options: AddOptions,
    { signal, ...caller }: LocalCaller = {},
  ): Promise<Result<{ readonly ticket: string; readonly state: ItemState }>> {
    if (demand !== this.#options.demand) return refuse("UNKNOWN_DEMAND");
    const origin = caller.origin && `${caller.origin.producerId}/${caller.origin.number}`;
    const known = this.#byKey.get(options.idempotencyKey ?? origin ?? "");
    if (known !== undefined) {
      return Buffer.compare(known.request, request) === 0
        ? { ok: true, value: { ticket: known.ticket, state: known.state } }
        : refuse("IDEMPOTENCY_CONFLICT");
    }
    while (this.#pending() >= this.maxItems) {
      if (!this.waitsWhenFull || signal?.aborted === true) {
        return refuse("QUEUE_FULL", { retryAfterMs: 2_500, bound: this.maxItems });
      }
      await this.#waitForChange(signal);
    }
    this.#sequence += 1;
    const ticket = `t${String(this.#sequence)}`;
    const item: Item = {
      ticket,
      sequence: this.#sequence,
      request: new Uint8Array(request),
      options: { ...options, $typeName: undefined, ...caller },
      state: "ready",
      acquired: 0,
      failed: 0,
      lease: undefined,
      progress: undefined,
      outcome: undefined,
      isDelayed: false,
    };
    this.#items.set(ticket, item);
    const key = options.idempotencyKey ?? origin;
    if (key !== undefined) this.#byKey.set(key, item);
    this.#notifyChange();
    return { ok: true, value: { ticket, state: item.state } };
  }

  async item(ticket: string): Promise<Result<ItemInfo>> {
    const gone: ProblemCode | undefined =
      ticket === "lost" ? "QUEUE_LOST" : ticket === "far" ? "QUEUE_AWAY" : undefined;
    const item = this.#items.get(ticket);
    return item === undefined
      ? refuse(gone ?? "UNKNOWN_TICKET")
      : { ok: true, value: this.#view(item) };
  }

  unwatch(): void {}

  watch(ticket: string): boolean {
    return this.#items.has(ticket);
  }

  addsMayWait(): boolean {
    return this.waitsWhenFull;
  }

  async items(demand: string, query: ItemsQuery): Promise<Result<ItemsPage>> {
    const { limit, filter, cursor = "0" } = query;
    if (demand !== this.#options.demand) return refuse("UNKNOWN_DEMAND");
    if (!/^\d+$/.test(cursor)) return refuse("INVALID_ARGUMENT");
    const found = this.#matching(filter, Number(cursor));
    const items = found.slice(0, limit).map((item) => this.#view(item));
    return { ok: true, value: { items, more: found.length > limit } };
  }

  async explain(ticket: string): Promise<Result<ExplanationView>> {
    const found = await this.item(ticket);
    if (!found.ok) return found;
    const reasons = [{ code: "NO_PROVIDER", message: "no provider", facts: {} }] as const;
    return { ok: true, value: { state: found.value.state, nodeId: "web-0", reasons } };
  }

  async waitForItem(
    ticket: string,
    waitMs: number,
    signal?: AbortSignal,
  ): Promise<Result<ItemInfo>> {
    const limit = AbortSignal.any([AbortSignal.timeout(waitMs), ...(signal ? [signal] : [])]);
    while (this.#items.has(ticket) && !limit.aborted) {
      if (this.#items.get(ticket)?.outcome !== undefined) break;
      await this.#waitForChange(limit);
    }
    return this.item(ticket);
  }

  async cancel(ticket: string): Promise<Result<ItemInfo>> {
    const item = this.#items.get(ticket);
    if (item === undefined) return this.item(ticket);
    if (item.state === "done" || item.state === "dead") return refuse("ALREADY_ENDED");
    if (item.state !== "cancelled") {
      this.endLease(item.lease ?? "", "cancelled by the producer");
      const system = { code: "CANCELLED", message: "cancelled" };
      this.#end(item, "cancelled", { run: 1, kind: "system", system });
    }
    return { ok: true, value: this.#view(item) };
  }

  async redrive(ticket: string, restart = false): Promise<Result<ItemInfo>> {
    const item = this.#items.get(ticket);
    if (item === undefined) return this.item(ticket);
    if (item.state !== "dead") return refuse("INVALID_ARGUMENT");
    if (restart) [item.checkpoint, item.generation] = [undefined, (item.generation ?? 0) + 1];
    item.outcome = undefined;
    item.failed = 0;
    this.#requeue(item);
    return this.item(ticket);
  }

  async bulk(demand: string, bulk: Bulk): Promise<Result<BulkResult>> {
    const { action, filter, limit = Infinity, cursor = "0" } = bulk;
    this.bulks.push(bulk);
    if (demand !== this.#options.demand) return refuse("UNKNOWN_DEMAND");
    const found = this.#matching(filter, Number(cursor));
    const counts = noItems();
    let last = cursor;
    for (const [index, { ticket, sequence, state, outcome }] of found.entries()) {
      if (index === this.sliceItems || totalOf(counts) === limit) {
        return { ok: true, value: { counts, skipped: 0, isFull: false, next: last } };
      }
      last = String(sequence);
      if (action === "cancel" ? outcome : action !== "count" && state !== "dead") continue;
      counts[state] += 1;
      if (action === "cancel") await this.cancel(ticket);
      if (action === "redrive") await this.redrive(ticket, bulk.restart);
      if (action === "discard") this.#items.delete(ticket);
    }
    return { ok: true, value: { counts, skipped: 0, isFull: false } };
  }

  call: WorkService["call"] = (call) => this.#respond(call) as never;

  /** It uses the methods above, which tests replace. */
  async #respond(call: Call): Promise<CallResult> {
    const { demand = "", waitMs = 0, signal } = call;
    const named = <const Case, T>(name: Case, result: Result<T>) =>
      result.ok ? { ...result, case: name } : result;
    switch (call.case) {
      case "lookup":
        if (waitMs === 0) return named("item", await this.item(call.value));
        return named("item", await this.waitForItem(call.value, waitMs, signal));
      case "explain":
        return named("explained", await this.explain(call.value));
      case "cancel":
        return named("item", await this.cancel(call.value));
      case "redrive":
      case "restart":
        return named("item", await this.redrive(call.value, call.case === "restart"));
      case "list": {
        const query = readQuery(call.value);
        return query.ok ? named("page", await this.items(demand, query.value)) : query;
      }
      case "bulk": {
        // The tickets of this fake would not pass `readBulk`.
        const { tickets = [], ...fields } = call.value.filter ?? {};
        const filter = { ...fields, ...(tickets.length > 0 && { tickets }) };
        const slice = await this.bulk(demand, { ...call.value, filter } as Bulk);
        return slice.ok ? { ok: true, case: "slice", value: sliceMessage(slice.value) } : slice;
      }
      case "setPaused": {
        const value = this.isPaused !== call.value;
        this.isPaused = call.value;
        return { ok: true, case: "hasChanged", value };
      }
      case "batch": {
        const value = this.batches.get(call.value.id) ?? create(BatchSchema);
        return { ok: true, case: "batch", value };
      }
      case "liftHolds":
        return { ok: true, case: "holdsLifted", value: 0 };
      default:
        throw new Error(`this fake has no call ${call.case}`);
    }
  }

  countReader: WorkService["countReader"] = () => undefined;

  subscribeOutcomes(
    demand: string,
    _options: unknown,
    listener: (event: OutcomeEvent) => void,
  ): Result<Unsubscribe> {
    if (demand !== this.#options.demand) return refuse("UNKNOWN_DEMAND");
    this.#listeners.add(listener);
    return { ok: true, value: () => void this.#listeners.delete(listener) };
  }

  capabilities(): readonly CapabilityView[] {
    const { capability, request, response } = this.#options;
    return [{ name: capability, request, response, running: 0, slots: 1, demands: [] }];
  }

  capability(name: string): Result<CapabilityView> {
    const [view] = this.capabilities();
    return name === this.#options.capability && view !== undefined
      ? { ok: true, value: view }
      : refuse("UNKNOWN_CAPABILITY");
  }

  async pull(
    capability: string,
    options: { readonly max: number; readonly waitMs: number; readonly presence?: string },
    signal?: AbortSignal,
  ): Promise<Result<readonly PulledItem[]>> {
    if (capability !== this.#options.capability) return refuse("UNKNOWN_CAPABILITY");
    if (options.presence !== undefined && !this.presences.has(options.presence)) {
      return refuse("UNKNOWN_PRESENCE");
    }
    const timeout = AbortSignal.timeout(options.waitMs);
    const limit = AbortSignal.any([timeout, ...(signal ? [signal] : [])]);
    this.waitingPulls += 1;
    while (this.#grantable().length === 0 && !limit.aborted) await this.#waitForChange(limit);
    this.waitingPulls -= 1;
    if (signal?.aborted === true) return { ok: true, value: [] };
    return {
      ok: true,
      value: this.#grantable()
        .slice(0, options.max)
        .map((item) => this.#grant(item)),
    };
  }

  capabilityOfLease(lease: string): string | undefined {
    return this.#ofLease(lease) === undefined ? undefined : this.#options.capability;
  }

  checkpointOf(lease: string): Result<Uint8Array | undefined> {
    const item = this.#ofLease(lease);
    if (item === undefined) return refuse("UNKNOWN_LEASE");
    return item.lease === lease ? { ok: true, value: item.checkpoint } : refuse("STALE_LEASE");
  }

  async settle(lease: string, settlement: Settlement): Promise<Result<SettlementResult>> {
    this.settled.push({ lease, verb: settlement });
    const item = this.#ofLease(lease);
    if (item === undefined) return refuse("UNKNOWN_LEASE");
    if (settlement.kind === "heartbeat" && item.lease === lease && item.state === "cancelled") {
      return { ok: true, value: { state: "cancelled", cancelled: true } };
    }
    const goesOn = settlement.kind === "heartbeat" || settlement.kind === "save";
    if (!goesOn && this.#occupied.delete(lease)) this.#notifyChange();
    if (item.lease !== lease || item.state !== "leased") return refuse("STALE_LEASE");
    switch (settlement.kind) {
      case "complete":
        this.#end(item, "done", { run: 1, kind: "result", result: settlement.result });
        break;
      case "fail":
        item.failed += 1;
        if (settlement.error.retryable) this.#requeue(item);
        else this.#end(item, "dead", { run: 1, kind: "error", error: settlement.error });
        break;
      case "reject":
        item.failed += 1;
        this.#end(item, "dead", { run: 1, kind: "error", error: settlement.error });
        break;
      case "release":
        item.isDelayed = (settlement.delayMs ?? 0) > 0;
        setTimeout(() => {
          item.isDelayed = false;
          this.#notifyChange();
        }, settlement.delayMs).unref();
        this.#requeue(item);
        break;
      case "save":
        item.checkpoint = settlement.checkpoint;
        break;
      case "heartbeat":
        item.progress = settlement.progress ?? item.progress;
        break;
    }
    return { ok: true, value: { state: item.state, cancelled: false } };
  }

  openPresence(capability: string): Result<{ readonly id: string; readonly close: () => void }> {
    if (capability !== this.#options.capability) return refuse("UNKNOWN_CAPABILITY");
    this.#presenceCount += 1;
    const id = `p${String(this.#presenceCount)}`;
    this.presences.add(id);
    return { ok: true, value: { id, close: () => void this.presences.delete(id) } };
  }

  reportNotReady(_capability: string, reason: NotReadyReason | undefined): void {
    this.notReadyReasons.push(reason);
  }

  reportRefusedResult(_lease: string, reason: string): void {
    this.refusedResults.push(reason);
  }

  setRestarting(): void {}

  onLeaseEnded(lease: string, listener: LeaseListener): Unsubscribe {
    const listeners = this.#leaseListeners.get(lease) ?? new Set();
    this.#leaseListeners.set(lease, listeners.add(listener));
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0) this.#leaseListeners.delete(lease);
    };
  }

  /** The number of leases that have a listener. */
  get listenedLeases(): number {
    return this.#leaseListeners.size;
  }

  /** Ends a lease as a cancel or a lost demand does. */
  endLease(lease: string, reason: string): void {
    for (const listener of [...(this.#leaseListeners.get(lease) ?? [])]) listener(reason, true);
  }

  peers(): readonly PeerView[] {
    return this.peerViews;
  }

  readiness(): { readonly ready: boolean; readonly reasons: readonly string[] } {
    return { ready: this.ready, reasons: this.ready ? [] : ["not configured yet"] };
  }

  async drain(): Promise<void> {
    this.drains += 1;
  }

  contractOf(kind: "demand" | "capability", name: string): ReturnType<WorkService["contractOf"]> {
    const { demand, capability } = this.#options;
    if (name !== (kind === "demand" ? demand : capability)) return undefined;
    if (this.#contract === undefined) {
      const resolved = resolveContract(this.#options, this.#descriptorSet);
      if (!resolved.ok) throw new Error(resolved.failure.message);
      this.#contract = resolved.contract;
    }
    return this.#contract;
  }

  /** Options of the item, as `add` got them. */
  optionsOf(ticket: string): Item["options"] | undefined {
    return this.#items.get(ticket)?.options;
  }

  /** It knows only the state, the kind and the tickets of a filter. */
  #matching({ state, kind, tickets }: ItemFilter, after: number): Item[] {
    return [...this.#items.values()].filter(
      (item) =>
        item.sequence > after &&
        item.state === (state ?? item.state) &&
        item.options.kind === (kind ?? item.options.kind) &&
        tickets?.includes(item.ticket) !== false,
    );
  }

  #pending(): number {
    return [...this.#items.values()].filter((item) => item.outcome === undefined).length;
  }

  #grantable(): Item[] {
    const free = Math.max(0, this.slots - this.#occupied.size);
    return [...this.#items.values()]
      .filter(({ state, isDelayed }) => state === "ready" && !isDelayed)
      .slice(0, free);
  }

  #ofLease(lease: string): Item | undefined {
    return this.#items.get(lease.split("-")[0] ?? "");
  }

  #grant(item: Item): PulledItem {
    item.state = "leased";
    item.acquired += 1;
    item.lease = `${item.ticket}-${String(item.acquired)}`;
    this.#occupied.add(item.lease);
    const { deadlineMs, traceparent, kind } = item.options;
    return {
      ticket: item.ticket,
      lease: item.lease,
      attempt: item.failed + 1,
      request: item.request,
      kind,
      checkpoint: item.checkpoint,
      generation: item.generation,
      ...(deadlineMs === undefined ? {} : { deadlineMs }),
      ...(traceparent === undefined ? {} : { traceparent }),
    };
  }

  #requeue(item: Item): void {
    item.state = "ready";
    item.lease = undefined;
    this.#notifyChange();
  }

  #end(item: Item, state: ItemState, outcome: Outcome): void {
    item.state = state;
    item.outcome = outcome;
    for (const listener of this.#listeners) listener({ item: this.#view(item) });
    this.#notifyChange();
  }

  #view(item: Item): ItemInfo {
    return {
      ticket: item.ticket,
      demand: this.#options.demand,
      state: item.state,
      sequence: item.sequence,
      kind: item.options.kind,
      acquired: item.acquired,
      failed: item.failed,
      priority: item.options.priority ?? 4,
      createdAtMs: 0,
      ...(item.acquired === 0 ? {} : { provider: "worker-0" }),
      ...(item.state === "leased" &&
        item.progress !== undefined && { progress: { text: item.progress, reportedAtMs: 0 } }),
      ...(item.outcome === undefined ? {} : { outcome: item.outcome }),
      ...(item.state === "dead" && { request: item.request, lastAttempts: [] }),
    };
  }

  async #waitForChange(signal?: AbortSignal): Promise<void> {
    const aborted = Promise.withResolvers<void>();
    const abort = (): void => aborted.resolve();
    if (signal?.aborted === true) return;
    signal?.addEventListener("abort", abort, { once: true });
    await Promise.race([this.#changed.promise, aborted.promise]);
    signal?.removeEventListener("abort", abort);
  }

  #notifyChange(): void {
    const before = this.#changed;
    this.#changed = Promise.withResolvers();
    before.resolve();
  }
}

function refuse(
  code: ProblemCode,
  facts: Partial<Refusal> = {},
): { readonly ok: false; readonly refusal: Refusal } {
  return { ok: false, refusal: { code, detail: `refused with ${code}`, ...facts } };
}
