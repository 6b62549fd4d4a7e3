/**
 * Settlements over HTTP: `complete`, `fail`, `reject`, `release` and `heartbeat`.
 *
 * A worker sends one to `/v1/leases/LEASE/NAME`, or many in the list `settle` of a bulk call or a
 * pull. An entry of that list is `{ "lease": LEASE, NAME: BODY }`, with the body that the single
 * route takes. Its `cost` is that route's header `Spillway-Cost`.
 * All three ways come through `Settler`, so they share their validation and errors.
 *
 * Entries are independent. One that is refused, even by its schema, gets an error at its position
 * in the response, and the others take effect. So a message that is too long for `fail` does not
 * lose the results that travel with it. The whole call is refused only if its body cannot be read.
 * An entry that is repeated gets the same response and changes nothing.
 */
import type { FastifyContextConfig, FastifyRequest } from "fastify";
import type { PayloadCodec } from "../../../contract/contract.ts";
import { formatExactJson } from "../../../contract/exact-json.ts";
import { parseDurationField } from "../../../http/bodies/duration-field.ts";
import { checkBodyPart } from "../../../http/problems/error-refusal.ts";
import { apiLimits } from "../../../http/limits.ts";
import { payloadFromJson, redactedDetail } from "../../../http/bodies/payload.ts";
import { problemBody, type ProblemBody } from "../../../http/problems/problem.ts";
import type { Result } from "../../../refusals/refusal.ts";
import { afterOtherRequests } from "../../../http/server/request-batching.ts";
import { closedObject } from "../../../http/bodies/schemas.ts";
import type {
  ApplicationErrorInfo,
  FinalSettlement,
  Settlement,
  SettlementResult,
} from "../../service/work-service.ts";
import { validateCost } from "../../core/field-validation.ts";
import { validateDemandPause } from "../../worker/long-waits.ts";
import { costInJson, realCostSchema } from "./cost-schemas.ts";
import { applicationErrorSchema, jobStateSchema } from "./job-schemas.ts";
import type { PresenceRegistry } from "./presence-registry.ts";
import { parseSleep, parseWaitField, unknownKind } from "./releases.ts";
import { contractOf, type WorkContext } from "./work-context.ts";

/** Leases are opaque to clients. */
export const leaseSchema = {
  type: "string",
  pattern: "^[A-Za-z0-9_-]+([.][A-Za-z0-9_-]+)?$",
  maxLength: apiLimits.tokenLength,
} as const;

/** The bodies of the settlements that carry no payload. */
export const settlementSchemas = {
  fail: closedObject({
    retryable: { type: "boolean", default: true },
    delay: {
      type: "string",
      maxLength: 64,
      description:
        "Delay before the next attempt, such as 30s. Default: `retry.backoff` of the Demand.",
    },
    pauseTenant: {
      type: "string",
      maxLength: 64,
      description:
        "No job with this job's tenant starts for this long, such as 30s, and a " +
        "retryable attempt is not counted. Use it for a 429 of another API. Jobs without a " +
        "tenant share one. At most 366 days.",
    },
    pauseDemand: {
      type: "string",
      maxLength: 64,
      description:
        "No job of the Demand whose cost is above 0 starts for this long, and a retryable " +
        "attempt is not counted. Use it for a 429 of an API that all tenants share. At most 7 days.",
    },
    error: applicationErrorSchema,
  }),
  reject: closedObject({ error: applicationErrorSchema }),
  release: closedObject({
    reason: { type: "string", maxLength: 4_096 },
    sleep: {
      type: "string",
      maxLength: 64,
      description:
        "The job comes back after this time, such as 1h, at most 366 days. It keeps its ordering key.",
    },
    unknownKind: {
      type: "boolean",
      description:
        "The program has no code for the job's `kind`. The job comes back after a backoff, and " +
        "`spillway status` names the kind after a minute.",
    },
  }),
  heartbeat: closedObject({
    progress: {
      type: "string",
      maxLength: apiLimits.progressLength,
      description:
        "One line such as `120 of 500 pages`. `spillway explain` and `spillway status` show it.",
    },
  }),
} as const;

/** The name of a settlement that carries no payload. */
export type SettlementName = keyof typeof settlementSchemas;

/** Any of `settlementSchemas`, after it was checked. */
export interface SettlementBody {
  readonly retryable?: boolean;
  readonly delay?: string;
  readonly pauseTenant?: string;
  readonly pauseDemand?: string;
  readonly error?: {
    readonly code?: string;
    readonly message?: string;
    readonly details?: unknown;
    readonly stack?: string;
  };
  readonly reason?: string;
  readonly sleep?: string;
  readonly unknownKind?: boolean;
  readonly progress?: string;
}

