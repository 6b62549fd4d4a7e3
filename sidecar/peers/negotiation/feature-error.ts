import { CodedError } from "../../../runtime/pure/coded-error.ts";

/** Mistakes on this side. Invalid input from a peer is returned as an `AdDecodeError` instead. */
export type FeatureErrorCode =
  | "TOO_MANY_ENTRIES"
  | "TOO_MANY_VALUES"
  | "EMPTY_NAME"
  | "NAME_TOO_LONG"
  | "NON_ASCII_NAME"
  | "DUPLICATE_NAME"
  | "VALUE_TOO_LONG"
  | "AD_TOO_LARGE"
  | "NO_SUPPORTED_VALUES"
  | "UNORDERED_VALUES"
  | "VALUE_NOT_DECODABLE"
  | "UNKNOWN_CAPABILITY";

/** A bug in the features that this node registers or encodes. */
export class FeatureError extends CodedError<FeatureErrorCode> {}
