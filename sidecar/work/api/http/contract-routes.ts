/** The routes that show a contract, so that programs can compare their generated code with it. */
import type { FastifyInstance } from "fastify";
import type { ResolvedContract } from "../../../contract/contract.ts";
import {
  responseObject,
  jsonResponse,
  problemResponses,
} from "../../../http/bodies/response-schemas.ts";
import { type WorkContext, contractOf } from "./work-context.ts";
import { sendProblem } from "../../../http/problems/problem.ts";
import { closedObject, nameSchema } from "../../../http/bodies/schemas.ts";

const text = { type: "string" } as const;

const contractSchema = responseObject({
  request: { ...text, description: "Full name of the request message, or `json:NAME`." },
  response: { ...text, description: "Full name of the response message, or `json:NAME`." },
  version: { ...text, description: "Changes when the messages change." },
  descriptorSet: {
    ...text,
    description:
      "The compiled .proto files (a FileDescriptorSet) in base64. Empty for a JSON contract.",
  },
});

/** Identifies the contract's current messages. A pulled job has it in `Spillway-Contract`. */
export function versionOf(contract: ResolvedContract): string {
  return Buffer.from(contract.hash).toString("hex");
}

function contractRoute(
  app: FastifyInstance,
  { node }: WorkContext,
  owner: "demand" | "capability",
): void {
  const isDemand = owner === "demand";
  app.route<{ Params: Record<typeof owner, string> }>({
    method: "GET",
    url: `/v1/${isDemand ? "demands" : "capabilities"}/:${owner}/contract`,
    schema: {
      tags: [isDemand ? "Work, producer side" : "Work, worker side"],
      operationId: isDemand ? "getDemandContract" : "getCapabilityContract",
      summary: `The message types of a ${isDemand ? "Demand" : "Capability"}. Compare your generated code with them.`,
      params: closedObject({ [owner]: nameSchema }, [owner]),
      response: {
        200: jsonResponse("The contract.", contractSchema),
        ...problemResponses(isDemand ? "UNKNOWN_DEMAND" : "UNKNOWN_CAPABILITY"),
      },
    },
    handler: async (request, reply) => {
      const found = contractOf(node.work, owner, request.params[owner]);
      if (!found.ok) return sendProblem(reply, found.refusal);
      const contract = found.value;
      return reply.send({
        request: contract.request.typeName,
        response: contract.response.typeName,
        version: versionOf(contract),
        descriptorSet: Buffer.from(contract.descriptorSet).toString("base64"),
      });
    },
  });
}

export function contractRoutes(app: FastifyInstance, context: WorkContext): void {
  contractRoute(app, context, "demand");
  contractRoute(app, context, "capability");
}
