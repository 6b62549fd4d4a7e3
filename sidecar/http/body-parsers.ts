/** How bodies are taken: payloads and sessions as bytes, everything else as bounded JSON. */
import type { FastifyInstance, FastifyRequest } from "fastify";
import { parseJsonBody } from "./json-body.ts";
import { jsonMediaType, protobufMediaType, registeredProtobufMediaType } from "./media-type.ts";
import type { BudgetContext } from "./program-budget.ts";
import { readRequestBody } from "./read-body.ts";

/** Payload routes: the handler gets the bytes and converts them by the contract. */
export function takePayloads(app: FastifyInstance, context: BudgetContext): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(
    [jsonMediaType, protobufMediaType, registeredProtobufMediaType],
    (request: FastifyRequest) => readRequestBody(request, context),
  );
}

/** Routes that take any bytes: their type is not kept, so it is not looked at either. */
export function takeBytes(app: FastifyInstance, context: BudgetContext): void {
  app.removeAllContentTypeParsers();
  app.addHook("onRequest", (request, _reply, done) => {
    delete request.headers["content-type"];
    done();
  });
  app.addContentTypeParser("*", (request: FastifyRequest) => readRequestBody(request, context));
}

/** Other routes: JSON; an absent body is an empty object. */
export function takeJson(
  app: FastifyInstance,
  context: BudgetContext,
  parse: (body: Buffer) => unknown = parseJsonBody,
): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(jsonMediaType, async (request: FastifyRequest) =>
    parse(await readRequestBody(request, context)),
  );
  app.addHook("preValidation", (request, _reply, done) => {
    request.body ??= {};
    done();
  });
}
