/** The program of provider.ts: its users, its worker and its provider. Times are in ms of life. */
import { setTimeout as delay } from "node:timers/promises";
import type * as Sdk from "../../../clients/typescript/index.ts";
import { SeededRandom } from "../../support/seeded-random.ts";

export const speed = 15;

const minuteMs = 60_000;
const limits = { tokens: 900_000, requests: 1_800 };
export const perSecond = (0.95 * limits.tokens) / 60;
export const burst = 45_000;

const importers = 30;
const backlogPages = 50;
/** A third of the importers has small pages, a third has all sizes, and a third has large ones. */
const sizes = [
  [500, 2_000],
  [500, 20_000],
  [8_000, 20_000],
] as const;

interface Page {
  readonly tokens: number;
  readonly estimate: number;
  /** It has one of these two numbers. */
  readonly importer?: number;
  readonly document?: number;
}

export interface ProviderPlan {
  readonly hasCosts: boolean;
  /** They follow a warm-up that is a tenth as long. */
  readonly minutes: number;
}

const nowMs = (): number => speed * performance.now();
const wait = (ms: number): Promise<void> => delay(ms / speed);

/** @returns a call, which returns 0 or the time to wait after a 429. */
function slidingWindow(): (tokens: number) => number {
  const calls: { readonly atMs: number; readonly tokens: number }[] = [];
  return (tokens) => {
    const atMs = nowMs();
    while ((calls[0]?.atMs ?? Infinity) <= atMs - minuteMs) calls.shift();
    let excess = calls.reduce((sum, it) => sum + it.tokens, tokens) - limits.tokens;
    if (excess <= 0 && calls.length < limits.requests) {
      calls.push({ atMs, tokens });
      return 0;
    }
    const freeing = calls.find((it) => (excess -= it.tokens) <= 0);
    return 1_000 * Math.ceil(((freeing?.atMs ?? atMs) + minuteMs - atMs) / 1_000);
  };
}

export async function shareProvider(sdk: typeof Sdk, name: string, plan: ProviderPlan) {
  const { hasCosts, minutes } = plan;
  const random = new SeededRandom(1);
  const demand = new sdk.Demand<Page>(name);
  const call = slidingWindow();
  const fromMs = nowMs() + (minutes / 10) * minuteMs;
  const untilMs = fromMs + minutes * minuteMs;
  const isMeasured = (): boolean => nowMs() >= fromMs && nowMs() < untilMs;
  const sum = { tokens: 0, starts: 0, wasted: 0 };
  const tokensOf = Array<number>(importers).fill(0);
  const documents: { readonly addedAtMs: number; left: number; endedAtMs?: number }[] = [];
  const shared = { fullAtMs: 0, pausedUntilMs: 0 };

  const costOf = (tokens: number): number => Math.max(tokens, limits.tokens / limits.requests);
  const add = (tenant: string, [low, high]: readonly [number, number], of: Partial<Page>) => {
    const tokens = Math.round(low * (high / low) ** random.next());
    const estimate = costOf(tokens * 2 ** (2 * random.next() - 1));
    const priority = of.document === undefined ? 4 : hasCosts ? 10 : 9;
    const options = { tenant, priority, ...(hasCosts && { cost: estimate }) };
    return demand.add({ tokens, estimate, ...of }, options);
  };
  const addImport = (importer: number) =>
    add(`importer-${importer}`, sizes[importer % 3] ?? sizes[0], { importer });
  const takeShared = (tokens: number): void => {
    shared.fullAtMs = Math.max(shared.fullAtMs, nowMs()) + (1_000 * tokens) / perSecond;
  };
  const snooze = (job: Sdk.WorkContext, ms: number) =>
    job.snooze((ms + 1_000 * random.next()) / speed);

  const work = async (page: Page, job: Sdk.WorkContext): Promise<void> => {
    const counts = isMeasured() ? sum : { ...sum };
    counts.starts += 1;
    const opensAtMs = Math.max(shared.pausedUntilMs, shared.fullAtMs - (1_000 * burst) / perSecond);
    const closedMs = hasCosts ? 0 : opensAtMs - nowMs();
    const refusedMs = closedMs > 0 ? 0 : call(page.tokens);
    if (closedMs > 0 || refusedMs > 0) {
      counts.wasted += 1;
      const pauseDemandMs = refusedMs / speed;
      if (hasCosts) throw new sdk.RetryableError("THROTTLED", "Wait.", { pauseDemandMs });
      shared.pausedUntilMs = Math.max(shared.pausedUntilMs, nowMs() + refusedMs);
      return snooze(job, Math.max(closedMs, refusedMs));
    }
    takeShared(page.estimate);
    counts.tokens += page.tokens;
    const { importer } = page;
    if (importer !== undefined && counts === sum) {
      tokensOf[importer] = (tokensOf[importer] ?? 0) + page.tokens;
    }
    await wait((1_000 + 0.4 * page.tokens) * (0.75 + random.next() / 2));
    takeShared(costOf(page.tokens) - page.estimate);
    if (hasCosts) job.setCost(costOf(page.tokens));
    if (importer !== undefined) void addImport(importer).catch(() => undefined);
    const document = documents[page.document ?? -1];
    if (document !== undefined && --document.left === 0) document.endedAtMs = nowMs();
  };

  const backlog = Array.from({ length: importers * backlogPages }, (_, at) => at % importers);
  await Promise.all(backlog.map(addImport));
  const worker = new sdk.Capability<Page>(name, work);
  while (nowMs() < untilMs) {
    await wait(30_000);
    const document = documents.push({ addedAtMs: nowMs(), left: 16 }) - 1;
    // With costs, every other document is an importer's.
    const isImporter = hasCosts && document % 2 === 0;
    const tenant = isImporter ? `importer-${document % importers}` : `user-${document}`;
    if (!hasCosts) await demand.tenant(tenant).configure({ weight: 100 });
    await Promise.all(Array.from({ length: 16 }, () => add(tenant, sizes[1], { document })));
  }
  await worker.close();
  const mean = tokensOf.reduce((all, it) => all + it) / importers;
  return {
    used: sum.tokens / minutes / limits.tokens,
    wasted: sum.wasted / sum.starts,
    shares: tokensOf.map((it) => it / mean),
    // One that has not ended counts with its age.
    documentSeconds: documents
      .filter(({ addedAtMs }) => addedAtMs >= fromMs && addedAtMs < untilMs)
      .map(({ addedAtMs, endedAtMs = untilMs }) => (endedAtMs - addedAtMs) / 1_000),
  };
}
