/** `spillway items`: lists the items of all pods, the newest first. */
import { type Command, Option } from "commander";
import { parseDuration } from "../../runtime/index.ts";
import { addFilterOptions, filterOf } from "./admin-commands.ts";
import { formatSeconds } from "../../runtime/pure/duration-format.ts";
import type { ClusterFlags } from "./cluster-flags.ts";
import type { CommandContext } from "./command-context.ts";
import type { ItemFilter, ItemRow } from "../console/api.ts";
import { maxPageItems, readItems } from "../console/item-views.ts";
import { type ListPosition, listStart } from "../console/merge-items.ts";
import { findQueues, type Queues } from "../console/query-queues.ts";
import { openSource } from "../console/source.ts";
import { exitCode, parseCount, reportingErrors } from "../exit-code.ts";
import { formatSection, itemStates, oneLine } from "../inspect/index.ts";
import { printable } from "../printable.ts";
import { addTargetOptions, takeTarget } from "../target.ts";

interface ItemsFlags extends ClusterFlags, Omit<ItemFilter, "demand"> {
  readonly olderThan?: string;
  readonly limit: number;
  readonly json?: true;
}

/** The output of `spillway items --json`. */
interface ListedItems {
  readonly items: readonly ItemRow[];
  readonly hasMore: boolean;
  /** One message for each pod that could not be queried. */
  readonly problems: readonly string[];
}

const maxItems = 10_000;

export function itemsCommand(program: Command, { host, onDone }: CommandContext): void {
  const command = program
    .command("items")
    .description("List the items of all pods, the newest first.")
    .usage("[options] FOLDER [DEMAND] | -n NAMESPACE [DEMAND]")
    .argument("[words...]", "the folder, and the name of a Demand (default: all)")
    .addOption(new Option("--state <state>", "only items in this state").choices(itemStates));
  addFilterOptions(command)
    .option("--key <key>", "only items that have this as any of their keys")
    .option("--worker <pod>", "only items with an attempt at this worker")
    .option(
      "--search <text>",
      "only items with this key, kind, end of a ticket, or text in their error",
    )
    .option(
      "--limit <count>",
      `most items to list, up to ${maxItems}`,
      (text) => parseCount(text, maxItems),
      100,
    )
    .option("--json", "print the items as one JSON object");
  addTargetOptions(command).action(async (given: string[], flags: ItemsFlags) => {
    const hasDemand = given.length > (flags.namespace === undefined ? 1 : 0);
    const { target, args } = takeTarget(command, given, hasDemand ? ["DEMAND"] : []);
    const { key, worker, search, limit } = flags;
    const { olderThan, ...fields } = filterOf(flags);
    const age = olderThan === undefined ? undefined : parseDuration(olderThan);
    if (age?.ok === false) command.error(`error: --older-than: ${age.error.message}`);
    const chosen = { ...fields, key, worker, search };
    const filter = { demand: args[0], ...chosen, olderThanMs: age?.ok ? age.valueMs : undefined };
    const exitStatus = await reportingErrors(async () => {
      const source = await openSource(target, host);
      const listed = await findQueues(source, filter.demand)
        .then((queues) => listItems(queues, filter, limit))
        .finally(() => source.close());
      const text = flags.json ? JSON.stringify(listed, undefined, 2) : format(listed, Date.now());
      process.stdout.write(`${printable(text)}\n`);
      return listed.problems.length === 0 ? exitCode.done : exitCode.bad;
    });
    onDone(exitStatus);
  });
}

async function listItems(queues: Queues, filter: ItemFilter, limit: number): Promise<ListedItems> {
  const items: ItemRow[] = [];
  const problems: string[] = [];
  let asked = queues;
  let from: ListPosition | undefined = listStart;
  // One more than the limit tells whether there are more.
  while (from !== undefined && items.length <= limit) {
    const page = await readItems(asked, filter, from, Math.min(maxPageItems, limit + 1));
    items.push(...page.items);
    problems.push(...page.silent.map(({ pod, reason }) => `${pod}: ${reason}`));
    const endpoints = asked.endpoints.filter((it) => page.silent.every((s) => s.pod !== it.name));
    asked = { ...asked, endpoints, silent: [] };
    from = page.next;
  }
  return { items: items.slice(0, limit), hasMore: items.length > limit, problems };
}

function format({ items, hasMore, problems }: ListedItems, nowMs: number): string {
  // A batch's id is long, and most Demands have neither label.
  const labels = (["kind", "batch"] as const).filter((name) => items.some((it) => it[name]));
  const rows = items.map((item) =>
    [
      item.ticket,
      item.demand,
      ...labels.map((name) => item[name] ?? "-"),
      item.pod,
      item.state,
      formatSeconds(Math.max(0, nowMs - item.createdAtMs)),
      String(item.attemptCount),
      item.worker ?? "-",
      item.idempotencyKey ?? item.orderingKey ?? item.uniqueKey ?? item.fairnessKey ?? "-",
      item.preview ?? "-",
      [item.code, item.message].filter(Boolean).join(": "),
    ].map(oneLine),
  );
  const head = [
    "TICKET",
    "DEMAND",
    ...labels.map((name) => name.toUpperCase()),
    "POD",
    "STATE",
    "AGE",
    "ATTEMPTS",
    "WORKER",
    "KEY",
    "REQUEST",
    "ERROR",
  ];
  const count = `${items.length} ${items.length === 1 ? "item" : "items"}`;
  const title = hasMore ? `the newest ${count}. Raise --limit to see more` : count;
  const table = rows.length === 0 ? [title] : formatSection(title, [head, ...rows]);
  return [...table, ...problems].join("\n");
}
