/** Runs this node as a relief pod of one tier, with its file, its host and its health status. */
import {
  existsSync,
  mkdirSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  truncateSync,
} from "node:fs";
import { dirname } from "node:path";
import type { Health } from "../../../runtime/index.ts";
import { UnknownFormatError } from "../../../runtime/pure/unknown-format.ts";
import type { OwnerState } from "../ring/index.ts";
import { DamagedFileError } from "../store/checked-table.ts";
import { prepareFile, RecordFile } from "../store/record-file.ts";
import { damagedSuffix, storePathOf } from "./store-path.ts";
import { memberAt, type SharedTierResource } from "../service/tier-resource.ts";
import type { ReliefView, TierState } from "../service/tier-state.ts";
import { ReliefHost, type ReliefHostComponents } from "./relief-host.ts";

/** The node, and its state folder. */
export interface ReliefLocation {
  readonly nodeId: string;
  /** It outlives the process. */
  readonly stateFolder: string;
}

/** The dependencies of a relief pod. */
export interface ReliefComponents extends ReliefHostComponents {
  readonly health: Pick<Health, "set">;
}

/** The period of the health check. */
const checkMs = { healthy: 1_000, unhealthy: 250 } as const;
/** The delay of a restart after a failure. */
const restartMs = 1_000;
/** A loss of writes and a damaged store are reported for this long. */
const lossShownMs = 3_600_000;
const overloadShownMs = 60_000;

/**
 * Keeps a host running for a tier, and starts another after a failure. A damaged file is set aside,
 * so the next host has a new store, which copies from the other owners (ring/owner.ts).
 */
export class Relief {
  readonly #location: ReliefLocation;
  readonly #components: ReliefComponents;
  #tier: SharedTierResource;
  /** Undefined after a failure, until the next start. */
  #running: { readonly host: ReliefHost; readonly file: RecordFile<OwnerState> } | undefined;
  /** The remaining steps of the file's check, which comes before a start. */
  #preparing: Generator<void, void> | undefined;
  /** When the next start is due. Infinity: none is. */
  #restartAtMs = Infinity;
  #closingFile: Promise<unknown> = Promise.resolve();
  #isLeaving = false;
  /** Why the file is refused. It is not opened again then. */
  #refusal: string | undefined;
  #lossAtMs = -Infinity;
  /** When a damaged file was set aside, or was found there. Undefined once it is deleted. */
  #damageAtMs: number | undefined;
  #wasDiskSlow = false;
  /** The refusals of the host, and when their number last grew. */
  #overload = { refusals: 0, atMs: -Infinity };
  #cancelCheck: () => void = () => undefined;

