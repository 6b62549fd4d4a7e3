/** The JSON schemas of jobs that several routes share. */
import { apiLimits } from "../../../http/limits.ts";
import { jobStates } from "../../core/job.ts";
import { reasonCodes } from "../../service/reason-code.ts";

/** Job ids are opaque to clients. */
export const jobIdSchema = {
  type: "string",
  pattern: "^[A-Za-z0-9_-]+$",
  maxLength: apiLimits.tokenLength,
} as const;

export const applicationErrorSchema = {
  type: "object",
  additionalProperties: false,
  properties: {
    code: { type: "string", maxLength: 64 },
    message: { type: "string", maxLength: 4_096 },
    details: { description: "Any JSON, at most 16 KiB." },
    stack: {
      type: "string",
      description:
        "The stack trace, for the console and `spillway explain`. The producer does not get it. " +
        "The middle of one with more than 4,096 characters is left out.",
    },
  },
} as const;

const count = { type: "integer", minimum: 0 } as const;

const outcomeSchema = {
  type: "object",
  description: "Has exactly one of `result` (or `resultProtobuf`), `error` and `system`.",
  required: ["run"],
  properties: {
    run: count,
    result: { description: "The response message as JSON." },
    resultProtobuf: {
      type: "string",
      description:
        "The result in base64. Used instead of `result` if the contract is no longer known, or the JSON would be too long.",
    },
    error: {
      type: "object",
      required: ["code", "message", "retryable"],
      properties: {
        code: { type: "string" },
        message: { type: "string" },
        retryable: { type: "boolean" },
        details: { description: "Any JSON." },
      },
    },
    system: {
      type: "object",
      required: ["code", "message"],
      properties: { code: { type: "string" }, message: { type: "string" } },
    },
  },
} as const;

export const jobStateSchema = {
  type: "string",
  enum: jobStates,
  description: `The state of a job: ${jobStates.join(", ")}.`,
} as const;

export const restartSchema = {
  type: "boolean",
  description:
    "A dead job starts from its beginning: it loses its checkpoint, and gets the next generation.",
} as const;

const progressSchema = {
  type: "object",
  description: "The latest `progress` that the worker sent with a heartbeat.",
  required: ["text", "ageSeconds"],
  properties: { text: { type: "string" }, ageSeconds: { type: "number" } },
} as const;

const attemptSchema = {
  type: "object",
  required: ["worker", "startedAt", "durationMs", "end"],
  properties: {
    worker: { type: "string", description: "The node id of the worker." },
    startedAt: { type: "string", format: "date-time" },
    durationMs: { ...count, description: "So far, if it is running." },
    end: { type: "string", enum: ["running", "done", "failed"] },
    code: {
      type: "string",
      description: "The code of its error. Absent if the lease ended or the worker was lost.",
    },
    message: { type: "string", description: "Why it failed." },
  },
} as const;

export const jobSchema = {
  type: "object",
  required: ["id", "demand", "state", "attempts", "priority", "createdAt"],
  properties: {
    id: { type: "string" },
    demand: { type: "string" },
    state: jobStateSchema,
    kind: { type: "string" },
    batch: { type: "string", description: "The id of the batch that has added it." },
    batches: {
      type: "array",
      description: "Only for a parent that is read by its id: the batches that it has begun.",
      items: {
        type: "object",
        required: ["name", "demand", "id"],
        properties: {
          name: { type: "string" },
          demand: { type: "string" },
          id: { type: "string" },
        },
      },
    },
    tenant: { type: "string" },
    schedule: {
      type: "object",
      description: "Only for a schedule that is open or dead.",
      required: ["uniqueKey", "cron", "timeZone"],
      properties: {
        uniqueKey: { type: "string" },
        cron: { type: "string" },
        timeZone: { type: "string" },
        next: { type: "string", format: "date-time", description: "A dead one has none." },
      },
    },
    attempts: {
      type: "object",
      required: ["acquired", "failed"],
      properties: { acquired: count, failed: count },
    },
    priority: { type: "integer", minimum: 0, maximum: 10 },
    createdAt: { type: "string", format: "date-time" },
    worker: { type: "string" },
    progress: progressSchema,
    outcome: outcomeSchema,
    redrive: {
      type: "string",
      description: "Only for a dead job. `POST` to this path tries it again.",
    },
    failure: {
      type: "object",
      description: "Only in a list: why the job, or its last attempt, has failed.",
      required: ["code", "message"],
      properties: { code: { type: "string" }, message: { type: "string" } },
    },
    request: {
      description:
        "The request message as JSON. A list has it for open and dead jobs, and a lookup for a " +
        "dead one.",
    },
    requestProtobuf: {
      type: "string",
      description:
        "The request in base64. Used instead of `request` if the contract is no longer known.",
    },
    lastAttempts: {
      type: "array",
      description:
        "Only for a job that is read by its id: its last 10 attempts, the oldest first. " +
        "They include those before a redrive.",
      items: attemptSchema,
    },
  },
} as const;

export const explanationSchema = {
  type: "object",
  required: ["state", "nodeId", "reasons"],
  properties: {
    state: jobStateSchema,
    nodeId: {
      type: "string",
      description: "The node of the primary. In a cluster it is the pod's `metadata.uid`.",
    },
    reasons: {
      type: "array",
      items: {
        type: "object",
        required: ["code", "message", "facts"],
        properties: {
          code: { type: "string", enum: reasonCodes },
          message: { type: "string" },
          facts: {
            type: "object",
            additionalProperties: { type: ["string", "number", "boolean"] },
          },
        },
      },
    },
  },
} as const;
