/** The faults of a recorded history. Its seed decides which happen, to whom, when and how long. */
import { SessionCacheManager } from "../../clients/typescript/index.ts";
import { limitCpu } from "../support/cpu-limit.ts";
import type { SeededRandom } from "../support/seeded-random.ts";
import type { TierProcesses } from "../support/tier-processes.ts";
import { WriteLoad } from "../support/write-load.ts";

/** The program of a front. */
export interface Program {
  /** @returns a function that lets it continue. */
  pause(): () => void;
  kill(): Promise<void>;
  start(): Promise<void>;
}

/** The target of a fault. */
export interface Scene {
  readonly tier: TierProcesses;
  readonly programOf: (front: string) => Program;
  /** The number of relief pods at the start of the tier. */
  readonly usualReliefs: number;
  readonly victim: string;
  /** A relief pod other than the victim. */
  readonly peer: string;
}

type Undo = () => unknown;

/** A kind of fault. */
export interface FaultKind {
  readonly name: string;
  readonly family: (typeof faultFamilies)[number];
  readonly begin: (scene: Scene) => Undo | Promise<Undo>;
}

/** A fault of one history. */
export interface PlannedFault extends Pick<Scene, "victim" | "peer"> {
  readonly kind: FaultKind;
  readonly atMs: number;
  readonly durationMs: number;
}

/** A campaign must have faults of each. */
export const faultFamilies = [
  "SIGKILL",
  "SIGTERM",
  "SIGSTOP",
  "partition",
  "members",
  "table",
  "overload",
] as const;

const everyone = ({ tier }: Scene): string[] => [...tier.fronts, ...tier.relays, ...tier.reliefs];

function all(...undos: readonly Undo[]): Undo {
  return () => Promise.all(undos.map(async (undo) => undo()));
}

async function end(tier: TierProcesses, name: string, signal: "SIGKILL" | "SIGTERM") {
  await tier.end(name, signal);
  return () => tier.start(name);
}

function kind(family: FaultKind["family"], name: string, begin: FaultKind["begin"]): FaultKind {
  return { family, name, begin };
}

/** These can happen to any sidecar. */
const ofSidecar = [
  kind("SIGKILL", "is killed", ({ tier, victim }) => end(tier, victim, "SIGKILL")),
  kind("SIGSTOP", "is paused", ({ tier, victim }) => tier.pause(victim)),
  kind("partition", "sends but does not hear", (it) => it.tier.cut(everyone(it), [it.victim])),
  kind("partition", "hears but is not heard", (it) => it.tier.cut([it.victim], everyone(it))),
  kind("partition", "does not hear one relief pod", (it) => it.tier.cut([it.peer], [it.victim])),
  kind("SIGTERM", "is restarted", ({ tier, victim }) => end(tier, victim, "SIGTERM")),
];

const ofFront = [
  ...ofSidecar,
  kind("SIGSTOP", "has its program paused", (it) => it.programOf(it.victim).pause()),
  kind("SIGSTOP", "is paused with its program", ({ tier, programOf, victim }) =>
    all(programOf(victim).pause(), tier.pause(victim)),
  ),
  kind("table", "gets a table of another size", async ({ tier, victim }) => {
    await tier.resizeTable(victim, 2_000);
    return () => tier.resizeTable(victim, 3_000);
  }),
  kind("SIGKILL", "has its program killed", async ({ programOf, victim }) => {
    await programOf(victim).kill();
    return () => programOf(victim).start();
  }),
];

/** These keep invalidations from a front, so only the end of its leases protects its programs. */
const silencing = ofSidecar.slice(0, 3);

const ofRelief = [
  ...ofSidecar,
  // The fronts still reach the deposed primary.
  kind("partition", "does not hear the other relief pods", ({ tier, victim }) =>
    tier.cut(tier.reliefs, [victim]),
  ),
  kind("partition", "is not heard by the other relief pods", ({ tier, victim }) =>
    tier.cut([victim], tier.reliefs),
  ),
];

/** One more relief pod than usual, or the usual number again. */
const resize = kind("members", "joins or leaves", ({ tier, usualReliefs }) => {
  const resized = tier.resize(usualReliefs + (tier.reliefs.length === usualReliefs ? 1 : 0));
  // Its failure is reported when it is awaited.
  resized.catch(() => undefined);
  return () => resized;
});

const replace = kind("members", "is replaced by an empty pod", async ({ tier, victim }) => {
  const resume = tier.pause(victim);
  const killOld = await tier.replace(victim);
  // The old pod comes back, as when its node was only cut off.
  resume();
  return killOld;
});

const killAll = kind("SIGKILL", "is killed with all other relief pods", async ({ tier }) =>
  all(...(await Promise.all(tier.reliefs.map((name) => end(tier, name, "SIGKILL"))))),
);

const overload = kind("overload", "is overloaded with all other relief pods", ({ tier }) => {
  const pids = tier.reliefs.map((name) => tier.pidOf(name));
  const limit = limitCpu(pids, 100);
  const clients = tier.fronts.map((it) => new SessionCacheManager({ sidecar: tier.sidecarOf(it) }));
  const load = new WriteLoad(clients, { inFlight: 3_000 });
  return async () => {
    await load.stop();
    limit[Symbol.dispose]();
    await Promise.all(clients.map((it) => it.close()));
  };
});

/** The first fault of a history. They take turns, so that a few histories have all families. */
const firstFaults = [
  resize,
  ...ofRelief.slice(0, 4),
  resize,
  replace,
  ...ofRelief.slice(4),
  killAll,
  overload,
];

/**
 * One or two faults of relief pods, two of fronts, and one of a relay if there are any. They
 * overlap and have different victims.
 */
export function planFaults(
  { fronts, relays, reliefs }: Pick<TierProcesses, "fronts" | "relays" | "reliefs">,
  usualReliefs: number,
  random: SeededRandom,
): PlannedFault[] {
  const staying = reliefs.slice(0, usualReliefs);
  const planned: PlannedFault[] = [];
  const plan = (kind: FaultKind, candidates: readonly string[], atMs: number, leastMs = 300) => {
    const free = candidates.filter((name) => !planned.some(({ victim }) => victim === name));
    const victim = kind === resize ? `relief-${usualReliefs}` : random.pick(free);
    const peer = random.pick(staying.filter((name) => name !== victim));
    // A lease ends after 1 s, a lead after 1.5 s, and a vote after 2.6 s.
    const longestMs = kind.family.startsWith("SIG") && kind.family !== "SIGSTOP" ? 1_500 : 4_500;
    planned.push({ kind, victim, peer, atMs, durationMs: random.integer(leastMs, longestMs) });
  };
  const first = firstFaults[random.seed % firstFaults.length] ?? resize;
  plan(first, staying, random.integer(500, 1_500), first === overload ? 3_000 : 300);
  if (first !== killAll && random.chance(0.5)) {
    plan(random.pick(ofRelief), staying, random.integer(1_500, 4_000));
  }
  // It begins first, so that the front has entries, and it outlasts their leases.
  plan(random.pick(silencing), fronts, random.integer(300, 500), 1_500);
  plan(random.pick(ofFront), fronts, random.integer(2_000, 5_000));
  if (relays.length > 0) plan(random.pick(ofSidecar), relays, random.integer(300, 4_000));
  return planned.toSorted((one, other) => one.atMs - other.atMs);
}
