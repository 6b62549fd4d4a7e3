/**
 * These objects reproduce the situations of docs/operations/what-can-break.md that can share a
 * cluster. Each has its own contract, so that no worker serves another situation. Most share two
 * pods: `asks` hosts the queues, and `works` has the workers.
 */
import { compileProto } from "../support/compile-proto.ts";
import { podTemplate, type ProgramPod, programPod } from "./program-pods.ts";

/** Where all but one is made. */
export const brokenNamespace = "what-can-break";

/** Where the operator scales nothing. */
export const unscaledNamespace = "kube-system";

/** Port that many-workers.ts listens on, and one that nobody does. */
const port = { open: 8_090, closed: 8_099 } as const;

/** What the worker of a Capability does, see programs/many-workers.ts. */
const workers = {
  "too-few": "holds",
  overloaded: "holds",
  "too-slow": "late",
  failing: "fails",
  "given-up": "rejects",
  overflowing: "holds",
  filling: "holds",
  halted: "does",
  alone: "does",
  together: "does",
  heavy: "holds",
  walled: "does",
  unplugged: "does",
} as const;

/** Jobs that are added to the queues, once their first figures were read. */
export const addedJobs: Readonly<Record<string, number>> = {
  unserved: 1,
  "too-few": 3,
  overloaded: 3,
  "wrong-path": 1,
  "too-slow": 3,
  failing: 3,
  "given-up": 3,
  overflowing: 4,
  filling: 9,
};

type Part = Readonly<Record<string, unknown>>;

/** `too-few` → `TooFew`. */
function messageName(situation: string): string {
  return situation.replaceAll(/(?:^|-)([a-z])/g, (_, letter: string) => letter.toUpperCase());
}

const known = new Map<string, string>();

/** A contract of the situation's own messages. @param field of the request. */
function contractOf(situation: string, field = "string text = 1;"): Part {
  const name = messageName(situation);
  const proto =
    `syntax = "proto3";\npackage broken.v1;\n` +
    `message ${name}Request { ${field} }\nmessage ${name}Response {}\n`;
  const descriptorSet =
    known.get(proto) ?? Buffer.from(compileProto({ "broken.proto": proto })).toString("base64");
  known.set(proto, descriptorSet);
  const request = `broken.v1.${name}Request`;
  const response = `broken.v1.${name}Response`;
  return { request, response, schema: { descriptorSet } };
}

function resource(kind: string, name: string, spec: Part): Part {
  return { apiVersion: "spillway.dev/v1alpha1", kind, metadata: { name }, spec };
}

const podsOf = (app: string): Part => ({ matchLabels: { app } });

/** Without standbys, the queues stay in the producers, whose metrics are read. */
const noStandbys = { standbys: false } as const;

function demand(name: string, spec: Part = {}): Part {
  return resource("Demand", name, {
    store: "Memory",
    contract: contractOf(name),
    selector: podsOf("asks"),
    queue: noStandbys,
    ...spec,
  });
}

function capability(name: string, spec: Part = {}): Part {
  const shared = { contract: contractOf(name), selector: podsOf("works") };
  return resource("Capability", name, { ...shared, ...spec });
}

function tier(name: string, selector: Part, entryCount: number, spec: Part = {}): Part {
  const table = { entryCount, entrySizeBytes: 1_024 };
  return resource("SessionTier", name, { front: { selector }, table, ...spec });
}

const ends = { graceSeconds: 1 } as const;
const pod = (name: string, run: readonly string[], over: Partial<ProgramPod> = {}): object =>
  programPod(name, { run, labels: { app: name }, ...ends, ...over });

/** Its pods never start: no node has the name. */
const nowhere = { node: "nowhere" } as const;

const deployment = {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "first-scaler" },
  spec: {
    replicas: 2,
    selector: podsOf("first-scaler"),
    template: podTemplate({
      run: ["many-workers.ts"],
      labels: { app: "first-scaler" },
      ...nowhere,
    }),
  },
};

const targetRef = { kind: "Deployment", name: "first-scaler" } as const;
const scale = { targetRef, minReplicas: 0, maxReplicas: 2 } as const;
const held = { lease: { duration: "1h", maxRuntime: "2h" } } as const;
/** Such jobs are not dead before their row was looked at. */
const triedLong = { maxAttempts: 100, backoff: { initial: "2s", max: "5s" } } as const;
const triedSoon = { maxAttempts: 100, backoff: { initial: "10ms", max: "100ms" } } as const;

/** Both ends of a route. */
const both = (name: string, ofDemand: Part = {}, ofCapability: Part = {}): object[] => [
  demand(name, ofDemand),
  capability(name, ofCapability),
];

const pausing = { annotations: { "spillway.dev/reconcile": "paused" } };

