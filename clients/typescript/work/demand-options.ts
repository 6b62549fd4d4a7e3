import {
  type DemandSettings,
  demandSettings,
  readSettings,
  type Settings,
} from "../../../resources/settings/index.ts";
import type { ContractOptions } from "./contract-options.ts";
import { SdkError } from "../sdk-error.ts";

/** Settings that a program may leave out. */
export type Optional<T> = {
  readonly [K in keyof T]?: NonNullable<T[K]> extends object ? Optional<NonNullable<T[K]>> : T[K];
};

/**
 * Options of a Demand. With a sidecar, the manifest sets everything except the contract and
 * `name`, so that you can change it without a new program. Without a sidecar each program has its
 * own queue, and limits and schedules hold for that.
 */
export type DemandOptions<Req, Res> = ContractOptions<Req, Res> & Optional<DemandSettings>;

/** Extracts and completes the settings. @throws {SdkError} `INVALID_OPTION`. */
export function resolveDemandSettings<Req, Res>({
  json: _json,
  request: _request,
  response: _response,
  name: _name,
  ...given
}: DemandOptions<Req, Res>): DemandSettings {
  if (given.queue?.durability !== "replicated") return resolveSettings(demandSettings, given);
  throw new SdkError(
    "INVALID_OPTION",
    'queue.durability "replicated" needs a sidecar, and is the default of a manifest. Remove it.',
  );
}

/** Validates settings and applies their defaults. @throws {SdkError} `INVALID_OPTION`. */
export function resolveSettings<T>(settings: Settings<T>, given: Optional<T>): T {
  const read = readSettings(settings, given, "options");
  if (!read.ok) throw new SdkError("INVALID_OPTION", `${read.problem}.`);
  const [unknown] = read.ignored;
  if (unknown === undefined) return read.value;
  throw new SdkError("INVALID_OPTION", `${unknown} is not a known option. Check the spelling.`);
}
