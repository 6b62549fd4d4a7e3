/** Parses the JSON bodies of requests. The payloads in them are not parsed. */
import { errorMessage } from "../../../runtime/error-message.ts";
import { propertyOf } from "../../../runtime/pure/unknown-value.ts";
import { jsonExcess } from "../../../runtime/pure/value-count.ts";
import { parseExactJson } from "../../contract/exact-json.ts";
import { JsonReader } from "../../contract/json-reader.ts";
import { payloadLimits } from "../../contract/payload-rules.ts";
import { ApiError } from "../problems/api-error.ts";
import { apiLimits } from "../limits.ts";

/** The limits of a body without its payloads. The depth allows for a payload inside a bulk add. */
const bodyLimits = { maxDepth: 110, maxValues: 100_000 } as const;

/** @returns undefined for an empty body. @throws {ApiError} INVALID_ARGUMENT. */
export function parseJsonBody(bytes: Buffer): unknown {
  if (bytes.length === 0) return undefined;
  const excess = jsonExcess(bytes, bodyLimits);
  if (excess !== undefined) throw refused(excess);
  try {
    return parseExactJson(bytes.toString("utf8"));
  } catch (error) {
    throw refused(`is no JSON: ${errorMessage(error)}`);
  }
}

/** Like `parseJsonBody`, but each `jobs[].request` is left as JSON bytes. */
export function parseBulkAddBody(bytes: Buffer): unknown {
  return parseAroundPayloads(bytes, { list: "jobs", member: "request" });
}

/** Like `parseJsonBody`, but each `settle[].complete` is left as JSON bytes. */
export function parseSettleBody(bytes: Buffer): unknown {
  return parseAroundPayloads(bytes, { list: "settle", member: "complete" });
}

/** The payloads of a body are at `LIST[].MEMBER`. */
interface PayloadPath {
  readonly list: string;
  readonly member: string;
}

/** Replaces each payload by its index, parses the rest, and puts the payloads back. */
function parseAroundPayloads(bytes: Buffer, path: PayloadPath): unknown {
  if (bytes.length === 0) return undefined;
  const excess = jsonExcess(bytes, { ...bodyLimits, maxValues: payloadLimits.maxValues });
  if (excess !== undefined) throw refused(excess);
  const payloads: Buffer[] = [];
  const rest: Buffer[] = [];
  let restFrom = 0;
  forEachPayload(bytes, path, (start, end) => {
    // The route's schema will refuse a longer list.
    if (payloads.length === apiLimits.maxBulkEntries) return;
    rest.push(bytes.subarray(restFrom, start), Buffer.from(String(payloads.length)));
    payloads.push(bytes.subarray(start, end));
    restFrom = end;
  });
  const body = parseJsonBody(Buffer.concat([...rest, bytes.subarray(restFrom)]));
  const entries = propertyOf(body, path.list);
  for (const entry of Array.isArray(entries) ? entries : []) {
    const index = propertyOf(entry, path.member);
    if (index === undefined) continue;
    Reflect.set(entry, path.member, typeof index === "number" ? payloads[index] : undefined);
  }
  return body;
}

function forEachPayload(
  bytes: Buffer,
  { list, member }: PayloadPath,
  visit: (start: number, end: number) => void,
): void {
  const json = new JsonReader(bytes);
  const inMember = (wanted: string, read: () => void): void => {
    if (json.kind() !== "object") json.skip();
    else json.object((name) => (name === wanted ? read() : json.skip()));
  };
  const payload = (): void => {
    const start = json.at;
    json.skip();
    visit(start, json.at);
  };
  try {
    inMember(list, () => {
      if (json.kind() !== "array") json.skip();
      else json.array(() => inMember(member, payload));
    });
  } catch (error) {
    throw refused(errorMessage(error));
  }
}

function refused(rule: string): ApiError {
  const detail = `The body ${rule}.`;
  return new ApiError("REFUSED", detail, { refusal: { code: "INVALID_ARGUMENT", detail } });
}
