/** Items and outcomes as JSON: results by the contract of their demand. */
import { jsonExcess } from "../../../runtime/pure/value-count.ts";
import { jsonBytes } from "../../http/json-bytes.ts";
import { apiLimits } from "../../http/limits.ts";
import { exactJsonText, parseExactJson } from "../../contract/exact-json.ts";
import type {
  ApplicationErrorView,
  DeadLetterView,
  ItemView,
  OutcomeView,
  ProgressView,
  WorkService,
} from "../work-service.ts";

/** An application error; `details` as a JSON value. */
export interface ApplicationErrorJson {
  readonly code: string;
  readonly message: string;
  readonly retryable: boolean;
  readonly details?: unknown;
}

/** An item as its producer reads it. */
export interface ItemJson {
  readonly ticket: string;
  readonly demand: string;
  readonly state: string;
  readonly attempts: { readonly acquired: number; readonly failed: number };
  readonly priority: number;
  /** RFC 3339. */
  readonly createdAt: string;
  readonly provider?: string;
  /** Of the attempt that runs, once it was told. */
  readonly progress?: ProgressView;
  readonly outcome?: OutcomeJson;
  /** Of a dead item: the path whose `POST` starts its next run. */
  readonly redrive?: string;
  /** Of a dead item that was read by its ticket, as the two below. */
  readonly request?: Uint8Array;
  /** Base64, when the contract is no longer configured or the JSON would be too long. */
  readonly requestProtobuf?: string;
  readonly errors?: DeadLetterView["errors"];
}

/** What a run came to: `result`, `error` or `system` is there. */
export interface OutcomeJson {
  readonly run: number;
  /** The response message by the protobuf JSON mapping, as UTF-8. */
  readonly result?: Uint8Array;
  /** The same of the result. */
  readonly resultProtobuf?: string;
  readonly error?: ApplicationErrorJson;
  readonly system?: { readonly code: string; readonly message: string };
}

/**
 * Longest text of an item, bytes. Control characters take six times as much as in the message;
 * beyond it payloads are told in base64, which takes a third more.
 */
const longestText = 33_554_432;

/** Where the contract of a result is found. */
type Contracts = Pick<WorkService, "contractOf">;

/** Texts of items: hundreds may wait for the same one, or read it on a stream. */
const smallTexts = new WeakMap<ItemView, Buffer>();

/** Only the last large text is kept. No budget counts it, and its view may live for long. */
let lastLargeText = new WeakMap<ItemView, Buffer>();

/** The JSON text of an item. Cost: as `itemJson`, once for all that ask for one view in a row. */
export function itemJsonText(item: ItemView, contracts: Contracts): Buffer {
  const text = smallTexts.get(item) ?? lastLargeText.get(item) ?? newText(item, contracts);
  if (text.length <= apiLimits.uncountedBytes) smallTexts.set(item, text);
  else lastLargeText = new WeakMap([[item, text]]);
  return text;
}

function newText(item: ItemView, contracts: Contracts): Buffer {
  const text = jsonBytes(itemJson(item, contracts));
  if (text.length <= longestText) return text;
  return jsonBytes(itemJson(item, { contractOf: () => undefined }));
}

/** The size of the item's binary payloads, an estimate for that of its JSON. */
export function payloadBytesOf({ outcome, deadLetter }: ItemView): number {
  const resultBytes = outcome?.kind === "result" ? outcome.result.length : 0;
  return resultBytes + (deadLetter?.request.length ?? 0);
}

/** @returns the JSON form. Cost: decodes the result, or a dead item's request. */
function itemJson(item: ItemView, contracts: Contracts): ItemJson {
  const { ticket, demand, state, attempts, priority, provider, progress, outcome } = item;
  const { deadLetter } = item;
  return {
    ticket,
    demand,
    state,
    attempts: { acquired: attempts.acquired, failed: attempts.failed },
    priority,
    createdAt: new Date(item.createdAtMs).toISOString(),
    provider,
    progress,
    ...(outcome === undefined ? {} : { outcome: outcomeJson(outcome, demand, contracts) }),
    ...(state === "dead" ? { redrive: `/v1/items/${ticket}/redrive` } : {}),
    ...(deadLetter === undefined ? {} : deadLetterJson(deadLetter, demand, contracts)),
  };
}

function deadLetterJson(
  { request, errors }: DeadLetterView,
  demand: string,
  contracts: Contracts,
): Pick<ItemJson, "request" | "requestProtobuf" | "errors"> {
  const decoded = contracts.contractOf("demand", demand)?.request.decodeToJson(request);
  return decoded?.ok === true
    ? { request: decoded.value, errors }
    : { requestProtobuf: Buffer.from(request).toString("base64"), errors };
}

function outcomeJson(outcome: OutcomeView, demand: string, contracts: Contracts): OutcomeJson {
  const { run } = outcome;
  switch (outcome.kind) {
    case "result": {
      const decoded = contracts.contractOf("demand", demand)?.response.decodeToJson(outcome.result);
      return decoded?.ok === true
        ? { run, result: decoded.value }
        : { run, resultProtobuf: Buffer.from(outcome.result).toString("base64") };
    }
    case "error":
      return { run, error: applicationErrorJson(outcome.error) };
    case "system":
      return { run, system: outcome.system };
    default: {
      const never: never = outcome;
      return never;
    }
  }
}

function applicationErrorJson(error: ApplicationErrorView): ApplicationErrorJson {
  const { code, message, retryable, details } = error;
  return {
    code,
    message,
    retryable,
    ...(details === "" ? {} : { details: parsedOrText(details) }),
  };
}

/** Levels of nesting that `JSON.stringify` writes without running out of stack. */
const detailsLimits = { maxDepth: 100, maxValues: Infinity };

/** Details come from another program: what is no JSON, or too deep, is shown as the text it is. */
function parsedOrText(details: string): unknown {
  if (jsonExcess(Buffer.from(details), detailsLimits) !== undefined) return details;
  try {
    return Buffer.from(exactJsonText(parseExactJson(details)));
  } catch {
    return details;
  }
}