  /** @throws if the file or the external store cannot be opened. */
  constructor(tier: SharedTierResource, location: ReliefLocation, components: ReliefComponents) {
    this.#tier = tier;
    this.#location = location;
    this.#components = components;
    if (existsSync(this.#path + damagedSuffix)) this.#damageAtMs = components.clock.nowMs();
    try {
      this.#start();
    } catch (error) {
      if (!(error instanceof UnknownFormatError || error instanceof DamagedFileError)) throw error;
      this.#fail(error);
    }
    this.#check();
  }

  /** Applies new members, fronts and timeouts. */
  configure(tier: SharedTierResource): void {
    this.#tier = tier;
    this.#running?.host.configure(tier);
  }

  /** Its store, as a tier's state. */
  get state(): TierState {
    const { host, file } = this.#running ?? {};
    // Only an external server knows how many records it has, and its capacity.
    const fileStats = host?.hasServer === true ? undefined : file?.stats;
    const stored = {
      ...(fileStats ?? { entries: 0, capacity: 0 }),
      syncedEpoch: host?.syncedEpoch,
      stats: host?.stats,
      hasLostWrites: this.#hasLostWrites,
      unknownFormat: this.#unknownFormat,
      diskProblem: this.#diskProblem,
      isOverloaded: this.#isOverloaded,
      evictionPolicy: host?.evictionPolicy,
      checkpointAgeMs: file?.checkpointAgeMs,
    };
    return { name: this.#tier.name, ...stored, hits: 0, misses: 0, evictions: 0 };
  }

  get view(): ReliefView {
    const { name: tier, participants } = this.#tier;
    const { host, file } = this.#running ?? {};
    const { entries: records, capacity } =
      (host?.hasServer === false ? file?.stats : undefined) ?? {};
    const members = participants.epoch.members.length;
    const warnings = {
      hasLostWrites: this.#hasLostWrites,
      diskProblem: this.#diskProblem,
      isOverloaded: this.#isOverloaded,
      evictionPolicy: host?.evictionPolicy,
    };
    return { tier, members, records, capacity, problem: this.#problem, ...warnings };
  }

  /** Hands its partitions over to the other pods. */
  async leave(): Promise<void> {
    this.#isLeaving = true;
    await this.#running?.host.stop();
  }

  /** Stops the host. The file is not deleted. */
  async close(): Promise<void> {
    this.#cancelCheck();
    this.#stop();
    await this.#closingFile;
    this.#components.health.set(`relief ${this.#tier.name}`, undefined);
  }

  get #path(): string {
    return storePathOf(this.#location.stateFolder, this.#tier.name);
  }

  /** Takes one step of the file's check, and starts a host after the last. */
  #start(): void {
    const { nodeId } = this.#location;
    const { clock } = this.#components;
    const tier = this.#tier;
    const path = this.#path;
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    this.#preparing ??= prepareFile(path, { pod: nodeId });
    if (this.#preparing.next().done !== true) {
      this.#restartAtMs = clock.nowMs();
      return;
    }
    this.#preparing = undefined;
    const file = new RecordFile<OwnerState>(path, { pod: nodeId, clock });
    // Deferred, because it may be called before the constructor has returned.
    const onFailure = (error: unknown): void => queueMicrotask(() => this.#fail(error));
    const options = {
      tier,
      self: memberAt(nodeId, tier.participants),
      pod: nodeId,
      file,
      onFailure,
    };
    try {
      this.#running = { host: new ReliefHost(options, this.#components), file };
    } catch (error) {
      // The user's `openStore` has thrown.
      this.#closingFile = file.close();
      throw error;
    }
  }

  #stop(): void {
    this.#preparing?.return();
    this.#preparing = undefined;
    const running = this.#running;
    this.#running = undefined;
    if (running === undefined) return;
    this.#closingFile = Promise.all([running.host.close(), running.file.close()]);
  }

  #fail(error: unknown): void {
    const { logger, clock } = this.#components;
    const tier = this.#tier.name;
    if (error instanceof UnknownFormatError) this.#refusal = error.message;
    logger.error({ err: error, tier }, `the store of a SessionTier ${fateOf(error)}`);
    this.#stop();
    this.#reportHealth();
    this.#closingFile = this.#closingFile
      .catch((err: unknown) => logger.error({ err, tier }, "the store cannot be closed"))
      .then(() => {
        if (this.#refusal === undefined) this.#restartAtMs = clock.nowMs() + restartMs;
        if (error instanceof DamagedFileError) this.#setAside();
      })
      .catch((err: unknown) => logger.error({ err, tier }, "the store cannot be set aside"));
  }

  #setAside(): void {
    const aside = this.#path + damagedSuffix;
    renameSync(this.#path, aside);
    this.#damageAtMs = this.#components.clock.nowMs();
    // The new store needs the space. An empty file still tells the next process of the damage.
    const { bavail, bsize } = statfsSync(aside);
    if (bavail * bsize < 2 * statSync(aside).size) truncateSync(aside);
  }

  get #isOverloaded(): boolean {
    return this.#components.clock.nowMs() - this.#overload.atMs < overloadShownMs;
  }

  #reviewLoad(): void {
    const { clock, logger } = this.#components;
    const refusals = this.#running?.host.stats.overloadRefusals ?? 0;
    const hasGrown = refusals > this.#overload.refusals;
    if (hasGrown && !this.#isOverloaded) {
      const message =
        "the tier is overloaded, so calls are refused. Raise the CPU in spec.relief.pods.resources";
      logger.warn({ tier: this.#tier.name }, message);
    }
    this.#overload = { refusals, atMs: hasGrown ? clock.nowMs() : this.#overload.atMs };
  }

  #reviewDisk(): void {
    const { clock, logger } = this.#components;
    const tier = this.#tier.name;
    const reason = this.#running?.host.diskProblem;
    if (reason !== undefined && !this.#wasDiskSlow) logger.warn({ tier, reason }, "a disk is slow");
    this.#wasDiskSlow = reason !== undefined;
    if (clock.nowMs() - (this.#damageAtMs ?? Infinity) < lossShownMs) return;
    this.#damageAtMs = undefined;
    try {
      // It has the values of sessions that end meanwhile.
      rmSync(this.#path + damagedSuffix, { force: true });
    } catch (err) {
      logger.error({ err, tier }, "cannot delete a damaged store");
    }
  }

  #check(): void {
    const { timers, clock, logger } = this.#components;
    if (clock.nowMs() >= this.#restartAtMs && !this.#isLeaving) {
      this.#restartAtMs = Infinity;
      try {
        this.#start();
      } catch (error) {
        this.#fail(error);
      }
    }
    const { lossAtMs = this.#lossAtMs } = this.#running?.host ?? {};
    if (lossAtMs !== this.#lossAtMs) {
      const message =
        "replicas lost power or their stores together. Recent writes and sign-outs may be lost";
      logger.error({ tier: this.#tier.name }, message);
      this.#lossAtMs = lossAtMs;
    }
    this.#reviewDisk();
    this.#reviewLoad();
    const pauseMs = this.#reportHealth() ? checkMs.healthy : checkMs.unhealthy;
    const isPreparing = this.#preparing !== undefined && !this.#isLeaving;
    this.#cancelCheck = timers.after(isPreparing ? 0 : pauseMs, () => this.#check());
  }

  /** @returns whether the pod is healthy. */
  #reportHealth(): boolean {
    const { name } = this.#tier;
    const problem = this.#problem;
    this.#components.health.set(`relief ${name}`, problem && `SessionTier ${name}: ${problem}`);
    return problem === undefined;
  }

  get #hasLostWrites(): boolean {
    return this.#components.clock.nowMs() - this.#lossAtMs < lossShownMs;
  }

  get #diskProblem(): string | undefined {
    const damage =
      "the file with its sessions was damaged in the last hour. It was set aside, and the " +
      "sessions are copied from the other relief pods, if there are any. Check its disk";
    const slowness = this.#running?.host.diskProblem;
    if (this.#damageAtMs === undefined) return slowness;
    return slowness === undefined ? damage : `${damage}. Also, ${slowness}`;
  }

  get #unknownFormat(): string | undefined {
    return this.#refusal ?? this.#running?.host.unknownFormat;
  }

  get #problem(): string | undefined {
    const host = this.#running?.host;
    if (this.#unknownFormat !== undefined) return this.#unknownFormat;
    if (this.#preparing !== undefined) return "the file with its sessions is being checked";
    if (host === undefined) return "the file with its sessions cannot be used. The log says why";
    if (host.isReplaced)
      return "another pod has replaced this one. Delete this pod. Without Kubernetes, stop this node, empty its folder, and start it";
    if (host.layoutProblem !== undefined) return host.layoutProblem;
    if (host.serverProblem !== undefined) return host.serverProblem;
    if (!host.isVoting) return "this pod is still catching up with the others";
    // The conditions of the tier rely on this, and so do budgets and rollouts.
    if (host.stats.partitionsWithoutPrimary === 0) return undefined;
    return "its sessions have no primary, because too few relief pods are in sync and reach each other";
  }
}

function fateOf(error: unknown): string {
  if (error instanceof DamagedFileError) return "is damaged, and is set aside";
  return error instanceof UnknownFormatError ? "is refused" : "failed, and is opened again";
}
