/** docs/reference/http-api.md, made from the OpenAPI document that the sidecar serves. */
import { contractNames } from "../../runtime/pure/contract-names.ts";
import { appServerOf } from "../../test/support/app-server.ts";
import { NodeRig } from "../../test/support/node-rig.ts";

/** The part of a JSON schema that the page shows. */
interface Schema {
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly maxItems?: number;
  readonly default?: unknown;
}

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly description?: string;
  readonly schema: Schema;
}

interface Operation {
  readonly summary: string;
  readonly description?: string;
  readonly tags: readonly string[];
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: {
    readonly content: Readonly<Record<string, { readonly schema: Schema }>>;
  };
  readonly responses: Readonly<
    Record<
      string,
      {
        readonly description: string;
        readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
      }
    >
  >;
}

type Paths = Readonly<Record<string, Readonly<Record<string, Operation>>>>;

async function openApiPaths(): Promise<Paths> {
  const contract = { ...contractNames({ json: "any" }), descriptorSet: new Uint8Array() };
  const server = await appServerOf(new NodeRig({ demand: "d", capability: "c", ...contract }));
  const answer = await server.app.inject("/v1/openapi.json");
  await server.close(0);
  return answer.json<{ paths: Paths }>().paths;
}

function boundsOf(schema: Schema): string {
  const { minimum, maximum, maxLength, maxItems } = schema;
  const parts = [
    minimum === undefined && maximum === undefined
      ? ""
      : `${String(minimum ?? "")} … ${String(maximum ?? "")}`.trim(),
    maxLength === undefined ? "" : `at most ${String(maxLength)} characters`,
    maxItems === undefined ? "" : `at most ${String(maxItems)}`,
    schema.default === undefined ? "" : `default ${JSON.stringify(schema.default)}`,
  ];
  return parts.filter((part) => part !== "").join(", ");
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|").replaceAll("\n", " ");
}

function row(name: string, place: string, schema: Schema, meaning: string): string {
  const type = [schema.type ?? "any"].flat().join(" or ");
  return `| \`${name}\` | ${place} | ${type} | ${cell(boundsOf(schema))} | ${cell(meaning)} |`;
}

/** Fields of a body down to the leaves: `jobs[].options.priority`. */
function bodyRows(schema: Schema, path = ""): string[] {
  return Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const at = path === "" ? name : `${path}.${name}`;
    const required = schema.required?.includes(name) === true ? "required. " : "";
    const own = row(at, "body", field, `${required}${field.description ?? ""}`.trim());
    const inner =
      field.items === undefined ? bodyRows(field, at) : bodyRows(field.items, `${at}[]`);
    return [own, ...inner];
  });
}

function parameterRows({ parameters = [], requestBody }: Operation): string[] {
  const shown = parameters
    .filter(({ in: place }) => place !== "path")
    .map((each) => row(each.name, each.in, each.schema, each.description ?? ""));
  const json = requestBody?.content["application/json"]?.schema;
  return [...shown, ...(json === undefined ? [] : bodyRows(json))];
}

function answerRows({ responses }: Operation): string[] {
  return Object.entries(responses).map(([status, { description, content = {} }]) => {
    const problem = Object.hasOwn(content, "application/problem+json");
    const types = problem ? [] : Object.keys(content).map((type) => `\`${type}\``);
    const codes = description.split(", ").map((code) => `\`${code}\``);
    return `| ${status} | ${cell(problem ? codes.join(", ") : description)} | ${types.join(", ")} |`;
  });
}

