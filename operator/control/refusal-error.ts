import { Code, ConnectError } from "@connectrpc/connect";
import {
  type Refusal,
  RefusalCode,
  RefusalSchema,
} from "../../proto/gen/spillway/control/v1/control_pb.ts";

/** The Connect code of each refusal, for clients that do not read the error's details. */
const codes: ReadonlyMap<RefusalCode, Code> = new Map([
  [RefusalCode.TOKEN_MISSING, Code.Unauthenticated],
  [RefusalCode.TOKEN_REFUSED, Code.Unauthenticated],
  [RefusalCode.TOKEN_EXPIRED, Code.Unauthenticated],
  [RefusalCode.REVIEW_LIMIT, Code.ResourceExhausted],
  [RefusalCode.STREAM_LIMIT, Code.ResourceExhausted],
  [RefusalCode.RATE_EXCEEDED, Code.ResourceExhausted],
  [RefusalCode.TOO_SLOW, Code.ResourceExhausted],
  [RefusalCode.POD_UNKNOWN, Code.NotFound],
  [RefusalCode.POD_DELETED, Code.NotFound],
  [RefusalCode.REPLACED, Code.Aborted],
  [RefusalCode.MESSAGE_INVALID, Code.InvalidArgument],
  [RefusalCode.OPERATOR_FAILED, Code.Internal],
  [RefusalCode.SILENT, Code.DeadlineExceeded],
]);

/** Builds the error that ends a stream. The refusal is in its details. */
export function refusalError(refused: Refusal): ConnectError {
  const code = codes.get(refused.code) ?? Code.Unavailable;
  return new ConnectError(refused.message, code, undefined, [
    { desc: RefusalSchema, value: refused },
  ]);
}
