/** Reads the settings of a test from manifests, with the parser that a sidecar uses. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import {
  type CapabilitySettings,
  capabilitySettings,
  type DemandSettings,
  demandSettings,
  readSettings,
  type ReadSettings,
  type SessionTierSettings,
  sessionTierSettings,
} from "../../../resources/settings/index.ts";
import { errorMessage } from "../../../runtime/error-message.ts";
import { SdkError } from "../sdk-error.ts";

/** The settings of each kind, by name. */
export interface Manifests {
  readonly path: string;
  readonly demands: ReadonlyMap<string, DemandSettings>;
  readonly capabilities: ReadonlyMap<string, CapabilitySettings>;
  readonly tiers: ReadonlyMap<string, SessionTierSettings>;
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * @param path a YAML file, or a folder with such files. Documents of other tools are ignored.
 * @throws {SdkError} `INVALID_OPTION`.
 */
export function readManifests(path: string): Manifests {
  try {
    const files = statSync(path).isDirectory()
      ? readdirSync(path).flatMap((name) => (/\.ya?ml$/.test(name) ? join(path, name) : []))
      : [path];
    const all = files.flatMap(manifestsIn);
    return {
      path,
      demands: read(all, "Demand", (it) => readSettings(demandSettings, it, "manifest")),
      capabilities: read(all, "Capability", (it) =>
        readSettings(capabilitySettings, it, "manifest"),
      ),
      tiers: read(all, "SessionTier", (it) => readSettings(sessionTierSettings, it, "manifest")),
    };
  } catch (cause) {
    const message = `reset: the manifests in ${path} cannot be used: ${errorMessage(cause)}.`;
    throw new SdkError("INVALID_OPTION", message, { cause });
  }
}

function manifestsIn(file: string): Fields[] {
  const text = readFileSync(file, "utf8");
  if (!text.includes("spillway.dev/v")) return [];
  return parseAllDocuments(text).flatMap((document) => {
    const [error] = document.errors;
    if (error !== undefined) throw new Error(`${file}: ${error.message}`);
    const manifest = fieldsOf(document.toJS());
    return String(manifest["apiVersion"]).startsWith("spillway.dev/") ? [manifest] : [];
  });
}

function fieldsOf(value: unknown): Fields {
  return typeof value === "object" ? { ...value } : {};
}

function read<T>(
  all: readonly Fields[],
  kind: string,
  readSpec: (spec: Fields) => ReadSettings<T>,
): Map<string, T> {
  const entries = all
    .filter((it) => it["kind"] === kind)
    .map(({ metadata, spec }): [string, T] => {
      const name = String(fieldsOf(metadata)["name"]);
      const settings = readSpec(fieldsOf(spec));
      if (!settings.ok) throw new Error(`in the ${kind} ${name}, ${settings.problem}`);
      return [name, settings.value];
    });
  return new Map(entries);
}
