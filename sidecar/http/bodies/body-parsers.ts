/** Body parsers: payloads and sessions are read as bytes, everything else as JSON with limits. */
import type { FastifyInstance, FastifyRequest } from "fastify";
import { parseJsonBody } from "./json-body.ts";
import { jsonMediaType, protobufMediaType, registeredProtobufMediaType } from "./media-type.ts";
import type { BudgetContext } from "../server/program-budget.ts";
import { readRequestBody } from "./read-body.ts";

/** For payload routes. The handler gets the bytes and converts them with the contract. */
export function acceptPayloads(app: FastifyInstance, context: BudgetContext): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(
    [jsonMediaType, protobufMediaType, registeredProtobufMediaType],
    (request: FastifyRequest) => readRequestBody(request, context),
  );
}

/** For routes that accept any bytes. The content type is not stored, so it is ignored. */
export function acceptBytes(app: FastifyInstance, context: BudgetContext): void {
  app.removeAllContentTypeParsers();
  app.addHook("onRequest", (request, _reply, done) => {
    delete request.headers["content-type"];
    done();
  });
  app.addContentTypeParser("*", (request: FastifyRequest) => readRequestBody(request, context));
}

/** For all other routes. An absent body becomes an empty object. */
export function acceptJson(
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