/** The lease that is settled, and what its attempt has really cost. */
export interface SettledLease {
  readonly lease: string;
  readonly cost?: number | undefined;
}

/** An entry of `settle`. `complete` is the bytes of its JSON, as `parseSettleBody` leaves it. */
export type SettleEntry = SettledLease & { readonly complete?: Uint8Array } & {
  readonly [Name in SettlementName]?: SettlementBody;
};

/** The response to an entry of `settle`. */
export type SettleResponse = SettlementResult | { readonly problem: ProblemBody };

const entryNames = ["complete", "fail", "reject", "release", "heartbeat"] as const;

const entrySchema = closedObject(
  {
    lease: leaseSchema,
    cost: { ...realCostSchema, ...costInJson },
    complete: { description: "The response message." },
    ...settlementSchemas,
  },
  ["lease"],
);

/** The response to a settlement that took effect. */
export const settledSchema = {
  type: "object",
  required: ["state", "cancelled"],
  properties: {
    state: jobStateSchema,
    cancelled: {
      type: "boolean",
      description: "If true, the producer has cancelled the job. Stop the work.",
    },
  },
} as const;

/** The responses to the entries of `settle`. */
export const settledListSchema = {
  type: "array",
  description: "One entry for each entry of `settle`, in order.",
  items: {
    type: "object",
    description: "Has `state` and `cancelled`, or `problem`.",
    properties: { ...settledSchema.properties, problem: { type: "object" } },
  },
} as const;

/**
 * Describes a body with the list `settle`.
 * @returns the schema for the route, which leaves the entries to `Settler`, and the route's
 *   `config`, which shows them in the OpenAPI document.
 */
export function bodyWithSettle(
  others: Readonly<Record<string, object>>,
  required: readonly string[] = [],
): { readonly schema: object; readonly config: FastifyContextConfig } {
  const list = {
    type: "array",
    maxItems: apiLimits.maxBulkEntries,
    description:
      "Each entry has `lease`, and exactly one of `complete`, `fail`, `reject`, `release` and " +
      "`heartbeat`, with the body of that call.",
  };
  const bodyOf = (settle: object): object => closedObject({ ...others, settle }, required);
  const body = bodyOf({ ...list, items: entrySchema });
  return {
    schema: bodyOf(list),
    config: { swaggerTransform: ({ schema, url }) => ({ schema: { ...schema, body }, url }) },
  };
}

/** Passes the settlements of HTTP workers to the work service. */
export class Settler {
  readonly #node: WorkContext["node"];
  readonly #presences: PresenceRegistry;

  constructor(node: WorkContext["node"], presences: PresenceRegistry) {
    this.#node = node;
    this.#presences = presences;
  }

  /** @param encode checks the result against the contract. If it refuses, the lease is kept. */
  complete(
    { lease, cost }: SettledLease,
    encode: (codec: PayloadCodec) => Result<Uint8Array>,
  ): Promise<Result<SettlementResult>> {
    const { work } = this.#node;
    const capability = work.capabilityOfLease(lease);
    // No Capability holds the lease, so the service refuses any settlement and says why.
    if (capability === undefined) return this.#send(lease, { kind: "heartbeat" });
    const contract = contractOf(work, "capability", capability);
    if (!contract.ok) return Promise.resolve(contract);
    const result = encode(contract.value.response);
    if (result.ok) return this.#send(lease, { kind: "complete", result: result.value, cost });
    work.reportRefusedResult(lease, redactedDetail(result.refusal));
    return Promise.resolve(result);
  }

  /** @param at the prefix of field paths in refusals, for example `settle[2].fail.`. */
  settle(
    { lease, cost }: SettledLease,
    name: SettlementName,
    body: SettlementBody,
    at = "",
  ): Promise<Result<SettlementResult>> {
    if (name === "heartbeat") {
      if (cost === undefined) return this.#send(lease, { kind: name, progress: body.progress });
      const detail =
        "A heartbeat takes no cost. Send it with the settlement that ends the attempt.";
      return Promise.resolve({ ok: false, refusal: { code: "INVALID_ARGUMENT", detail } });
    }
    const parsed = parseSettlement(name, body, at);
    return parsed.ok ? this.#send(lease, { ...parsed.value, cost }) : Promise.resolve(parsed);
  }

