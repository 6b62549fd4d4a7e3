/** Settings and options of the engines, for tests: what a test does not say has its default. */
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
  demandOptions,
  type DemandOptions,
} from "../../sidecar/work/engine/index.ts";

type Partly<T> = { readonly [K in keyof T]?: T[K] extends object ? Partly<T[K]> : T[K] };

/** Settings that a resource or a program may say; those that it does not are as usual. */
export function settingsOf<T>(settings: Settings<T>, written: object = {}): T {
  const read = readSettings(settings, written, "options");
  if (!read.ok) throw new Error(read.problem);
  return read.value;
}

function merged<T>(usually: T, over: Partly<T>): T {
  const entries = Object.entries({ ...usually, ...over } as object).map(([name, value]) => {
    const before: unknown = (usually as Record<string, unknown>)[name];
    const isGroup = typeof value === "object" && value !== null && typeof before === "object";
    return [
      name,
      isGroup && !Array.isArray(value) ? merged(before, value as object) : (value ?? before),
    ] as const;
  });
  return Object.fromEntries(entries) as T;
}

/** What a test may say of a queue; out of the bounds of a manifest too, so that it is quick. */
export type PartialDemandOptions = Partly<DemandOptions>;

/** Options of a queue. */
export function queueOptions(over: PartialDemandOptions = {}): DemandOptions {
  return merged(demandOptions(settingsOf<DemandSettings>(demandSettings)), over);
}

/** Options of a pool. */
export function poolOptions(over: Partial<CapabilityOptions> = {}): CapabilityOptions {
  return merged(capabilityOptions(settingsOf<CapabilitySettings>(capabilitySettings)), over);
}
