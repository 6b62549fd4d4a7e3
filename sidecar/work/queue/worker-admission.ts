/**
 * The demand's side of admission: Hello and its four responses, and what happens to leases when a
 * worker reconnects or restarts. placement.ts explains the protocol.
 */
import type { Hello, Lease } from "../../../proto/gen/spillway/work/v1/work_pb.ts";
import type { WorkPeer } from "./demand-events.ts";
import { type DemandChannel, maxChannels } from "./demand-channels.ts";
import type { DemandOptions } from "../jobs/demand-options.ts";
import type { DemandState } from "./demand-state.ts";
import type { DemandWorker, Job } from "../core/job.ts";
import { contractTagOf } from "../core/contract-cache.ts";
import { workersOf, toWorker } from "../core/messages.ts";
import { maxHeldLeases } from "../core/credit-limits.ts";

/** Full asks the worker to retry after a random delay of one to two times this. */
const retryAfterMs = 1_000;

/** Registers a channel, and closes it at once if the queue has too many. */
export function openChannel(
  state: DemandState,
  { channelId, peer }: { readonly channelId: number; readonly peer: WorkPeer },
  nowMs: number,
): void {
  const opened = state.channels.open(channelId, peer);
  if (state.channels.size <= maxChannels) return;
  state.closeChannel(channelId, `LIMIT_EXCEEDED: the demand has ${String(maxChannels)} channels`);
  removeChannel(state, opened, false, nowMs);
}

/** Handles the first message of a channel. */
export function handleHello(
  state: DemandState,
  channel: DemandChannel,
  hello: Hello,
  nowMs: number,
): void {
  if (
    channel.phase !== "opened" ||
    hello.demand !== state.name ||
    hello.held.length > maxHeldLeases
  ) {
    closeMalformed(state, channel, "a Hello that does not fit the channel", nowMs);
    return;
  }
  if (!endOlderIncarnations(state, channel, nowMs)) return;
  const worker = state.channels.worker(channel.peer, hello.capability);
  const renewed = renewHeld(state, worker, hello, nowMs);
  if (closePreviousChannel(state, worker, channel)) state.workersChanged = true;
  state.channels.attach(channel, worker);
  channel.contractTag = contractTagOf(hello);
  worker.slots = hello.capacity;
  worker.notReady = undefined;
  const compared = state.contractCache.compare(state.contract, hello);
  if (compared.kind === "compatible") state.mismatches.forget(worker);
  if (compared.kind !== "compatible") {
    const { nodeId, capability } = worker;
    const { reason } = compared;
    const isNew = state.mismatches.record({ nodeId, capability, reason }, nowMs);
    if (isNew && compared.kind === "incompatible") {
      state.emit({ type: "incompatible", nodeId, capability, reason });
    }
    sendIncompatible(state, channel, { reason, describe: compared.kind === "unknown" });
  } else if (state.closed) {
    sendDraining(state, channel);
  } else if (state.channels.admittedCount >= state.options.maxProviders) {
    sendFull(state, channel);
  } else {
    admit(state, channel, renewed);
    state.workersChanged = true;
  }
}

/**
 * Removes a closed channel. If `clean`, its worker's leases end at once. Otherwise they stay
 * valid until they expire.
 */
export function removeChannel(
  state: DemandState,
  channel: DemandChannel,
  clean: boolean,
  nowMs: number,
): void {
  if (channel.phase === "admitted") state.workersChanged = true;
  const worker = state.channels.detach(channel);
  if (worker === undefined) return;
  if (clean) endLeases(state, worker, "the worker left", nowMs);
  state.channels.release(worker);
}

/** Closes a channel whose peer violated the protocol. Its leases stay valid until they expire. */
export function closeMalformed(
  state: DemandState,
  channel: DemandChannel,
  reason: string,
  nowMs: number,
): void {
  state.counters.malformed += 1;
  state.closeChannel(channel.id, `MALFORMED: ${reason}`);
  removeChannel(state, channel, false, nowMs);
}

/**
 * Revokes admissions after a change: all if the demand is closed, and otherwise those beyond
 * maxProviders. A removed demand also dismisses workers without leases, because other demands may
 * need them.
 */
export function reviewAdmissions(state: DemandState): void {
  for (const channel of state.channels.all()) {
    if (channel.phase !== "admitted") continue;
    if (state.closed || (state.removed && channel.worker?.leased.size === 0)) {
      state.channels.demote(channel);
      sendDraining(state, channel);
    } else if (state.channels.admittedCount > state.options.maxProviders) {
      state.channels.demote(channel);
      sendFull(state, channel);
    }
  }
}

/** Revokes all admissions after a change of contract. The workers send a new Hello at once. */
export function revokeForContract(state: DemandState, reason: string): void {
  for (const channel of state.channels.all()) {
    if (channel.phase !== "admitted") continue;
    state.channels.demote(channel);
    sendIncompatible(state, channel, { reason, describe: true });
    state.workersChanged = true;
  }
}

