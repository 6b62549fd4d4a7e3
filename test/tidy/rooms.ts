/**
 * The rooms of the house and the arrows between them: who may import whom. A folder imports only
 * from those below it. This table is the source of the import check (arrow-rules.ts) and is held
 * against ARCHITECTURE.md by pages.test.ts.
 */

/** One room: a folder, or the files at the top of one. */
export interface Room {
  /** Folder, or the stem of the files (for `sidecar/main`). */
  readonly name: string;
  /** Decides only: no clock, random, async, log, or built-in of Node. */
  readonly pure?: true;
  /** Regular expression that matches the paths of its files. */
  readonly files: string;
  /** Rooms that it may import besides itself, by name, and single files, by path. */
  readonly rooms: readonly string[];
  /** npm packages that it may import. */
  readonly packages: readonly string[];
}

function room(
  name: string,
  rooms: readonly string[],
  packages: readonly string[] = [],
  files = `^${name}/`,
): Room {
  return { name, files, rooms, packages };
}

function pureRoom(name: string, rooms: readonly string[], packages: readonly string[] = []): Room {
  return { ...room(name, rooms, packages), pure: true };
}

const messages = ["@bufbuild/protobuf"];
const basics = ["proto/gen", "runtime/pure", "runtime"];

/** The decisions of the sidecar's subjects; each belongs to the room whose folder it is in. */
const engines: readonly Room[] = [
  pureRoom(
    "sidecar/work/engine",
    ["proto/gen", "runtime/pure", "resources/settings", "sidecar/contract/work-contract.ts"],
    messages,
  ),
  pureRoom("sidecar/sessions/table", ["runtime/pure"]),
  pureRoom("sidecar/store/records", ["runtime/pure"]),
  pureRoom("sidecar/ring/engine", ["runtime/pure", "sidecar/store/records"]),
  pureRoom("sidecar/sessions/engine", [
    "runtime/pure",
    "sidecar/ring/engine",
    "sidecar/store/records",
  ]),
  pureRoom("sidecar/peers/discovery", ["proto/gen", "runtime/pure"], messages),
  pureRoom("sidecar/peers/negotiation", ["proto/gen", "runtime/pure"], messages),
  pureRoom(
    "sidecar/control/protocol",
    [
      "proto/gen",
      "runtime/pure",
      "sidecar/node/ports.ts",
      "sidecar/sessions/tier-state.ts",
      "sidecar/work/work-status.ts",
    ],
    messages,
  ),
];

const sidecarRooms: readonly Room[] = [
  room("sidecar/contract", ["runtime"], messages),
  room("sidecar/peers", basics, ["@bufbuild/protobuf", "@fails-components/webtransport"]),
  room(
    "sidecar/http",
    ["proto/gen", "runtime", "sidecar/contract"],
    ["@bufbuild/protobuf", "fastify", "@fastify/ajv-compiler", "@fastify/swagger"],
  ),
  // Work and sessions never import each other.
  room(
    "sidecar/work",
    [...basics, "resources/settings", "sidecar/contract", "sidecar/peers", "sidecar/http"],
    ["@bufbuild/protobuf", "fastify"],
  ),
  room("sidecar/store", basics, ["lmdb", "iovalkey"]),
  room("sidecar/ring", [...basics, "sidecar/peers"]),
  room(
    "sidecar/sessions",
    [
      ...basics,
      "resources/settings",
      "sidecar/http",
      "sidecar/peers",
      "sidecar/ring",
      "sidecar/store",
    ],
    ["@bufbuild/protobuf", "fastify", "koffi"],
  ),
  room(
    "sidecar/node",
    [...basics, "sidecar/peers", "sidecar/store", "sidecar/work", "sidecar/sessions"],
    messages,
  ),
  room(
    "sidecar/sdk",
    [
      ...basics,
      "resources/settings",
      "sidecar/contract",
      "sidecar/http",
      "sidecar/work",
      "sidecar/sessions",
      "sidecar/node",
    ],
    ["@bufbuild/protobuf", "express-session", "@fastify/session", "@opentelemetry/api"],
  ),
  room(
    "sidecar/control",
    [...basics, "sidecar/node"],
    ["@bufbuild/protobuf", "@connectrpc/connect", "@connectrpc/connect-node"],
  ),
  room(
    "sidecar/process",
    [
      ...basics,
      "resources/settings",
      "sidecar/contract",
      "sidecar/peers",
      "sidecar/http",
      "sidecar/work",
      "sidecar/sessions",
      "sidecar/node",
      "sidecar/control",
    ],
    ["@bufbuild/protobuf", "fastify", "koffi", "yaml"],
  ),
  room(
    "sidecar/main",
    [
      "runtime",
      "sidecar/peers",
      "sidecar/http",
      "sidecar/node",
      "sidecar/control",
      "sidecar/process",
    ],
    [],
    "^sidecar/[^/]+$",
  ),
];

