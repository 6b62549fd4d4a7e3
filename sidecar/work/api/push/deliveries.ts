import type { CapabilitySettings } from "../../../../resources/settings/index.ts";
import type { WorkResource } from "../../service/work-resource.ts";
import {
  createPushBudgets,
  PushDelivery,
  type PushComponents,
  type PushTarget,
} from "./push-delivery.ts";

interface Running {
  readonly target: PushTarget;
  readonly delivery: PushDelivery;
}

/** The grace period for jobs in flight when a delivery is removed or changed. */
const changeGraceMs = 10_000;

/** Runs one push delivery for each Capability that has `deliver`. */
export class Deliveries {
  readonly #components: PushComponents;
  readonly #budgets = createPushBudgets();
  readonly #running = new Map<string, Running>();

  constructor(components: PushComponents) {
    this.#components = components;
  }

  /** Applies a configuration. A delivery whose target has changed is closed and replaced. */
  configure(capabilities: readonly WorkResource<CapabilitySettings>[]): void {
    const targets = new Map(
      capabilities.flatMap((config) => {
        const target = targetOf(config);
        return target === undefined ? [] : [[config.name, target] as const];
      }),
    );
    for (const [name, running] of this.#running) {
      const target = targets.get(name);
      if (target === undefined || !sameTarget(target, running.target)) {
        this.#running.delete(name);
        void running.delivery.close(changeGraceMs);
      }
    }
    for (const [name, target] of targets) {
      if (!this.#running.has(name)) {
        const delivery = new PushDelivery(target, this.#components, this.#budgets);
        this.#running.set(name, { target, delivery });
        delivery.start();
      }
    }
  }

  /** Stops pulling, and gives the jobs in flight `graceMs` to finish. */
  async close(graceMs: number): Promise<void> {
    const running = [...this.#running.values()];
    this.#running.clear();
    await Promise.all(running.map(({ delivery }) => delivery.close(graceMs)));
  }
}

function targetOf({ name, settings }: WorkResource<CapabilitySettings>): PushTarget | undefined {
  const { deliver, concurrency } = settings;
  if (deliver === undefined) return undefined;
  const { port, path, readyPath = "" } = deliver;
  return { capability: name, port, path, readyPath, concurrency };
}

function sameTarget(a: PushTarget, b: PushTarget): boolean {
  return (
    a.port === b.port &&
    a.path === b.path &&
    a.readyPath === b.readyPath &&
    a.concurrency === b.concurrency
  );
}