/**
 * Ends the channels and leases of the node's older incarnations.
 * @returns false if this channel itself is from an older incarnation, and was closed.
 */
function endOlderIncarnations(state: DemandState, channel: DemandChannel, nowMs: number): boolean {
  for (const worker of state.channels.workersOfNode(channel.peer.nodeId)) {
    if (worker.incarnation === channel.peer.incarnation) continue;
    if (worker.incarnation > channel.peer.incarnation) {
      state.closeChannel(channel.id, "SUPERSEDED: the node has started again since");
      state.channels.detach(channel);
      return false;
    }
    if (closePreviousChannel(state, worker, channel)) state.workersChanged = true;
    endLeases(state, worker, "the worker's node started again", nowMs);
    state.channels.release(worker);
  }
  return true;
}

/**
 * Closes the worker's previous channel.
 * @returns whether that channel was admitted.
 */
function closePreviousChannel(
  state: DemandState,
  worker: DemandWorker,
  channel: DemandChannel,
): boolean {
  if (worker.channelId === undefined || worker.channelId === channel.id) return false;
  const earlier = state.channels.get(worker.channelId);
  if (earlier === undefined) return false;
  const admitted = earlier.phase === "admitted";
  state.channels.detach(earlier);
  state.closeChannel(earlier.id, "SUPERSEDED: the same worker opened another channel");
  return admitted;
}

function endLeases(state: DemandState, worker: DemandWorker, reason: string, nowMs: number): void {
  for (const job of [...worker.leased.values()]) {
    state.settler.lapse(job, reason, { options: state.options, nowMs });
  }
}

/**
 * Renews the leases that Hello lists. The worker's other leases lapse now, because it never
 * received them or has given them up.
 * @returns the renewed leases.
 */
function renewHeld(state: DemandState, worker: DemandWorker, hello: Hello, nowMs: number): Lease[] {
  const held = new Set<Job>();
  const renewed: Lease[] = [];
  if (Number(hello.heldOfIncarnation) === state.incarnation) {
    for (const lease of hello.held) {
      const job = state.store.get(Number(lease.sequence));
      if (job?.state !== "running" || job.lease?.worker !== worker) continue;
      if (job.lease.wire.delivery !== lease.delivery) continue;
      job.lease.untilMs = nowMs + state.options.lease.durationMs;
      held.add(job);
      renewed.push(job.lease.wire);
    }
  }
  for (const job of [...worker.leased.values()]) {
    if (held.has(job)) continue;
    const reason = "the worker came back without it";
    state.settler.lapse(job, reason, { options: state.options, nowMs });
  }
  return renewed;
}

/** Sends Admit again to the admitted workers if one of its settings has changed. */
export function sendChangedSettings(state: DemandState, before: DemandOptions): void {
  const { options } = state;
  const hasSameLeases = before.lease.durationMs === options.lease.durationMs;
  if (hasSameLeases && mayLeaseAhead(before) === mayLeaseAhead(options)) return;
  for (const channel of state.channels.all())
    if (channel.phase === "admitted") sendAdmit(state, channel, []);
}

/** A job that is leased ahead would use up a limit before it has started. */
function mayLeaseAhead({ maxRunning, rateLimit }: DemandOptions): boolean {
  return [maxRunning, rateLimit].every((it) => (it?.demand ?? it?.perTenant) === undefined);
}

function admit(state: DemandState, channel: DemandChannel, renewed: Lease[]): void {
  state.channels.admit(channel);
  sendAdmit(state, channel, renewed);
}

function sendAdmit(state: DemandState, channel: DemandChannel, renewed: Lease[]): void {
  const { lease } = state.options;
  state.send(
    channel.id,
    toWorker({
      case: "admit",
      value: {
        $typeName: "spillway.work.v1.Admit",
        incarnation: BigInt(state.incarnation),
        leaseDurationMs: lease.durationMs,
        maxRuntimeMs: lease.maxRuntimeMs,
        mayLeaseAhead: mayLeaseAhead(state.options),
        renewed,
        workers: workersOf(state.workers()),
      },
    }),
  );
}

function sendFull(state: DemandState, channel: DemandChannel): void {
  state.send(
    channel.id,
    toWorker({
      case: "full",
      value: {
        $typeName: "spillway.work.v1.Full",
        retryAfterMs: Math.round(retryAfterMs * (1 + state.components.random.next())),
        workers: workersOf(state.workers()),
      },
    }),
  );
}

function sendDraining(state: DemandState, channel: DemandChannel): void {
  const reason = `the demand ${state.name} is ending`;
  state.send(
    channel.id,
    toWorker({
      case: "draining",
      value: { $typeName: "spillway.work.v1.Draining", reason },
    }),
  );
}

function sendIncompatible(
  state: DemandState,
  channel: DemandChannel,
  response: { readonly reason: string; readonly describe: boolean },
): void {
  state.send(
    channel.id,
    toWorker({
      case: "incompatible",
      value: { $typeName: "spillway.work.v1.Incompatible", ...response },
    }),
  );
}
