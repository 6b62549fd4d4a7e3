import type { FastifyInstance, FastifyReply } from "fastify";
import type { PayloadCodec } from "../../../contract/contract.ts";
import { type WorkContext, contractOf } from "./work-context.ts";
import {
  type AddOptionsInput,
  addOptionsOfJson,
  addOptionsSchema,
  addWithTimeout,
} from "./add-options.ts";
import { onClientGone } from "../../../http/server/client-gone.ts";
import { apiLimits } from "../../../http/limits.ts";
import { payloadFromJson } from "../../../http/bodies/payload.ts";
import { problemBody, type ProblemBody, sendProblem } from "../../../http/problems/problem.ts";
import {
  responseObject,
  jsonResponse,
  problemResponses,
} from "../../../http/bodies/response-schemas.ts";
import { closedObject, nameSchema } from "../../../http/bodies/schemas.ts";
import type { Result } from "../../../refusals/refusal.ts";
import { jobStateSchema } from "./job-schemas.ts";

interface BulkEntry {
  /** The unparsed JSON, as `parseBulkAddBody` leaves it. */
  readonly request: Uint8Array;
  readonly options?: AddOptionsInput;
}

interface Added {
  readonly id: string;
  readonly state: string;
}

type EntryResponse = Added | { readonly problem: ProblemBody };

/**
 * The adds in flight of all bulk adds of one Demand. They share it, because a window for each bulk
 * add would let a few of them exceed the queue's limits on pending adds, and be refused.
 */
interface Window {
  adds: number;
  bytes: number;
}

interface Target {
  readonly demand: string;
  readonly codec: PayloadCodec;
  readonly window: Window;
}

interface PendingEntry {
  /** Aborting it withdraws the add, if that still waits. */
  readonly wait: AbortController;
  readonly added: Promise<Result<Added>>;
}

/** Adds up to 1,000 jobs in order, and responds with an id or a problem for each. */
export function bulkAddRoute(app: FastifyInstance, context: WorkContext): void {
  const windows = new Map<string, Window>();
  app.route<{ Params: { demand: string }; Body: { jobs: readonly BulkEntry[] } }>({
    method: "POST",
    url: "/v1/demands/:demand/jobs/bulk",
    bodyLimit: apiLimits.jsonBodyBytes,
    schema: {
      tags: ["Work, producer side"],
      operationId: "addJobs",
      summary: "Adds several jobs, in order. Each gets its own id or error.",
      params: closedObject({ demand: nameSchema }, ["demand"]),
      body: closedObject(
        {
          jobs: {
            type: "array",
            minItems: 1,
            maxItems: apiLimits.maxBulkEntries,
            items: closedObject(
              { request: { description: "The request message." }, options: addOptionsSchema },
              ["request"],
            ),
          },
        },
        ["jobs"],
      ),
      response: {
        200: jsonResponse(
          "One entry for each job, in order.",
          responseObject({
            jobs: {
              type: "array",
              items: {
                type: "object",
                description: "Has `id` and `state`, or `problem`.",
                properties: {
                  id: { type: "string" },
                  state: jobStateSchema,
                  problem: { type: "object" },
                },
              },
            },
          }),
        ),
        ...problemResponses("UNKNOWN_DEMAND", "PAYLOAD_TOO_LARGE", "UNSUPPORTED_MEDIA_TYPE"),
      },
    },
    handler: async (request, reply) => {
      const { demand } = request.params;
      const contract = contractOf(context.node.work, "demand", demand);
      if (!contract.ok) return sendProblem(reply, contract.refusal);
      const window = windows.get(demand) ?? { adds: 0, bytes: 0 };
      windows.set(demand, window);
      const target = { demand, codec: contract.value.request, window };
      return reply.send({ jobs: await addEntries(context, reply, target, request.body.jobs) });
    },
  });
}

/**
 * Starts the adds in order without waiting for their replies, so that one round trip to the backup
 * commits many. The queue accepts them in that order, also if they wait for capacity. A bulk add
 * always has one add in flight, and more while they fit into the window.
 */
async function addEntries(
  context: WorkContext,
  reply: FastifyReply,
  target: Target,
  entries: readonly BulkEntry[],
): Promise<EntryResponse[]> {
  const jobs: EntryResponse[] = [];
  const pending: PendingEntry[] = [];
  let isDisconnected = false;
  onClientGone(reply, () => {
    isDisconnected = true;
    // The newest goes first. Otherwise a small add could overtake a large one that was withdrawn.
    for (const { wait } of pending.toReversed()) wait.abort();
  });
  // An entry's timeout starts when it is the oldest, so a queue that moves takes the whole bulk
  // add.
  const finish = async ({ wait, added }: PendingEntry): Promise<void> => {
    const result = await addWithTimeout(context, reply.request.socket, wait, () => added);
    pending.shift();
    jobs.push(result.ok ? result.value : { problem: problemBody(result.refusal) });
  };
  for (const [index, entry] of entries.entries()) {
    while (pending[0] !== undefined && !fits(target.window, entry)) await finish(pending[0]);
    // Jobs that were already added stay in the queue.
    if (isDisconnected) break;
    const wait = new AbortController();
    pending.push({ wait, added: addEntry(context, target, { ...entry, index }, wait.signal) });
  }
  while (pending[0] !== undefined) await finish(pending[0]);
  return jobs;
}

function fits({ adds, bytes }: Window, { request }: BulkEntry): boolean {
  return adds < apiLimits.bulkWindowAdds && bytes + request.length <= apiLimits.bulkWindowBytes;
}

function addEntry(
  { node }: WorkContext,
  { demand, codec, window }: Target,
  entry: BulkEntry & { readonly index: number },
  signal: AbortSignal,
): PendingEntry["added"] {
  const at = `jobs[${String(entry.index)}]`;
  const options = addOptionsOfJson(entry.options ?? {}, `${at}.options`);
  if (!options.ok) return Promise.resolve(options);
  const payload = payloadFromJson(codec, entry.request, `${at}.request`);
  if (!payload.ok) return Promise.resolve(payload);
  const caller = { withoutOutcome: true, signal };
  const added = node.work.add(demand, payload.value, options.value, caller);
  window.adds += 1;
  window.bytes += entry.request.length;
  return added.finally(() => {
    window.adds -= 1;
    window.bytes -= entry.request.length;
  });
}
