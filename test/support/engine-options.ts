/** Builds settings and options of the engines. Fields that a test omits have their defaults. */
import {
  type CapabilitySettings,
  capabilitySettings,
  type DemandSettings,
  demandSettings,
  readSettings,
  type Settings,
} from "../../resources/settings/index.ts";
import {
  capabilityOptions,
  type CapabilityOptions,
} from "../../sidecar/work/worker/capability-options.ts";
import { demandOptions, type DemandOptions } from "../../sidecar/work/jobs/demand-options.ts";

type DeepPartial<T> = { readonly [K in keyof T]?: T[K] extends object ? DeepPartial<T[K]> : T[K] };

/** Parses settings as a resource or a program writes them, and fills in the defaults. */
export function settingsOf<T>(settings: Settings<T>, written: object = {}): T {
  const read = readSettings(settings, written, "options");
  if (!read.ok) throw new Error(read.problem);
  return read.value;
}

function merged<T>(defaults: T, overrides: DeepPartial<T>): T {
  const entries = Object.entries({ ...defaults, ...overrides } as object).map(([name, value]) => {
    const before: unknown = (defaults as Record<string, unknown>)[name];
    const isGroup = typeof value === "object" && value !== null && typeof before === "object";
    return [
      name,
      isGroup && !Array.isArray(value) ? merged(before, value as object) : (value ?? before),
    ] as const;
  });
  return Object.fromEntries(entries) as T;
}

/** Queue options for a test. They may exceed the limits of a manifest, to keep tests fast. */
export type PartialDemandOptions = DeepPartial<DemandOptions>;

/** Options of a queue. Its leases last only 15 s, so that more of them expire in a simulation. */
export function queueOptions(overrides: PartialDemandOptions = {}): DemandOptions {
  return merged(
    demandOptions(settingsOf<DemandSettings>(demandSettings, { lease: { durationMs: 15_000 } })),
    overrides,
  );
}

/** Options of a pool. */
export function poolOptions(overrides: Partial<CapabilityOptions> = {}): CapabilityOptions {
  return merged(capabilityOptions(settingsOf<CapabilitySettings>(capabilitySettings)), overrides);
}
