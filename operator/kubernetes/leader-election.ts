/**
 * Leader election with a Lease of `coordination.k8s.io/v1`. `core/lease-elector.ts` explains the
 * protocol and makes the decisions. This file adds the requests and the clocks.
 */
import type { ApiClient } from "./api-client.ts";
import { ApiError } from "./api-error.ts";
import {
  LeaseElector,
  type ElectionEffect,
  type ElectionInput,
  type ElectionOptions,
  type LeaseRecord,
} from "./core/lease-elector.ts";
import type { RuntimeMetrics } from "./metrics.ts";
import type { RuntimeDependencies } from "./dependencies.ts";
import { Scheduler } from "../../runtime/engine/scheduler.ts";
import { resourceType, type ApiObject } from "./resource-type.ts";
import { SleepDetector } from "./sleep-detector.ts";

/** A Lease. Source: Kubernetes API, `coordination.k8s.io/v1`. */
export interface Lease extends ApiObject {
  readonly spec?: {
    readonly holderIdentity?: string;
    readonly leaseDurationSeconds?: number;
    readonly acquireTime?: string;
    readonly renewTime?: string;
    readonly leaseTransitions?: number;
  };
}

export const leases = resourceType<Lease>({
  group: "coordination.k8s.io",
  version: "v1",
  plural: "leases",
  kind: "Lease",
  namespaced: true,
});

/** Why the leadership was lost. */
export type LossReason = Extract<ElectionEffect, { type: "lost" }>["why"];

export interface LeaderElectionOptions extends ElectionOptions {
  /** Namespace of the Lease. */
  readonly namespace: string;
  /** Name of the Lease. */
  readonly name: string;
  /** This candidate's unique identity, for example `10.0.0.7:8443`. */
  readonly identity: string;
  /**
   * The ServiceAccount of this process, which is recorded on the Lease. A Lease that an account
   * with another uid holds is acquired at once: that account was deleted, so its tokens are
   * rejected.
   * @default every holder is waited for
   */
  readonly account?: {
    /** Its `metadata.uid`. */
    readonly uid: string;
    /** The annotation that stores the uid. */
    readonly annotation: string;
  };
  /** Called once, when this process becomes the leader. */
  readonly onElected: () => void;
  /** Called once after that, when it stops leading. Only `released` is voluntary. */
  readonly onLost: (why: LossReason) => void;
  /** Called with the identity of the new leader, or "" if there is none. */
  readonly onLeaderChanged?: (holder: string) => void;
}

export interface LeaderElectionComponents {
  /** A client that is not guarded by this election. */
  readonly client: ApiClient;
  readonly dependencies: RuntimeDependencies;
  readonly metrics: RuntimeMetrics;
}

/** One candidate of an election. */
export class LeaderElection {
  readonly #options: LeaderElectionOptions;
  readonly #components: LeaderElectionComponents;
  readonly #elector: LeaseElector;
  readonly #sleep: SleepDetector;
  readonly #scheduler: Scheduler;
  readonly #ended = Promise.withResolvers<undefined>();
  /** The Lease as it was last read or written. */
  #lease: Lease | undefined;

