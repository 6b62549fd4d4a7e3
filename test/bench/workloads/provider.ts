/**
 * The part `provider` shares a mock LLM provider between 30 importers and interactive documents. It
 * compares costs with the best that a program can do without them: workers share a bucket, and
 * snooze while it is empty, and each document has a tenant of weight 100.
 *
 * The provider allows 900,000 tokens and 1,800 requests in a sliding minute. A page has 500 to
 * 20,000 tokens, and its estimate is off by up to a factor of two. A document has 16 pages, and one
 * comes every 30 s. Sidecars and the database are real. The provider, its rate and its users run
 * `speed` times as fast as in life, and all times are reported as in life.
 */
import { quantile } from "../quantile.ts";
import { type BenchRatio, ratio } from "../report.ts";
import type { Part } from "../sessions/part.ts";
import { burst, perSecond, speed } from "./provider-load.ts";
import { startSpillway } from "./queue-system.ts";
import type { Plan } from "./rounds.ts";

export const provider: Part<Plan> = async (plan, figures) => {
  const ratios: BenchRatio[] = [];
  for (const store of ["Memory", "Postgres"] as const) {
    const measure = async (name: "costs" | "snoozes") => {
      await using stack = new AsyncDisposableStack();
      const hasCosts = name === "costs";
      const spec = hasCosts
        ? { rateLimit: { demand: { perSecond: speed * perSecond, burst } } }
        : {};
      const queues = { "queue-0": { spec, workerAdds: true } } as const;
      const system = await startSpillway(stack, { name, store, queues });
      const seen = await system.ask("shareProvider", { hasCosts, minutes: plan.share * 20 });
      const add = (title: string, unit: string, value: number) =>
        figures.add(`${store}: ${title}`, name, unit, value);
      const documentSeconds = quantile(seen.documentSeconds, 0.5);
      add("the provider's tokens that are used", "%", 100 * seen.used);
      add("starts that are wasted", "%", 100 * seen.wasted);
      add("the least share of a tenant", "of an equal share", Math.min(...seen.shares));
      add("the largest share of a tenant", "of an equal share", Math.max(...seen.shares));
      add("an interactive document, p50", "s", documentSeconds);
      return { ...seen, documentSeconds };
    };
    const costs = await measure("costs");
    const snoozes = await measure("snoozes");
    const documents = costs.documentSeconds / snoozes.documentSeconds;
    ratios.push(
      ratio(`${store}: used tokens ÷ the provider's`, costs.used, ">= 0.9"),
      ratio(`${store}: wasted starts ÷ all`, costs.wasted, "<= 0.01"),
      ratio(`${store}: the least share ÷ an equal one`, Math.min(...costs.shares), ">= 0.9"),
      ratio(`${store}: the largest share ÷ an equal one`, Math.max(...costs.shares), "<= 1.1"),
      ratio(`${store}: an interactive document ÷ with snoozes`, documents, "<= 0.5"),
    );
  }
  return ratios;
};
