/** The errors of SQS. Source: Amazon SQS API Reference, "Common Errors" and each action. */
import { problemStatus, type Refusal } from "../../../refusals/refusal.ts";

/** SDKs choose their exception by the code of the query protocol, also if they speak JSON. */
const errors = {
  AccessDenied: { status: 403 },
  BatchEntryIdsNotDistinct: { queryCode: "AWS.SimpleQueueService.BatchEntryIdsNotDistinct" },
  EmptyBatchRequest: { queryCode: "AWS.SimpleQueueService.EmptyBatchRequest" },
  InternalFailure: { status: 500 },
  InvalidBatchEntryId: { queryCode: "AWS.SimpleQueueService.InvalidBatchEntryId" },
  InvalidMessageContents: {},
  InvalidParameterValue: {},
  MissingParameter: {},
  QueueDoesNotExist: { queryCode: "AWS.SimpleQueueService.NonExistentQueue" },
  ReceiptHandleIsInvalid: {},
  ServiceUnavailable: { status: 503 },
  TooManyEntriesInBatchRequest: {
    queryCode: "AWS.SimpleQueueService.TooManyEntriesInBatchRequest",
  },
  UnsupportedOperation: { queryCode: "AWS.SimpleQueueService.UnsupportedOperation" },
} as const;

/** A refused request, or a refused entry of a batch. Its message never quotes a payload. */
export class SqsError extends Error {
  readonly type: keyof typeof errors;
  readonly status: number;
  readonly queryCode: string;

  constructor(type: keyof typeof errors, message: string) {
    super(message);
    const known: { readonly status?: number; readonly queryCode?: string } = errors[type];
    this.type = type;
    this.status = known.status ?? 400;
    this.queryCode = known.queryCode ?? type;
  }

  get fault(): "Sender" | "Receiver" {
    return this.status < 500 ? "Sender" : "Receiver";
  }
}

/** Whether a later call may succeed. */
export function isTemporary({ code }: Refusal): boolean {
  return problemStatus[code] === 429 || problemStatus[code] >= 500;
}

/** A temporary refusal gets the status 503, which all SDKs retry. */
export function errorOfRefusal(refusal: Refusal): SqsError {
  const type = isTemporary(refusal) ? "ServiceUnavailable" : "InvalidParameterValue";
  return new SqsError(type, `${refusal.code}: ${refusal.detail}`);
}

/** Quotes a name that a client has sent, so that it is safe in a log and in a terminal. */
export function quoted(name: string): string {
  return `"${name.slice(0, 130).replaceAll(/[^-\w.]/g, "?")}"`;
}
