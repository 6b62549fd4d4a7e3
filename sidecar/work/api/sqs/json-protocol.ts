/** The protocol of current SDKs. Source: Smithy 2.0, "AWS JSON 1.0 protocol". */
import { jsonExcess } from "../../../../runtime/pure/value-count.ts";
import type { ResponseBody } from "../../../http/server/program-budget.ts";
import { SqsError } from "./sqs-error.ts";

/** A wire format. Requests and results have the shapes of the JSON protocol in both. */
export interface Protocol {
  readonly mediaType: string;
  /** It may overwrite the body. @throws {SqsError} if the body is malformed. */
  decode(body: Buffer): unknown;
  encode(action: string, result: object, requestId: string): ResponseBody;
  encodeError(error: SqsError, requestId: string): ResponseBody;
}

/** A batch of ten messages with a hundred attributes each stays below these. */
export const requestLimits = { maxDepth: 8, maxValues: 10_000 } as const;

export const jsonProtocol: Protocol = {
  mediaType: "application/x-amz-json-1.0",
  decode(body) {
    const excess = jsonExcess(body, requestLimits);
    if (excess !== undefined) throw new SqsError("InvalidParameterValue", `The request ${excess}.`);
    try {
      return body.length === 0 ? {} : (JSON.parse(body.toString()) as unknown);
    } catch {
      throw new SqsError("InvalidParameterValue", "The request is not valid JSON.");
    }
  },
  encode: (_action, result) => Buffer.from(JSON.stringify(result)),
  encodeError: ({ type, message }) =>
    Buffer.from(JSON.stringify({ __type: `com.amazonaws.sqs#${type}`, message })),
};
