/** How bodies are taken: payloads and sessions as bytes, everything else as bounded JSON. */
import type { FastifyInstance, FastifyRequest } from "fastify";
import { jsonExcess } from "../../runtime/pure/json-depth.ts";
import { parseExactJson } from "../contract/exact-json.ts";
import { ApiError } from "./api-error.ts";
import { jsonMediaType, protobufMediaType, registeredProtobufMediaType } from "./media-type.ts";
import type { BudgetContext } from "./program-budget.ts";
import { readRequestBody } from "./read-body.ts";
import { errorText } from "../../runtime/error-text.ts";

/** Levels of nesting of a JSON body: those of a payload, inside those of a batch. */
const maxBodyDepth = 110;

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
  app.addHook("onRequest", async (request) => {
    delete request.headers["content-type"];
  });
  app.addContentTypeParser("*", (request: FastifyRequest) => readRequestBody(request, context));
}

/** Other routes: JSON; an absent body is an empty object. */
export function takeJson(app: FastifyInstance, context: BudgetContext): void {
  app.removeAllContentTypeParsers();
  app.addContentTypeParser(jsonMediaType, async (request: FastifyRequest) =>
    parseJson(await readRequestBody(request, context)),
  );
  app.addHook("preValidation", async (request) => {
    request.body ??= {};
  });
}

function parseJson(bytes: Buffer): unknown {
  if (bytes.length === 0) return undefined;
  const excess = jsonExcess(bytes, { maxDepth: maxBodyDepth });
  if (excess !== undefined) throw refused(excess);
  try {
    return parseExactJson(bytes.toString("utf8"));
  } catch (error) {
    throw refused(`is no JSON: ${errorText(error)}`);
  }
}

function refused(rule: string): ApiError {
  const detail = `The body ${rule}.`;
  return new ApiError("REFUSED", detail, { refusal: { code: "INVALID_ARGUMENT", detail } });
}
