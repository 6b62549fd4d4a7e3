/**
 * The settings that a sidecar takes from a resource, as plain types, and their parser. They are
 * generated from the schemas in the parent folder, for programs that should not load zod.
 *
 * Invariant: no library is imported.
 */
export type { Settings } from "./field.ts";
export {
  capabilitySettings,
  type CapabilitySettings,
  demandSettings,
  type DemandSettings,
  sessionTierSettings,
  type SessionTierSettings,
} from "./gen/settings.ts";
export { isPercentage, percentageForm, percentagePattern } from "./percentage.ts";
export { quantityBytes } from "./quantity-bytes.ts";
export { readSettings, pickSettings } from "./read-settings.ts";
export type { ReadSettings, SettingsForm } from "./read-settings.ts";