function sectionOf(method: string, path: string, operation: Operation): string {
  const parameters = parameterRows(operation);
  const bodies = Object.keys(operation.requestBody?.content ?? {});
  const table = [
    "| field | in | type | bounds | meaning |",
    "|---|---|---|---|---|",
    ...parameters,
  ];
  return [
    `### \`${method.toUpperCase()} ${path}\``,
    operation.summary,
    ...(operation.description === undefined ? [] : [operation.description]),
    ...(bodies.length === 0 ? [] : [`Body: ${bodies.map((type) => `\`${type}\``).join(" or ")}.`]),
    ...(parameters.length === 0 ? [] : [table.join("\n")]),
    ["| status | meaning | body |", "|---|---|---|", ...answerRows(operation)].join("\n"),
  ].join("\n\n");
}

/** What the operations listener has. Those that the application listener has too are the same. */
export const opsRoutes = [
  {
    method: "POST",
    path: "/v1/demands/{demand}/jobs",
    what: "adds a job, without an idempotency key, a unique key or an ordering key. With `Prefer: wait` it waits for the outcome",
  },
  {
    method: "GET",
    path: "/v1/jobs/{id}/explain",
    what: "says why a job is not moving. Only with a token does it name other jobs, or quote an error",
  },
  ...(
    [
      ["GET", "counts", "counts jobs"],
      ["POST", "cancel", "cancels open jobs"],
      ["POST", "redrive", "tries dead jobs again, or runs retries or schedules now"],
      ["POST", "discard", "deletes dead jobs"],
      ["POST", "pause", "pauses the Demand"],
      ["POST", "resume", "ends that pause"],
      ["GET", "batches/{id}", "shows a batch"],
      ["GET", "tenants", "lists tenants"],
      ["GET", "tenants/status", "shows a tenant"],
      ["POST", "tenants/configure", "replaces its settings"],
      ["POST", "tenants/pause", "pauses it"],
      ["POST", "tenants/resume", "ends its pause"],
      ["POST", "tenants/erase", "deletes its jobs and its settings"],
    ] as const
  ).map(([method, route, what]) => ({
    method,
    path: `/v1/demands/{demand}/${route}`,
    what: `with a token: ${what}`,
  })),
  {
    method: "GET",
    path: "/v1/demands",
    what: "lists Demands. On the port, the ids of jobs and batches are empty without a token",
  },
  {
    method: "GET",
    path: "/v1/queues/activity",
    what: "at the primary: counts dead and retrying jobs by code, and attempts by worker. With a token, errors that are grouped by their message have that message. With `demand` and `steps=true` also the last hour, in steps of 30 s",
  },
  {
    method: "GET",
    path: "/v1/queues/jobs",
    what: "with a token: lists the jobs of the `demands` of which this pod is the primary, the newest first. Filters: `demand`, `state`, `key`, `code`, `worker`, and `search` for a key, a Demand, the end of a job id or a part of an error. A call looks at 10,000 jobs at most, so go on with `next.cursor` even after an empty page",
  },
  {
    method: "GET",
    path: "/v1/queues/jobs/{id}",
    what: "with a token, at the primary: shows a job, and its last 10 attempts",
  },
  {
    method: "GET",
    path: "/v1/queues/jobs/{id}/payloads",
    what: "with a token, at the primary: shows the first MiB of its request or result",
  },
  {
    method: "POST",
    path: "/v1/jobs/{id}/redrive",
    what: "with a token: tries a dead job again, or runs a delayed one now",
  },
  { method: "GET", path: "/v1/capabilities", what: "lists Capabilities" },
  { method: "GET", path: "/v1/tiers", what: "lists SessionTiers" },
  {
    method: "GET",
    path: "/v1/tiers/{tier}/sessions",
    what: "lists the sessions with a tag, without their content",
  },
  { method: "GET", path: "/v1/tiers/{tier}", what: "shows a SessionTier" },
  {
    method: "GET",
    path: "/v1/tiers/{tier}/indexes",
    what: "lists the names of its search indexes",
  },
  {
    method: "POST",
    path: "/v1/tiers/{tier}/revocations",
    what: "revokes a session, or all sessions with a tag",
  },
  {
    method: "POST",
    path: "/v1/tiers/{tier}/search",
    what: "with a token: finds or counts sessions by a query, without `fields` and `values`",
  },
  {
    method: "POST",
    path: "/v1/tiers/{tier}/explanations",
    what: "says whether programs of this pod can read the session `id`, and why",
  },
  {
    method: "GET",
    path: "/v1/peers",
    what: "lists other sidecars: addresses, how they were found, round trip, why one is not connected",
  },
  { method: "GET", path: "/v1/readiness", what: "says whether it is ready, and why not" },
  { method: "GET", path: "/v1/sqs", what: "lists the recent problems of the SQS listener" },
  {
    method: "GET",
    path: "/v1/reliefs",
    what: "shows, at a relief pod, how many records it has of each tier, and why it is not ready",
  },
  {
    method: "GET",
    path: "/v1/rings",
    what: "lists the members, at a relief node of `spillway run`",
  },
  { method: "POST", path: "/v1/rings/{tier}/changes", what: "changes those members, and waits" },
  { method: "GET", path: "/v1/version", what: "shows the version of the sidecar" },
  {
    method: "POST",
    path: "/v1/drain",
    what: "stops taking new work. It responds when the running jobs have ended, or were released after the grace period",
  },
  {
    method: "POST",
    path: "/v1/restart/begin",
    what: "stops taking work and counting failures, before `spillway up --watch` ends the program. A pod refuses it",
  },
  {
    method: "POST",
    path: "/v1/restart/end",
    what: "releases the jobs that the ended program has left, and takes work again. A pod refuses it",
  },
] as const;

/** What the statuses of a pushed job mean: `settlementOfResponse` and `PushDelivery`. */
const pushAnswers = [
  ["2xx", "The job is done. The body must be the response message, otherwise the job is dead"],
  [
    "404 or 405, if this path has never answered 2xx",
    "The path seems to be wrong. The job is kept, and no attempt is counted. `spillway status` " +
      "names the path",
  ],
  [
    "408, 425, 429, 5xx, or a connection lost after the request was sent",
    "The attempt failed. The job is tried again after `Retry-After`, or after the backoff",
  ],
  [
    "one of these statuses with a header such as `Spillway-Pause-Tenant: 30s`",
    "As `fail` with `pauseTenant`: no job of this tenant starts for that long, and no attempt " +
      "is counted. A value that is no duration is ignored. One beyond 366 days fails the " +
      "attempt with `INVALID_ARGUMENT`",
  ],
  [
    "one of these statuses with a header such as `Spillway-Pause-Demand: 30s`",
    "As `fail` with `pauseDemand`: no job whose cost is above 0 starts for that long. The rest " +
      "is as for a tenant, but the limit is 7 days",
  ],
  [
    "any status with a header such as `Spillway-Cost: 2750`",
    "The rates count that instead of the job's cost. If the value is no number from 0 to " +
      "1,000,000,000, a failed attempt gets the error `INVALID_ARGUMENT`, and any other job is dead",
  ],
  [
    "any status with a header such as `Spillway-Sleep: 1h`",
    "As `release` with `sleep`: the job comes back after that time, and no attempt is counted. " +
      "If the value is no duration, or above 366 days, the job is dead",
  ],
  [
    "any status with the header `Spillway-Unknown-Kind: true`",
    "As `release` with `unknownKind`: the job comes back after a backoff, and no attempt is counted",
  ],
  ["any other status", "The job is given up. Its state is `dead`"],
  [
    "no connection",
    "The job is kept, and no attempt is counted. The sidecar waits until the port accepts connections",
  ],
] as const;

function pushSection(): string {
  const rows = pushAnswers.map(([answer, meaning]) => `| ${answer} | ${meaning} |`);
  return `## Push

If a Capability has \`deliver\`, the sidecar sends each job as \`POST http://127.0.0.1:PORT/PATH\`. The body is the request message as
JSON. The headers are \`Spillway-Job-Id\`, \`Spillway-Lease\`, \`Spillway-Attempt\`, \`Spillway-Created-At\` and, if they apply,
\`Spillway-Is-Last-Attempt: true\`, \`Spillway-Pauses\`, \`Spillway-Scheduled-At\`, \`Spillway-Kind\`, \`Spillway-Batch\`, \`Spillway-Generation\`,
\`Spillway-Tenant\` (in UTF-8, and without outer spaces, which HTTP trims), \`Spillway-Checkpoint-Bytes\` and \`traceparent\`. Your response decides what happens to the job:

${["| your response | meaning |", "|---|---|", ...rows].join("\n")}

If the job itself is wrong, return 410 or 422. Do not use 404, because it may also mean that the path is wrong.
To give a reason, send JSON such as \`{"error": {"code": "NO_RATE", "message": "no rate for CHF"}}\`.
`;
}

function opsSection(): string {
  const rows = opsRoutes.map(({ method, path, what }) => `| \`${method} ${path}\` | ${what} |`);
  return `## Operations listener

The commands \`spillway status\`, \`send\`, \`explain\`, \`sessions\` and those that change jobs use this second listener. In a cluster it listens on
127.0.0.1, port 17080, and \`spillway\` uses a port forward. So everybody who may forward ports of the pod can call it. It refuses calls
with the header \`Origin\`, and calls whose \`Host\` is not an IP address. A POST to this port needs the header
\`Spillway-Ops: 1\`. With \`spillway up\` it is a unix socket, which only the user
who runs \`up\` can open. Some calls need a token from \`POST /v1/ops-tokens\` on the application's socket of the same sidecar,
as \`Authorization: Bearer\`. No call pulls or settles jobs, or reads sessions.

${["| call | what |", "|---|---|", ...rows].join("\n")}
`;
}

/** @returns docs/reference/http-api.md. */
export async function httpApiPage(made: string): Promise<string> {
  const paths = await openApiPaths();
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ method, path, operation })),
  );
  const tags = [...new Set(operations.flatMap(({ operation }) => operation.tags))].sort();
  const sections = tags.map((tag) => {
    const own = operations.filter(({ operation }) => operation.tags.includes(tag));
    const texts = own.map(({ method, path, operation }) => sectionOf(method, path, operation));
    return `## ${tag}\n\n${texts.join("\n\n")}\n`;
  });
  return `${made}

# The sidecar's HTTP API

Programs in any language can use this API. It is HTTP/1.1 on the unix socket whose path is in \`SPILLWAY_SOCKET\`.
[http.md](../clients/http.md) has complete examples. \`GET /v1/openapi.json\` has the same as this page, as OpenAPI 3.1.
The same socket serves [gRPC](../clients/grpc.md), which is faster.

- Requests and responses of a protobuf contract are JSON, or binary protobuf. Numbers with 64 bits are strings in responses. You may send them
  as numbers or strings.
- Binary protobuf is \`application/protobuf\` or \`application/x-protobuf\`. Any request body may have \`Content-Encoding: gzip\`.
  [Limits](limits.md#http) apply to its inflated size.
- As protobuf, every valid message arrives unchanged. As JSON, a message has all fields and extensions that the contract declares.
- In JSON, an \`Any\` may hold every message of the contract's files: those of request and response, and all that they import. If these
  are too large for [one contract](limits.md), \`spillway up\` and \`spillway contract\` leave out the imported messages, and then the others.
  Any other type is refused by its name. You can still add it as protobuf, but a worker that asks for JSON rejects that job.
- A job that no longer fits a changed contract is rejected with \`INVALID_PAYLOAD\`. Protobuf does not show every change: an
  \`int32\` looks like a \`bool\`. So give a field a new number when you change its type.
- A retry with an idempotency key must be the same message. The order of fields and of map entries does not matter, nor does the encoding.
- Keys may have characters of any script. In a header, send them as UTF-8 or Latin-1. HTTP drops spaces at both ends of a header.
- A query parameter or a \`Spillway-\` header that a route does not list is refused.
- Errors are JSON too. [errors.md](errors.md) lists the codes.
- Durations look like \`250ms\`, \`5s\` or \`1h30m\`. Times in responses look like \`2026-01-31T12:00:00Z\`.

## JSON contracts

With \`contract: { json: NAME }\` a request or result is any JSON value, also a string, a number or \`null\`.

- A sidecar checks only that it is valid JSON in UTF-8, within the [limits](limits.md#contracts-and-configuration). Your programs must
  check its fields.
- The text arrives as it was sent, with all digits of its numbers and the order of its keys. Only a byte order mark is removed.
- There is no protobuf form. A body or a pull in protobuf gets \`UNSUPPORTED_MEDIA_TYPE\`. Jobs are JSON, whatever \`Accept\` says.
- An empty response to a pushed job is the result \`null\`.
- A retry with an idempotency key must be an equal value. White space, the order of keys, escapes and the spelling of a number
  (\`1.0\` or \`1\`) do not matter. Requests above 1 MiB must be the same text.
- Where a response names the types of a contract, \`request\` and \`response\` are both \`json:NAME\`.

${[...sections, pushSection(), opsSection()].join("\n")}`;
}
