import type { Socket } from "node:net";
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
import { itemStateSchema } from "./item-schemas.ts";

interface BatchEntry {
  /** The unparsed JSON, as `parseBatchBody` leaves it. */
  readonly request: Uint8Array;
  readonly options?: AddOptionsInput;
}

type EntryResponse =
  | { readonly ticket: string; readonly state: string }
  | { readonly problem: ProblemBody };

/** Adds up to 1,000 items in order, and responds with a ticket or a problem for each. */
export function batchRoute(app: FastifyInstance, context: WorkContext): void {
  app.route<{ Params: { demand: string }; Body: { items: readonly BatchEntry[] } }>({
    method: "POST",
    url: "/v1/demands/:demand/items/batch",
    bodyLimit: apiLimits.jsonBodyBytes,
    schema: {
      tags: ["Work, producer side"],
      operationId: "addItems",
      summary: "Adds several items. Each gets its own ticket or error.",
      params: closedObject({ demand: nameSchema }, ["demand"]),
      body: closedObject(
        {
          items: {
            type: "array",
            minItems: 1,
            maxItems: apiLimits.batchItems,
            items: closedObject(
              { request: { description: "The request message." }, options: addOptionsSchema },
              ["request"],
            ),
          },
        },
        ["items"],
      ),
      response: {
        200: jsonResponse(
          "One entry for each item, in order.",
          responseObject({
            items: {
              type: "array",
              items: {
                type: "object",
                description: "Has `ticket` and `state`, or `problem`.",
                properties: {
                  ticket: { type: "string" },
                  state: itemStateSchema,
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
      const target = { demand, codec: contract.value.request };
      return reply.send({ items: await addEntries(context, reply, target, request.body.items) });
    },
  });
}

async function addEntries(
  context: WorkContext,
  reply: FastifyReply,
  target: Pick<EntryContext, "demand" | "codec">,
  entries: readonly BatchEntry[],
): Promise<EntryResponse[]> {
  const { socket } = reply.request;
  let isDisconnected = false;
  let wait: AbortController | undefined;
  onClientGone(reply, () => {
    isDisconnected = true;
    wait?.abort();
  });
  const items: EntryResponse[] = [];
  for (const [index, entry] of entries.entries()) {
    wait = new AbortController();
    const at = `items[${String(index)}]`;
    items.push(await addEntry(context, { ...target, at, wait, socket }, entry));
    // The client has disconnected. Items that were already added stay in the queue.
    if (isDisconnected) break;
  }
  return items;
}

interface EntryContext {
  readonly demand: string;
  readonly codec: PayloadCodec;
  readonly at: string;
  readonly wait: AbortController;
  readonly socket: Socket;
}

async function addEntry(
  context: WorkContext,
  entryContext: EntryContext,
  entry: BatchEntry,
): Promise<EntryResponse> {
  const { demand, codec, at, wait, socket } = entryContext;
  const options = addOptionsOfJson(entry.options ?? {}, `${at}.options`);
  if (!options.ok) return { problem: problemBody(options.refusal) };
  const payload = payloadFromJson(codec, entry.request, `${at}.request`);
  if (!payload.ok) return { problem: problemBody(payload.refusal) };
  const added = await addWithTimeout(context, socket, wait, (signal) =>
    context.node.work.add(demand, payload.value, options.value, signal),
  );
  return added.ok
    ? { ticket: added.value.ticket, state: added.value.state }
    : { problem: problemBody(added.refusal) };
}
