/** The routes of the operations listener behind `spillway ring`. */
import type { FastifyInstance } from "fastify";
import { sendProblem } from "../http/problems/problem.ts";
import { closedObject, nameSchema } from "../http/bodies/schemas.ts";
import type { NodeService } from "../node/ports.ts";
import type { MembershipRequest } from "../sessions/membership/ring-admin.ts";

const body = closedObject(
  {
    type: { enum: ["init", "add", "remove"] },
    names: { type: "array", minItems: 1, maxItems: 64, items: { type: "string", maxLength: 63 } },
  },
  ["type", "names"],
);

export function ringRoutes(app: FastifyInstance, node: NodeService): void {
  app.get("/v1/rings", async () => ({ rings: (node.rings?.() ?? []).map((it) => it.status) }));
  app.post<{ Params: { tier: string }; Body: MembershipRequest }>(
    "/v1/rings/:tier/changes",
    { schema: { params: closedObject({ tier: nameSchema }, ["tier"]), body } },
    async ({ params: { tier }, body: request }, reply) => {
      const ring = node.rings?.().find(({ status }) => status.tier === tier);
      if (ring !== undefined) return { problem: await ring.change(request), ring: ring.status };
      const detail = `This is not a relief node of a SessionTier ${tier}. Check the name.`;
      return sendProblem(reply, { code: "UNKNOWN_TIER", detail });
    },
  );
}
