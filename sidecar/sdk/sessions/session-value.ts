import { types } from "node:util";
import { SdkError } from "../sdk-error.ts";

/** Converts a session's value to bytes. @throws {SdkError} `INVALID_OPTION` for other types. */
export function encodeValue(value: unknown): Uint8Array {
  if (typeof value === "string") return Buffer.from(value);
  if (types.isUint8Array(value)) return value;
  const kind = Object.prototype.toString.call(value).slice("[object ".length, -1);
  const remedy = types.isPromise(value)
    ? "await it first. The function that you pass to `update` must not be async"
    : "Convert it, for example with JSON.stringify";
  throw new SdkError(
    "INVALID_OPTION",
    `sessions: the value is of the type ${kind}. It must be a string or a Uint8Array. ${remedy}`,
  );
}