/** What is there from the beginning. */
export const firstObjects: readonly object[] = [
  pod("asks", ["facts.ts", "stay"]),
  pod("works", ["many-workers.ts", ...Object.entries(workers).map((it) => it.join("="))]),
  demand("unserved"),
  ...both("too-few", { desiredProviders: 3, ...held }),
  ...both("overloaded", held),
  ...both("deaf", {}, { deliver: { port: port.closed } }),
  ...both("not-ready", {}, { deliver: { port: port.open, readyPath: "/ready" } }),
  ...both("wrong-path", {}, { deliver: { port: port.open, path: "/nowhere" } }),
  ...both("idle"),
  pod("crashing", ["missing.ts"]),
  ...both("crashing", {}, { selector: podsOf("crashing") }),
  ...both("too-slow", { lease: { duration: "1s" }, retry: triedSoon }),
  ...both("failing", { retry: triedLong }),
  ...both("given-up"),
  ...both("overflowing", { queue: { ...noStandbys, maxJobs: 1 }, ...held }),
  ...both("filling", { queue: { ...noStandbys, maxJobs: 10 }, ...held }),
  ...both("halted", { paused: true }),
  ...both("alone"),
  { ...demand("left-alone"), metadata: { name: "left-alone", ...pausing } },
  ...both("unlike", {}, { contract: contractOf("unlike", "int32 text = 1;") }),
  demand("undescribed", {
    contract: {
      ...contractOf("undescribed"),
      schema: { configMapRef: { name: "nowhere", key: "nowhere.binpb" } },
    },
  }),
  pod("unplugged", ["facts.ts", "stay"]),
  ...both("unplugged", { selector: podsOf("unplugged"), store: "Postgres" }),
  demand("unselected", { selector: podsOf("nobody") }),
  programPod("bare", {
    run: ["many-workers.ts"],
    labels: { app: "bare", "spillway.dev/inject": "false" },
    ...ends,
  }),
  demand("bare", { selector: podsOf("bare") }),
  pod("unplaced", ["many-workers.ts"], nowhere),
  demand("unplaced", { selector: podsOf("unplaced") }),
  capability("targetless", { scale: { ...scale, targetRef: { ...targetRef, name: "nowhere" } } }),
  deployment,
  ...both("first-scaler", { selector: podsOf("unplaced") }, { scale }),
  tier("too-large", podsOf("asks"), 100_000, { perPod: true }),
  tier("grown", podsOf("asks"), 30_000, { perPod: true }),
  tier(
    "apart",
    { matchExpressions: [{ key: "app", operator: "In", values: ["asks", "works"] }] },
    100,
    { perPod: true },
  ),
  // Nobody listens there.
  tier("valkey-away", podsOf("works"), 100, {
    relief: { valkey: { address: "valkey://127.0.0.1:1" } },
  }),
  // The cluster has two machines.
  tier("few-machines", podsOf("works"), 100, { relief: {} }),
];

/** The rows that depend on where pods run. `walled` gets its worker in `secondObjects`. */
export function placedObjects(near: string, far: string): readonly object[] {
  const run = ["facts.ts", "stay"];
  const pairOf = (...values: string[]) => ({
    matchExpressions: [{ key: "app", operator: "In", values }],
  });
  return [
    ...["left", "right"].map((name) => pod(name, run, { node: near })),
    pod("behind-wall", run, { node: far }),
    pod("distant", run, { node: far }),
    ...both("together", { selector: pairOf("left", "right") }),
    ...both("heavy", { selector: pairOf("left", "distant"), ...held }),
    demand("unscheduled", {
      // Two nodes, so that the queue is redundant and the schedule is its only problem.
      selector: pairOf("left", "distant"),
      schedules: [{ name: "nightly", cron: "61 2 * * *" }],
    }),
    demand("walled", { selector: podsOf("behind-wall") }),
  ];
}

/** What follows once the first ones are in force. */
export const secondObjects: readonly object[] = [
  tier("grown", podsOf("asks"), 31_000, { perPod: true }),
  // The older Capability scales the target.
  capability("second-scaler", { scale }),
  capability("walled"),
];

/** What the operator will not scale for, in `unscaledNamespace`. */
export const unscaledObjects: readonly object[] = [capability("forbidden", { scale })];

/** A Demand with more workers than any version allows, see `storeOutgrown`. */
export const outgrownDemand = demand("outgrown", { maxProviders: 2_000 });

/** A Demand that is created while no operator runs. */
export const unseenDemand = demand("unseen");

/** A pod that starts while no operator runs. Its sidecar must be added by hand. */
export const unconfiguredPod = pod("unconfigured", ["many-workers.ts"]);

/** A Demand whose pods were given an authority that will be replaced. */
export const cutOffDemand = demand("cut-off");

/** A pod that only tries whether it would be taken. */
export const triedPod = pod("tried", ["many-workers.ts"]);