const operatorRooms: readonly Room[] = [
  room(
    "operator/kubernetes",
    ["runtime", "runtime/pure"],
    ["@kubernetes/client-node", "undici", "prom-client"],
  ),
  pureRoom("operator/manifests", ["resources"]),
  pureRoom("operator/reconcile", ["resources", "runtime/pure"]),
  // Asked by the API server about pods, where it has no MutatingAdmissionPolicy.
  room("operator/injection/webhook", [
    "runtime/pure",
    "runtime",
    "resources",
    "operator/manifests",
    "operator/injection",
  ]),
  pureRoom("operator/injection", ["resources", "operator/manifests"]),
  room(
    "operator/control",
    [
      ...basics,
      "resources",
      // The hash of a route, which announcements name too.
      "sidecar/peers/signed-announcement.ts",
    ],
    ["@bufbuild/protobuf", "@connectrpc/connect", "@connectrpc/connect-node"],
  ),
  room(
    "operator/controller",
    [
      "proto/gen",
      "runtime",
      "resources",
      "operator/kubernetes",
      "operator/manifests",
      "operator/reconcile",
      "operator/injection",
      "operator/control",
      // What the operator says of a contract holds for sidecars: one reader for both.
      "sidecar/contract/contract-descriptors.ts",
    ],
    [...messages, "lru-cache"],
  ),
  room(
    "operator/main",
    [
      "runtime",
      "resources",
      "operator/kubernetes",
      "operator/manifests",
      "operator/injection",
      "operator/injection/webhook",
      "operator/control",
      "operator/controller",
    ],
    [],
    "^operator/[^/]+$",
  ),
];

/** Every room that may exist, with its arrows. A folder inside another one stands before it. */
export const rooms: readonly Room[] = [
  room("proto/gen", [], messages),
  pureRoom("runtime/pure", ["proto/gen"], messages),
  room("runtime", ["runtime/pure"], ["pino", "prom-client", "@peculiar/x509", "reflect-metadata"]),
  // For programs that should not load zod.
  pureRoom("resources/settings", ["runtime/pure"]),
  pureRoom(
    "resources",
    ["runtime/pure", "proto/gen"],
    ["zod", "@bufbuild/protobuf", "fastest-levenshtein"],
  ),
  ...engines,
  ...sidecarRooms,
  ...operatorRooms,
  room(
    "cli",
    [
      "proto/gen",
      "runtime/pure",
      "runtime",
      "resources",
      "operator/kubernetes",
      "operator/manifests",
      "operator/injection",
      "sidecar/sessions",
      // To find queues on disks that no sidecar reads.
      "sidecar/store/write-ahead-log.ts",
    ],
    ["@bufbuild/buf", "@bufbuild/protobuf", "commander", "ws", "yaml", "zod"],
  ),
];

/** Trees that ship, whose files all belong to a room. */
export const shippedTrees = [
  "cli",
  "operator",
  "proto/gen",
  "resources",
  "runtime",
  "sidecar",
] as const;

/** @returns undefined when there is none of this name. */
export function roomNamed(name: string): Room | undefined {
  return rooms.find((candidate) => candidate.name === name);
}

/** @returns the room a file belongs to; undefined when it is in none. */
export function roomOf(path: string): Room | undefined {
  return rooms.find((candidate) => new RegExp(candidate.files).test(path));
}
