/** The state that a reset replaces: the node with its queues, the session tables and the clock. */
import {
  type DemandSettings,
  demandSettings,
  type SessionTierSettings,
  sessionTierSettings,
  type Settings,
} from "../../../resources/settings/index.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import { ManualClock } from "../../../runtime/manual-clock.ts";
import { lifetimeOf } from "../../../sidecar/sessions/table/index.ts";
import type * as Shm from "../../../sidecar/sessions/shm/index.ts";
import { createLoneNode } from "../../../sidecar/work/lone-node.ts";
import { createWorkService } from "../../../sidecar/work/create-work-service.ts";
import type { Node } from "../../../sidecar/work/node.ts";
import { listCall } from "../../../sidecar/work/wire/call-messages.ts";
import { cursorAfter } from "../../../sidecar/work/service/job-pages.ts";
import type { EmbeddedSpecs } from "../embedded-backend/embedded-node.ts";
import { incompatibleWarning, nodeResourcesOf } from "../embedded-backend/open-node.ts";
import { SdkError } from "../sdk-error.ts";
import type { ResolvedSessionOptions } from "../sessions/session-options.ts";
import { TableSessions } from "../sessions/table-sessions.ts";
import type { WarningListener } from "../warning.ts";
import { type Optional, resolveSettings } from "../work/demand-options.ts";
import { JobError } from "../work/job-error.ts";
import type { Manifests } from "./manifests.ts";
import type { TestOptions } from "./test-values.ts";

/** The dependencies of a test node. */
export interface TestNodeComponents {
  readonly manifests: Manifests | undefined;
  /** Whether the program would run without a sidecar, so that the settings in its code hold. */
  readonly isEmbedded: () => boolean;
  readonly warn: WarningListener;
  readonly onQueueRan: () => void;
}

/** The engine between two resets. */
export class TestNode {
  readonly clock = new ManualClock(0);
  readonly timeoutMs: number;
  readonly allowsErrors: boolean;
  /** The crashes that the test has asked for. */
  readonly crashes: { readonly step: string; hasHappened: boolean }[] = [];
  /** The context of the produce and work streams' handlers. */
  readonly context;
  readonly #components: TestNodeComponents;
  readonly #node: Node;
  readonly #assumesCommits: boolean;
  readonly #startEpochMs: number;
  readonly #demands: ReadonlyMap<string, DemandSettings>;
  /** The cursor after the last job that `newChildren` has returned, by batch. */
  readonly #batchCursors = new Map<string, string>();
  readonly #tiers: ReadonlyMap<string, SessionTierSettings>;
  readonly #memories = new Map<string, ReturnType<typeof Shm.memoryGeneration>>();
  /** The tables of creators, because only those sweep. */
  readonly #tables: Shm.SharedTable[] = [];

