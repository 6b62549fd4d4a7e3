/** Parses the JSON bodies of requests. The payloads in them are not parsed. */
import { errorText } from "../../runtime/error-text.ts";
import { jsonExcess } from "../../runtime/pure/value-count.ts";
import { parseExactJson } from "../contract/exact-json.ts";
import { JsonReader } from "../contract/json-reader.ts";
import { payloadLimits } from "../contract/payload-rules.ts";
import { ApiError } from "./api-error.ts";
import { apiLimits } from "./limits.ts";

/** Of a body without its payloads. The depth is that of a payload, inside a batch. */
const bodyLimits = { maxDepth: 110, maxValues: 100_000 } as const;

/** @returns undefined for an empty body. @throws {ApiError} INVALID_ARGUMENT. */
export function parseJsonBody(bytes: Buffer, parse = parseExactJson): unknown {
  if (bytes.length === 0) return undefined;
  const excess = jsonExcess(bytes, bodyLimits);
  if (excess !== undefined) throw refused(excess);
  try {
    return parse(bytes.toString("utf8"));
  } catch (error) {
    throw refused(`is no JSON: ${errorText(error)}`);
  }
}

/** As `parseJsonBody`, but each `items[].request` stays the bytes of its JSON. */
export function parseBatchBody(bytes: Buffer): unknown {
  const excess = jsonExcess(bytes, { ...bodyLimits, maxValues: payloadLimits.maxValues });
  if (excess !== undefined) throw refused(excess);
  const requests: Buffer[] = [];
  const rest: Buffer[] = [];
  let restFrom = 0;
  eachRequest(bytes, (start, end) => {
    // The schema refuses a batch that has more.
    if (requests.length === apiLimits.batchItems) return;
    rest.push(bytes.subarray(restFrom, start), Buffer.from(String(requests.length)));
    requests.push(bytes.subarray(start, end));
    restFrom = end;
  });
  const withRequest = (name: string, value: unknown): unknown =>
    name === "request" && typeof value === "number" ? (requests[value] ?? value) : value;
  const envelope = Buffer.concat([...rest, bytes.subarray(restFrom)]);
  return parseJsonBody(envelope, (text) => JSON.parse(text, withRequest));
}

function eachRequest(bytes: Buffer, visit: (start: number, end: number) => void): void {
  const json = new JsonReader(bytes);
  const inMember = (wanted: string, read: () => void): void => {
    if (json.kind() !== "object") json.skip();
    else json.object((name) => (name === wanted ? read() : json.skip()));
  };
  const request = (): void => {
    const start = json.at;
    json.skip();
    visit(start, json.at);
  };
  try {
    inMember("items", () => {
      if (json.kind() !== "array") json.skip();
      else json.array(() => inMember("request", request));
    });
  } catch (error) {
    if (bytes.length > 0) throw refused(errorText(error));
  }
}

function refused(rule: string): ApiError {
  const detail = `The body ${rule}.`;
  return new ApiError("REFUSED", detail, { refusal: { code: "INVALID_ARGUMENT", detail } });
}
