/** Why a program gets a session, or does not, at this pod: without its value. */
import type { FastifyInstance } from "fastify";
import { answerObject, jsonAnswer, problemAnswers } from "../../http/answer-schemas.ts";
import { sendProblem } from "../../http/problem.ts";
import { closedObject, nameSchema } from "../../http/schemas.ts";
import type { SessionContext, SessionView, TierSessions } from "../session-service.ts";
import { sessionTextOf } from "../session-checks.ts";
import { scopeSchema } from "./session-input.ts";

const text = { type: "string" } as const;

/** Who has it, in words. */
const places: Readonly<Record<`${TierSessions["scope"]}, ${SessionView["source"]}`, string>> = {
  "every pod, front": "This pod has a copy of the session, and its programs read the copy.",
  "every pod, relief": "The pods that keep the sessions have it. This pod had no copy until now.",
  "this pod only, front": "The session is in the table of this pod. Other pods do not have it.",
  "this pod only, relief": "The session is in the table of this pod. Other pods do not have it.",
};

/** Adds the route. The id is in the body: paths stand in logs. */
export function explainSessionRoute(app: FastifyInstance, { node }: SessionContext): void {
  app.route<{ Params: { tier: string }; Body: { readonly id: string } }>({
    method: "POST",
    url: "/v1/tiers/:tier/explanations",
    schema: {
      tags: ["Sessions"],
      operationId: "explainSession",
      summary: "Says whether the programs of this pod can read a session, and why.",
      params: closedObject({ tier: nameSchema }, ["tier"]),
      body: closedObject({ id: text }, ["id"]),
      response: {
        200: jsonAnswer(
          "Whether the session is there, and why.",
          answerObject({ isThere: { type: "boolean" }, message: text, scope: scopeSchema }),
        ),
        ...problemAnswers("INVALID_ARGUMENT", "UNKNOWN_TIER", "UNSUPPORTED_MEDIA_TYPE"),
      },
    },
    handler: async ({ params, body: { id } }, reply) => {
      const checked = sessionTextOf(id, "id");
      if (!checked.ok) return sendProblem(reply, checked.refusal);
      const tier = node.sessions.sessions(params.tier);
      if (!tier.ok) return sendProblem(reply, tier.refusal);
      const { scope } = tier.value;
      const found = await tier.value.read(id);
      if (!found.ok) {
        return reply.send({ isThere: false, message: found.refusal.detail, scope });
      }
      const { source, ttlMs } = found.value;
      const ends = `It ends in ${String(Math.ceil(ttlMs / 1_000))} s if nobody uses it.`;
      return reply.send({
        isThere: true,
        message: `${places[`${scope}, ${source}`]} ${ends}`,
        scope,
      });
    },
  });
}