  /**
   * Checks and sends all entries of the request's `settle` in order, in one tick.
   * @returns their responses, once the queues have stored them all.
   */
  async settleAll(
    request: FastifyRequest,
    entries: readonly SettleEntry[],
  ): Promise<SettleResponse[]> {
    const results = await Promise.all(entries.map((it, index) => this.#entry(request, it, index)));
    return results.map((it) => (it.ok ? it.value : { problem: problemBody(it.refusal) }));
  }

  #entry(
    request: FastifyRequest,
    entry: SettleEntry,
    index: number,
  ): Promise<Result<SettlementResult>> {
    const refusal = checkBodyPart(request, entrySchema, entry, `/settle/${index}`);
    if (refusal !== undefined) return Promise.resolve({ ok: false, refusal });
    const at = `settle[${index}]`;
    const names = entryNames.filter((name) => entry[name] !== undefined);
    const [name] = names;
    if (name === undefined || names.length > 1) {
      const has = name === undefined ? "no settlement" : names.join(" and ");
      const detail = `${at} has ${has}. Give it exactly one of ${entryNames.join(", ")}.`;
      const refusal = { code: "INVALID_ARGUMENT", detail, fieldPath: at } as const;
      return Promise.resolve({ ok: false, refusal });
    }
    const { complete = new Uint8Array() } = entry;
    return name === "complete"
      ? this.complete(entry, (codec) => payloadFromJson(codec, complete, `${at}.complete`))
      : this.settle(entry, name, entry[name] ?? {}, `${at}.${name}.`);
  }

  async #send(lease: string, settlement: Settlement): Promise<Result<SettlementResult>> {
    // The schemas let null and the header `Infinity` pass.
    const refusal = "cost" in settlement ? validateCost("cost", settlement.cost) : undefined;
    if (refusal !== undefined) return { ok: false, refusal };
    await afterOtherRequests();
    const settled = await this.#node.work.settle(lease, settlement);
    if (settlement.kind !== "heartbeat" && settled.ok) this.#presences.settled(lease);
    return settled;
  }
}

function parseSettlement(
  kind: Exclude<SettlementName, "heartbeat">,
  body: SettlementBody,
  at: string,
): Result<FinalSettlement> {
  const { retryable = true } = body;
  if (kind === "release") return parseRelease(body, at);
  const error = errorOf(body, kind === "fail" && retryable, at);
  if (!error.ok) return error;
  if (kind === "reject") return { ok: true, value: { kind, error: error.value } };
  const delayMs = parseDurationField(body.delay, `${at}delay`);
  if (!delayMs.ok) return delayMs;
  const pauseTenantMs = parseWaitField(body.pauseTenant, `${at}pauseTenant`);
  if (!pauseTenantMs.ok) return pauseTenantMs;
  const pauseDemandMs = parseWaitField(body.pauseDemand, `${at}pauseDemand`, validateDemandPause);
  if (!pauseDemandMs.ok) return pauseDemandMs;
  const durations = {
    delayMs: delayMs.value,
    pauseTenantMs: pauseTenantMs.value,
    pauseDemandMs: pauseDemandMs.value,
  };
  return { ok: true, value: { kind, error: error.value, ...durations } };
}

function parseRelease(body: SettlementBody, at: string): Result<FinalSettlement> {
  const { sleep, reason = "the application released it" } = body;
  if (sleep === undefined) {
    return { ok: true, value: body.unknownKind ? unknownKind : { kind: "release", reason } };
  }
  if (!body.unknownKind) return parseSleep(sleep, `${at}sleep`);
  const detail = "A release cannot have both sleep and unknownKind. Leave one out.";
  return { ok: false, refusal: { code: "INVALID_ARGUMENT", detail, fieldPath: `${at}sleep` } };
}

/** The limit of an error's details as JSON, in characters. */
const maxDetailsLength = 16 * 1024;

function errorOf(
  { error }: SettlementBody,
  retryable: boolean,
  at: string,
): Result<ApplicationErrorInfo> {
  const { code = "", message = "", details, stack } = error ?? {};
  const text = details === undefined ? "" : formatExactJson(details);
  if (text.length > maxDetailsLength) {
    const fieldPath = `${at}error.details`;
    const detail = `${fieldPath} is longer than its bound; keep the long part where it is logged.`;
    const facts = { fieldPath, bound: maxDetailsLength, value: text.length };
    return { ok: false, refusal: { code: "INVALID_ARGUMENT", detail, ...facts } };
  }
  return { ok: true, value: { code, message, retryable, details: text, stack } };
}