  /**
   * @throws {RangeError} if the times are inconsistent, or if the lease duration is not a whole
   *   number of seconds, which the API requires.
   */
  constructor(options: LeaderElectionOptions, components: LeaderElectionComponents) {
    this.#options = options;
    this.#components = components;
    const { clock, wallClock, timers, random } = components.dependencies;
    this.#sleep = new SleepDetector(clock, wallClock);
    this.#elector = new LeaseElector(options.identity, options, random);
    const { leaseDurationMs } = this.#elector.times;
    if (leaseDurationMs % 1_000 !== 0) {
      throw new RangeError(`leaseDurationMs is ${leaseDurationMs}; give whole seconds in ms`);
    }
    this.#scheduler = new Scheduler({
      clock,
      timers,
      nextDeadlineMs: () => this.#elector.nextDeadlineMs(),
      onDeadline: (nowMs) => {
        this.#checkSleep();
        this.#applyEffects(this.#elector.advance(nowMs));
      },
    });
    components.metrics.leader.set({ name: options.name }, 0);
  }

  /** The last observed leader, or "" if there is none. */
  get holder(): string {
    return this.#elector.holder;
  }

  /** Whether this process may write now. Pass it to `ApiClient.guardedBy`. */
  readonly isLeader = (): boolean => {
    this.#checkSleep();
    return this.#elector.isLeader(this.#components.dependencies.clock.nowMs());
  };

  /** Joins the election. Idempotent. */
  start(): void {
    this.#dispatch({ type: "start" });
  }

  /**
   * Leaves the election for good, and releases the Lease if we hold it, so that another candidate
   * leads within seconds. Stop the controllers first, because guarded writes fail from this call
   * on.
   */
  async release(): Promise<void> {
    this.#dispatch({ type: "release" });
    await this.#ended.promise;
  }

  #dispatch(input: ElectionInput): void {
    this.#checkSleep();
    this.#applyEffects(this.#elector.handle(input, this.#components.dependencies.clock.nowMs()));
  }

  #checkSleep(): void {
    const sleptMs = this.#sleep.sleptMs();
    if (sleptMs === 0) return;
    const { clock, log } = this.#components.dependencies;
    log.warn({ lease: this.#options.name, sleptMs }, "the machine slept, or its clock was set");
    this.#applyEffects(this.#elector.handle({ type: "slept", sleptMs }, clock.nowMs()));
  }

  #applyEffects(effects: readonly ElectionEffect[]): void {
    for (const effect of effects) this.#applyEffect(effect);
    this.#scheduler.arm();
  }

  #applyEffect(effect: ElectionEffect): void {
    const { log } = this.#components.dependencies;
    const { name, identity, onElected, onLost, onLeaderChanged } = this.#options;
    const { leader } = this.#components.metrics;
    switch (effect.type) {
      case "read":
        void this.#send(async () => ({ type: "seen", record: await this.#read() }));
        break;
      case "write":
        void this.#send(async () => ({ type: "written", record: await this.#write(effect) }));
        break;
      case "elected":
        leader.set({ name }, 1);
        log.info({ lease: name, identity }, "this process is the leader now");
        onElected();
        break;
      case "lost":
        leader.set({ name }, 0);
        log.info(
          { lease: name, identity, why: effect.why },
          "this process is no longer the leader",
        );
        onLost(effect.why);
        break;
      case "leaderChanged":
        log.info({ lease: name, holder: effect.holder }, "another leader");
        onLeaderChanged?.(effect.holder);
        break;
      case "ended":
        this.#scheduler.close();
        this.#ended.resolve(undefined);
        break;
      default: {
        const unknown: never = effect;
        throw new Error(`unreachable: ${JSON.stringify(unknown)}`);
      }
    }
  }

  async #send(request: () => Promise<ElectionInput>): Promise<void> {
    let input: ElectionInput;
    try {
      input = await request();
    } catch (error) {
      const code = error instanceof ApiError ? error.code : undefined;
      const conflict = code === "CONFLICT" || code === "ALREADY_EXISTS";
      if (!conflict) {
        const fields = { lease: this.#options.name, code, error };
        this.#components.dependencies.log.warn(fields, "the lease could not be read or written");
      }
      input = { type: "failed", conflict };
    }
    this.#dispatch(input);
  }

  async #read(): Promise<LeaseRecord | undefined> {
    const { namespace, name } = this.#options;
    try {
      const locator = { namespace, name };
      this.#lease = await this.#components.client.get(leases, locator, this.#requestOptions());
    } catch (error) {
      if (!(error instanceof ApiError) || error.code !== "NOT_FOUND") throw error;
      this.#lease = undefined;
    }
    return this.#lease === undefined ? undefined : this.#recordOf(this.#lease);
  }

  async #write(effect: Extract<ElectionEffect, { type: "write" }>): Promise<LeaseRecord> {
    const { client, dependencies } = this.#components;
    const lease = this.#nextLease(effect, dependencies.wallClock.nowEpochMs());
    const written =
      effect.resourceVersion === undefined
        ? await client.create(leases, lease, this.#requestOptions())
        : await client.update(leases, lease, this.#requestOptions());
    this.#lease = written;
    return this.#recordOf(written);
  }

  #nextLease(
    { purpose, resourceVersion }: Extract<ElectionEffect, { type: "write" }>,
    nowEpochMs: number,
  ): Lease {
    const { namespace, name, identity, account } = this.#options;
    const before = this.#lease?.spec;
    const now = formatMicroTime(nowEpochMs);
    const releases = purpose === "release";
    const spec = {
      ...before,
      holderIdentity: releases ? "" : identity,
      // One second, as in client-go, so that an older client that reads it does not wait.
      leaseDurationSeconds: releases ? 1 : this.#elector.times.leaseDurationMs / 1_000,
      renewTime: now,
      ...(purpose === "take" ? { acquireTime: now, leaseTransitions: transitions(before) } : {}),
    };
    const metadata = this.#lease?.metadata ?? { namespace, name };
    const accountAnnotation = account === undefined ? {} : { [account.annotation]: account.uid };
    const annotations = { ...metadata.annotations, ...accountAnnotation };
    return resourceVersion === undefined
      ? { metadata: { namespace, name, annotations }, spec }
      : { metadata: { ...metadata, resourceVersion, annotations }, spec };
  }

  /**
   * A renewal that hangs must leave time for another one. `Retry-After` is capped, because an
   * overloaded server may ask for a wait beyond the renew deadline, and the leader must not lose
   * the Lease by obeying it.
   */
  #requestOptions(): { readonly timeoutMs: number; readonly maxRetryAfterMs: number } {
    const { retryPeriodMs } = this.#elector.times;
    return { timeoutMs: 2 * retryPeriodMs, maxRetryAfterMs: retryPeriodMs / 4 };
  }

  #recordOf({ metadata, spec }: Lease): LeaseRecord {
    const seconds = spec?.leaseDurationSeconds;
    const { account } = this.#options;
    const writer = account && metadata.annotations?.[account.annotation];
    return {
      holder: spec?.holderIdentity ?? "",
      durationMs: seconds === undefined ? this.#elector.times.leaseDurationMs : seconds * 1_000,
      resourceVersion: metadata.resourceVersion ?? "",
      isOrphaned: writer !== undefined && writer !== account?.uid,
    };
  }
}

function transitions(before: Lease["spec"]): number {
  return before === undefined ? 0 : (before.leaseTransitions ?? 0) + 1;
}

/** Formats the API's MicroTime, which has six fractional digits. */
function formatMicroTime(nowEpochMs: number): string {
  return new Date(nowEpochMs).toISOString().replace(/Z$/, "000Z");
}