  /** @throws {SdkError} `INVALID_OPTION`. */
  constructor(options: TestOptions, components: TestNodeComponents) {
    const { manifests, warn, onQueueRan } = components;
    const { now = new Date(), demands = {}, tiers = {}, timeoutMs = 10_000 } = options;
    const { clock } = this;
    this.#startEpochMs = now.getTime?.();
    if (!(this.#startEpochMs >= 0)) {
      const message = `reset: now is ${String(now)}. It must be a valid Date, from 1970 on.`;
      throw new SdkError("INVALID_OPTION", message);
    }
    this.#components = components;
    this.#demands = new Map([
      ...(manifests?.demands ?? []),
      ...resolveEach(demandSettings, demands),
    ]);
    this.#tiers = new Map([
      ...(manifests?.tiers ?? []),
      ...resolveEach(sessionTierSettings, tiers),
    ]);
    this.allowsErrors = options.allowErrors ?? false;
    this.#assumesCommits = options.assumeCommits ?? false;
    this.timeoutMs = timeoutMs;
    const timers = {
      after(delayMs: number, callback: () => void) {
        // A timer without a delay fires even if no test moves the clock.
        if (delayMs <= 0) setImmediate(() => clock.fireNext(clock.nowMs()));
        return clock.after(delayMs, callback);
      },
    };
    this.#node = createLoneNode({
      clock,
      wallClock: this,
      timers,
      onQueueRan,
      allowsOwnBatches: () => !components.isEmbedded(),
      onIncompatible: (it) => warn(incompatibleWarning(it)),
    });
    this.context = { work: createWorkService(this.#node), timers };
  }

  nowEpochMs(): number {
    return this.#startEpochMs + this.clock.nowMs();
  }

  /** @throws {SdkError} `INVALID_OPTION`, for example for a schedule. Nothing has changed then. */
  configure({ demands, capabilities }: EmbeddedSpecs): void {
    const { manifests, isEmbedded } = this.#components;
    const inMemory = demands.map((spec) => {
      const own = isEmbedded() ? spec.settings : resolveSettings(demandSettings, {});
      const settings = this.#settingsOf("Demand", spec.name, this.#demands) ?? own;
      // No worker is ever lost here, and fewer renewals make the clock faster.
      const lease = { ...settings.lease, durationMs: 3_600_000 };
      return { ...spec, settings: { ...settings, store: "memory" as const, lease } };
    });
    const workers = capabilities.map((spec) => {
      const settings = this.#settingsOf("Capability", spec.name, manifests?.capabilities);
      return { ...spec, settings: settings ?? spec.settings };
    });
    try {
      this.#node.configure(nodeResourcesOf({ demands: inMemory, capabilities: workers }), []);
    } catch (cause) {
      throw new SdkError("INVALID_OPTION", errorMessage(cause), { cause });
    }
  }

  /** See `TestMode.checkTransaction`. */
  checkTransaction(demand: string): void {
    if ((this.#demands.get(demand)?.store ?? "postgres") !== "postgres") {
      const message = `The Demand ${demand} is not in the database. Give it store Postgres.`;
      throw new JobError({ code: "UNKNOWN_DEMAND", message });
    }
    if (this.#assumesCommits) return;
    const message =
      "addInTransaction: the test environment cannot see a rollback, and would run the job all " +
      "the same. If this test's transactions commit, call reset({ assumeCommits: true }). Test " +
      "a rollback with a database.";
    throw new SdkError("INVALID_OPTION", message);
  }

  /** See `TestMode.newChildren`. */
  async newChildren(demand: string, batch: string): Promise<string[]> {
    const ids: string[] = [];
    for (;;) {
      const query = { filter: { batch }, limit: 1_000, cursor: this.#batchCursors.get(batch) };
      const page = await this.context.work.call(listCall(demand, query));
      const last = page.ok ? page.value.jobs.at(-1) : undefined;
      if (!page.ok || last === undefined) return ids;
      ids.push(...page.value.jobs.map(({ id }) => id));
      this.#batchCursors.set(batch, cursorAfter(last));
      if (!page.value.more) return ids;
    }
  }

  /** Lets all Capabilities take jobs, or stops them. */
  setWorking(isWorking: boolean): void {
    const { capabilities } = this.#node;
    capabilities.quiesce(new Set(isWorking ? [] : capabilities.hosts.keys()));
  }

  /** Managers that name the same table or tier share its memory. The first one sets its sizes. */
  openSessions(options: ResolvedSessionOptions, shm: typeof Shm): TableSessions {
    const { location } = options;
    const name = "tier" in location ? location.tier : location.table;
    const tier =
      "tier" in location &&
      (this.#settingsOf("SessionTier", name, this.#tiers) ??
        resolveSettings(sessionTierSettings, {}));
    const life = tier ? lifetimeOf(tier) : options.lifetime;
    const memory =
      this.#memories.get(name) ?? shm.memoryGeneration(tier ? tier.table : options.request);
    this.#memories.set(name, memory);
    const table = shm.SharedTable.inMemory(memory, options.readOnly, this);
    if (options.create) this.#tables.push(table);
    return new TableSessions({ table, life, whenFree: shm.retryWhileBusy });
  }

  /** Frees the sessions that have expired, which tells their listeners. */
  sweepSessions(): void {
    for (const table of this.#tables) table.sweepAll();
  }

  close(): void {
    this.#node.close("the test environment was reset");
  }

  /** @throws {SdkError} `INVALID_OPTION` if the manifests lack it, as a sidecar would refuse it. */
  #settingsOf<T>(kind: string, name: string, known?: ReadonlyMap<string, T>): T | undefined {
    const { manifests } = this.#components;
    if (manifests === undefined || known?.has(name)) return known?.get(name);
    const message = `The manifests in ${manifests.path} have no ${kind} ${name}. Add one, or correct the name.`;
    throw new SdkError("INVALID_OPTION", message);
  }
}

function resolveEach<T>(
  settings: Settings<T>,
  given: Readonly<Record<string, Optional<NoInfer<T>>>>,
) {
  return new Map(Object.entries(given).map(([name, it]) => [name, resolveSettings(settings, it)]));
}
