/** This node as a relief pod of one tier: its file, its host and its health. */
import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import type { Health } from "../../../runtime/index.ts";
import { UnknownFormatError } from "../../../runtime/pure/unknown-format.ts";
import type { OwnerState } from "../ring/index.ts";
import { RecordFile } from "../store/record-file.ts";
import { storePathOf } from "./store-path.ts";
import {
  type ReliefView,
  memberAt,
  type SharedTierResource,
  type TierState,
} from "../tier-state.ts";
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
/** A loss of writes is reported for this long. */
const lossShownMs = 3_600_000;

/** Keeps a host running for a tier, and starts another after a failure. */
export class Relief {
  readonly #location: ReliefLocation;
  readonly #components: ReliefComponents;
  #tier: SharedTierResource;
  /** Undefined after a failure, until the next start. */
  #running: { readonly host: ReliefHost; readonly file: RecordFile<OwnerState> } | undefined;
  /** When the next start is due. Infinity: none is. */
  #restartAtMs = Infinity;
  #closingFile: Promise<unknown> = Promise.resolve();
  #isLeaving = false;
  /** Why the file is refused. It is not opened again then. */
  #refusal: string | undefined;
  #lossAtMs = -Infinity;
  #cancelCheck: () => void = () => undefined;

  /** @throws if the file or the external store cannot be opened. */
  constructor(tier: SharedTierResource, location: ReliefLocation, components: ReliefComponents) {
    this.#tier = tier;
    this.#location = location;
    this.#components = components;
    try {
      this.#start();
    } catch (error) {
      if (!(error instanceof UnknownFormatError)) throw error;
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
    };
    return { name: this.#tier.name, ...stored, hits: 0, misses: 0, evictions: 0 };
  }

  get view(): ReliefView {
    const { name: tier, participants } = this.#tier;
    const { host, file } = this.#running ?? {};
    const { entries: records, capacity } =
      (host?.hasServer === false ? file?.stats : undefined) ?? {};
    const members = participants.epoch.members.length;
    const hasLostWrites = this.#hasLostWrites;
    return { tier, members, records, capacity, problem: this.#problem, hasLostWrites };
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

  #start(): void {
    const { nodeId, stateFolder } = this.#location;
    const tier = this.#tier;
    const path = storePathOf(stateFolder, tier.name);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const file = new RecordFile<OwnerState>(path, { pod: nodeId });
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
    const running = this.#running;
    this.#running = undefined;
    if (running === undefined) return;
    this.#closingFile = Promise.all([running.host.close(), running.file.close()]);
  }

  #fail(error: unknown): void {
    const { logger, clock } = this.#components;
    const tier = this.#tier.name;
    if (error instanceof UnknownFormatError) this.#refusal = error.message;
    const fate = this.#refusal === undefined ? "failed, and is opened again" : "is refused";
    logger.error({ err: error, tier }, `the store of a SessionTier ${fate}`);
    this.#stop();
    this.#reportHealth();
    this.#closingFile = this.#closingFile
      .catch((err: unknown) => logger.error({ err, tier }, "the store cannot be closed"))
      .then(() => {
        if (this.#refusal === undefined) this.#restartAtMs = clock.nowMs() + restartMs;
      });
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
    const pauseMs = this.#reportHealth() ? checkMs.healthy : checkMs.unhealthy;
    this.#cancelCheck = timers.after(pauseMs, () => this.#check());
  }

  /** @returns whether the pod is healthy. */
  #reportHealth(): boolean {
    const [{ name }, problem] = [this.#tier, this.#problem];
    this.#components.health.set(`relief ${name}`, problem && `SessionTier ${name}: ${problem}`);
    return problem === undefined;
  }

  get #hasLostWrites(): boolean {
    return this.#components.clock.nowMs() - this.#lossAtMs < lossShownMs;
  }

  get #unknownFormat(): string | undefined {
    return this.#refusal ?? this.#running?.host.unknownFormat;
  }

  get #problem(): string | undefined {
    const host = this.#running?.host;
    if (this.#unknownFormat !== undefined) return this.#unknownFormat;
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
