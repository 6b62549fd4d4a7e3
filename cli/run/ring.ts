/** Shows and changes the rings of a relief node. */
import { z } from "zod";
import { formatSection, InspectError, type SidecarEndpoint } from "../inspect/index.ts";

const member = z.object({
  name: z.string(),
  zone: z.string().optional(),
  state: z.enum(["inSync", "catchingUp", "unreachable"]),
  change: z.string().optional(),
  share: z.number(),
});

const ring = z.object({
  tier: z.string(),
  epoch: z.number(),
  members: z.array(member),
  spares: z.array(z.string()),
  relays: z.array(z.string()),
  lossAgeMs: z.number().optional(),
});

export type Ring = z.output<typeof ring>;

/** Longer than the node waits for a change. */
const changeTimeoutMs = 660_000;

const stateNames = { inSync: "in sync", catchingUp: "catching up", unreachable: "unreachable" };

/** @throws {InspectError} `NOTHING_ANSWERS`. */
export async function fetchRings(endpoint: SidecarEndpoint): Promise<readonly Ring[]> {
  const call = { method: "GET", path: "/v1/rings", timeoutMs: 5_000 } as const;
  return (await request(endpoint, call, z.object({ rings: z.array(ring) }))).rings;
}

/** The rings of one tier, or of all. @throws {InspectError} if there is none. */
export async function selectRings(
  endpoint: SidecarEndpoint,
  tier: string | undefined,
): Promise<readonly Ring[]> {
  const rings = (await fetchRings(endpoint)).filter((it) => it.tier === (tier ?? it.tier));
  if (rings.length > 0) return rings;
  const text = `${endpoint.name} is not a relief node of ${tier ?? "any SessionTier"}`;
  throw new InspectError("UNKNOWN_TIER", text, "Run this with the file of one that is.");
}

/** Waits until the change is complete. `problem` says why it is not, with the next step. */
export async function changeRing(
  endpoint: SidecarEndpoint,
  tier: string | undefined,
  change: { readonly type: "init" | "add" | "remove"; readonly names: readonly string[] },
): Promise<{ readonly ring: Ring; readonly problem?: string | undefined }> {
  const tiers = (await selectRings(endpoint, tier)).map((it) => it.tier);
  if (tiers.length > 1) {
    const text = `${endpoint.name} stores ${tiers.join(", ")}, and each has its own ring`;
    throw new InspectError("ARGUMENT_INVALID", text, "Name one with --tier.");
  }
  const path = `/v1/rings/${tiers.join()}/changes`;
  const body = JSON.stringify(change);
  const result = z.object({ ring, problem: z.string().optional() });
  return request(endpoint, { method: "POST", path, body, timeoutMs: changeTimeoutMs }, result);
}

/** The result ends in a newline. */
export function formatRing({ tier, epoch, members, spares, relays }: Ring): string {
  const rows = [
    ...members.map(({ name, state, share, change, zone }) => [
      name,
      stateNames[state],
      `${String(Math.round(100 * share))} % of the sessions`,
      [zone && `zone ${zone}`, change].filter((it) => it !== undefined).join(", "),
    ]),
    ...spares.map((name) => [name, "not a member", "", ""]),
    ...relays.map((name) => [name, "relay", "", ""]),
  ];
  const title = `${tier}: ${epoch === 0 ? "no ring yet" : `epoch ${String(epoch)}`}`;
  return `${formatSection(title, rows).join("\n")}\n`;
}

async function request<T>(
  endpoint: SidecarEndpoint,
  call: Parameters<SidecarEndpoint["request"]>[0],
  schema: z.ZodType<T>,
): Promise<T> {
  const response = await endpoint.request(call);
  if (!response.ok) {
    const text = `${endpoint.name} does not answer: ${response.reason}`;
    throw new InspectError(
      "NOTHING_ANSWERS",
      text,
      "A change that has begun continues without it.",
    );
  }
  const parsed = schema.safeParse(response.body);
  if (parsed.success) return parsed.data;
  const { detail } = z.object({ detail: z.string() }).catch({ detail: "" }).parse(response.body);
  throw new InspectError("INPUT_REFUSED", `${endpoint.name} has refused this`, detail);
}
