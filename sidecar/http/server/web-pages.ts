import type { FastifyInstance, FastifyRequest } from "fastify";
import { mayBeWebPage } from "../../../runtime/web-pages.ts";
import { sendProblem } from "../problems/problem.ts";

/**
 * Responds `FORBIDDEN` to requests from web pages in a local browser.
 * @param isReachable whether a web page could have reached the address on which the request
 *   arrived.
 */
export function refuseWebPages(
  app: FastifyInstance,
  isReachable: (request: FastifyRequest) => boolean = () => true,
): void {
  app.addHook("onRequest", async (request, reply) => {
    if (!mayBeWebPage(request.headers) || !isReachable(request)) return undefined;
    const detail = "This listener is for programs of this machine. Call it by its IP address.";
    return sendProblem(reply, { code: "FORBIDDEN", detail });
  });
}
