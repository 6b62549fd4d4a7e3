/** The floods with which one tenant could delay the others, and the checker of their slots. */
import type { SeededRandom } from "../../support/seeded-random.ts";
import type { JobBehaviour } from "./job-behaviour.ts";
import type { LeaseLedger } from "./lease-ledger.ts";
import { type ObservedDemand, Violation, type Watcher } from "./observed.ts";

/** Jobs that one tenant adds at once. */
export interface Flood {
  /** The time after the start of its producer. */
  readonly afterMs: number;
  readonly count: number;
  readonly behaviour: JobBehaviour;
  readonly sizeBytes: number;
  readonly optionsOf: (index: number) => { readonly tenant: string };
}

interface FloodKind extends Partial<Pick<Flood, "count" | "behaviour" | "sizeBytes">> {
  readonly optionsOf?: (index: number) => object;
}

const floodKinds: Readonly<Record<string, FloodKind>> = {
  slow: { behaviour: "slow", count: 15 },
  urgent: { optionsOf: (index) => ({ priority: index % 4 === 3 ? 9 : 10, cost: index % 3 }) },
  hanging: { behaviour: "endless", count: 8 },
  many: { count: 250 },
  large: { sizeBytes: 1_500 },
  dying: { behaviour: "rejected" },
  keyed: { optionsOf: (index) => ({ idempotencyKey: `flood${String(index)}` }) },
  unique: { optionsOf: (index) => ({ uniqueKey: `flood${String(index % 30)}` }) },
  due: { optionsOf: () => ({ delayMs: 2_000 }) },
};

const isUrgent = ({ priority }: { readonly priority: number }): boolean => priority === 10;

/** One to three floods. Each has the tenant that is named after its kind. */
export function drawFloods(random: SeededRandom): Flood[] {
  return Array.from({ length: random.integer(1, 3) }, () => {
    const [tenant, { optionsOf, ...kind }] = random.pick(Object.entries(floodKinds));
    const usual = { count: 40, behaviour: "quick", sizeBytes: 10 } as const;
    const afterMs = random.integer(0, 10_000);
    return { ...usual, ...kind, afterMs, optionsOf: (it) => ({ ...optionsOf?.(it), tenant }) };
  });
}

/**
 * A free slot goes to the tenant with the fewest running jobs, among the urgent jobs or among the
 * others. While an urgent job waits and none runs, no two others start in a row. Grants come last
 * in a turn, so a job that still waits after it has waited during all of them.
 */
export class FewestRunning implements Watcher {
  readonly name = "fewest-running";
  /** The turns in which a tenant got a job while another one waited. */
  contested = 0;
  readonly #ledger: LeaseLedger;
  readonly #passes = new WeakMap<ObservedDemand, number>();

  constructor(ledger: LeaseLedger) {
    this.#ledger = ledger;
  }

  afterDemand(demand: ObservedDemand, _turn: unknown, nowMs: number): void {
    const { delivered } = this.#ledger.turn;
    if (delivered.length === 0) return;
    const list = (state: "ready" | "running") =>
      demand.queue.list({ state }, { limit: Infinity, after: 0 }, nowMs).jobs;
    const live = list("running").filter((it) => this.#ledger.job(demand, it.sequence)?.live);
    const running = (tenant = ""): number =>
      live.filter((it) => (it.tenant ?? "") === tenant).length;
    const sequences = new Set(delivered.map(({ lease }) => Number(lease.sequence)));
    const granted = live.filter((it) => sequences.has(it.sequence));
    const served = new Set(granted.map((it) => it.tenant));
    // A failing worker gets no retry, so it may pass a tenant that has only those.
    const waiting = list("ready").filter(({ failed }) => failed === 0);
    if (waiting.some(({ tenant }) => !served.has(tenant))) this.contested += 1;
    const isFree = (sequence: number, held = /KEY_BLOCKED/): boolean | undefined =>
      demand.queue.explain(sequence, nowMs)?.reasons.every((it) => !held.test(it.code));
    // An urgent job passes no limit, and another job of its tenant may have reached one.
    const isPassing =
      !live.some(isUrgent) &&
      waiting.some((it) => isUrgent(it) && isFree(it.sequence, /KEY_BLOCKED|MAX_RUNNING/));
    const passes = isPassing ? (this.#passes.get(demand) ?? 0) + granted.length : 0;
    this.#passes.set(demand, passes);
    if (passes > 1)
      throw new Violation("urgent-first", `${demand.id} has passed an urgent job twice`);
    for (const tenant of served) {
      const before = running(tenant) - 1;
      const own = granted.filter((it) => it.tenant === tenant);
      const rivals = waiting.filter((it) => own.every((job) => isUrgent(job) === isUrgent(it)));
      const passed = rivals.find((it) => running(it.tenant) < before && isFree(it.sequence));
      if (passed === undefined) continue;
      throw new Violation(
        this.name,
        `${demand.id} gave a slot to "${tenant ?? ""}", which ran ${String(before)} jobs, while ` +
          `"${passed.tenant ?? ""}" waited with ${String(running(passed.tenant))}`,
      );
    }
  }
}
