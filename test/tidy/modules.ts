/**
 * The modules of the source tree, and what each may import. The import check (import-rules.ts) is
 * made from this list, and pages.test.ts compares it with ARCHITECTURE.md.
 */

/** One module: a folder, or the files at the top of one. */
export interface Module {
  /** Folder, or the stem of the files (for `sidecar/main`). */
  readonly name: string;
  /** Decides only: no clock, random, async, log, or built-in of Node. */
  readonly pure?: true;
  /** Regular expression that matches the paths of its files. */
  readonly files: string;
  /** Modules that it may import besides itself, by name, and single files, by path. */
  readonly imports: readonly string[];
  /** npm packages that it may import. */
  readonly packages: readonly string[];
}

function ioModule(
  name: string,
  imports: readonly string[],
  packages: readonly string[] = [],
  files = `^${name}/`,
): Module {
  return { name, files, imports, packages };
}

function pureModule(
  name: string,
  imports: readonly string[],
  packages: readonly string[] = [],
): Module {
  return { ...ioModule(name, imports, packages), pure: true };
}

const messages = ["@bufbuild/protobuf"];
const basics = ["proto/gen", "runtime/pure", "runtime"];
const workBasics = [
  "proto/gen",
  "runtime/pure",
  "resources/settings",
  "sidecar/reports",
  "sidecar/contract/work-contract.ts",
];

/**
 * The folders of a module, in their order. Each imports only those before it, and none of the files
 * beside them, which put them together.
 */
export const layers: Readonly<Record<string, readonly string[]>> = {
  "sidecar/work": [
    "core",
    "jobs",
    "queue",
    "worker",
    "replication",
    "window",
    "service",
    "wire",
    "saved",
    "postgres",
    "host",
    "pods",
    "api/http",
    "api/push",
    "api/grpc",
    "api/sqs",
  ],
  "sidecar/sessions": [
    "store",
    "ring",
    "protocol",
    "membership",
    "table",
    "shm",
    "keys",
    "wire",
    "search",
    "service",
    "local",
    "front",
    "relief",
    "api/http",
    "api/grpc",
    "api/redis",
  ],
};

/** The job client imports nothing of the sidecar but this one file. */
export const jobClient = {
  folder: "clients/typescript/work",
  door: "sidecar/work/shared-with-clients.ts",
} as const;

/** The decisions of the sidecar's subjects; each belongs to the module whose folder it is in. */
const engines: readonly Module[] = [
  pureModule("sidecar/refusals", []),
  pureModule("sidecar/terms", ["proto/gen", "runtime/pure"], messages),
  pureModule("sidecar/reports", ["proto/gen", "runtime/pure"], messages),
  pureModule("sidecar/work/core", workBasics, messages),
  pureModule("sidecar/work/jobs", [...workBasics, "sidecar/work/core"], messages),
  pureModule(
    "sidecar/work/queue",
    [...workBasics, "sidecar/work/core", "sidecar/work/jobs"],
    messages,
  ),
  pureModule(
    "sidecar/work/worker",
    [...workBasics, "sidecar/work/core", "sidecar/terms"],
    messages,
  ),
  pureModule(
    "sidecar/work/replication",
    [
      "proto/gen",
      "runtime/pure",
      "sidecar/work/core",
      "sidecar/work/jobs",
      "sidecar/work/queue",
      "sidecar/terms",
    ],
    messages,
  ),
  pureModule(
    "sidecar/work/window",
    [
      "proto/gen",
      "runtime/pure",
      "sidecar/work/core",
      "sidecar/work/jobs",
      "sidecar/work/queue",
      "sidecar/work/replication",
      "sidecar/terms",
    ],
    messages,
  ),
  pureModule("sidecar/sessions/table", ["runtime/pure"]),
  pureModule("sidecar/sessions/store/records", ["runtime/pure"]),
  pureModule("sidecar/sessions/ring", ["runtime/pure", "sidecar/sessions/store/records"]),
  pureModule("sidecar/sessions/protocol", [
    "runtime/pure",
    "sidecar/sessions/ring",
    "sidecar/sessions/store/records",
  ]),
  pureModule("sidecar/sessions/search/engine", [
    "runtime/pure",
    "sidecar/sessions/protocol",
    "sidecar/sessions/ring",
    "sidecar/sessions/store/records",
  ]),
  pureModule("sidecar/peers/discovery", ["proto/gen", "runtime/pure"], messages),
  pureModule("sidecar/peers/negotiation", ["proto/gen", "runtime/pure"], messages),
  pureModule(
    "sidecar/control/protocol",
    [
      "proto/gen",
      "runtime/pure",
      "sidecar/node/ports.ts",
      "sidecar/sessions/service/tier-state.ts",
      "sidecar/terms",
    ],
    messages,
  ),
];

const sidecarModules: readonly Module[] = [
  ioModule("sidecar/contract", ["runtime"], messages),
  ioModule("sidecar/peers", basics, ["@bufbuild/protobuf", "@fails-components/webtransport"]),
  ioModule(
    "sidecar/http",
    ["proto/gen", "runtime", "sidecar/contract", "sidecar/refusals"],
    ["@bufbuild/protobuf", "fastify", "@fastify/ajv-compiler", "@fastify/swagger"],
  ),
  // Work and sessions never import each other.
  ioModule(
    "sidecar/work",
    [
      ...basics,
      "resources/settings",
      "sidecar/contract",
      "sidecar/peers",
      "sidecar/http",
      "sidecar/refusals",
      "sidecar/reports",
      "sidecar/terms",
    ],
    ["@bufbuild/protobuf", "fastify", "pg"],
  ),
  ioModule("sidecar/sessions/store", basics, ["lmdb", "iovalkey"]),
  ioModule(
    "sidecar/sessions/membership",
    [...basics, "sidecar/sessions/ring", "sidecar/peers", "sidecar/sessions/store/records"],
    messages,
  ),
  ioModule(
    "sidecar/sessions",
    [
      ...basics,
      "resources/settings",
      "sidecar/http",
      "sidecar/peers",
      "sidecar/sessions/membership",
      "sidecar/sessions/store",
      "sidecar/refusals",
    ],
    ["@bufbuild/protobuf", "fastify", "koffi"],
  ),
  ioModule(
    "sidecar/node",
    [
      ...basics,
      "sidecar/peers",
      "sidecar/sessions/store",
      "sidecar/sessions/membership",
      "sidecar/work",
      "sidecar/sessions",
      "sidecar/terms",
    ],
    messages,
  ),
  ioModule(
    "clients/typescript",
    [
      ...basics,
      "resources",
      "sidecar/contract",
      "sidecar/peers/negotiation",
      "sidecar/http",
      "sidecar/work",
      "sidecar/sessions/membership",
      "sidecar/sessions",
      "sidecar/node",
      "sidecar/process",
      "sidecar/refusals",
    ],
    ["@bufbuild/protobuf", "express-session", "@fastify/session", "@opentelemetry/api", "yaml"],
  ),
  ioModule(
    "sidecar/control",
    [...basics, "sidecar/node", "sidecar/terms"],
    ["@bufbuild/protobuf", "@connectrpc/connect", "@connectrpc/connect-node"],
  ),
  ioModule(
    "sidecar/process",
    [
      ...basics,
      "resources/settings",
      "sidecar/contract",
      "sidecar/peers",
      "sidecar/http",
      "sidecar/work",
      "sidecar/sessions/membership",
      "sidecar/sessions",
      "sidecar/node",
      "sidecar/control",
      "sidecar/refusals",
      "sidecar/reports",
      "sidecar/terms",
    ],
    ["@bufbuild/protobuf", "fastify", "koffi", "yaml"],
  ),
  ioModule(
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

const operatorModules: readonly Module[] = [
  ioModule(
    "operator/kubernetes",
    ["runtime", "runtime/pure"],
    ["@kubernetes/client-node", "undici", "prom-client", "yaml", "zod"],
  ),
  pureModule("operator/manifests", ["resources"]),
  pureModule("operator/reconcile", ["resources", "runtime/pure", "sidecar/terms"]),
  // The API server sends it each new pod that opted in.
  ioModule("operator/injection/webhook", [
    "runtime/pure",
    "runtime",
    "resources",
    "operator/manifests",
    "operator/injection",
  ]),
  pureModule("operator/injection", ["resources", "operator/manifests"]),
  ioModule(
    "operator/control",
    [
      ...basics,
      "resources",
      "sidecar/terms",
      // The hash of a route, which announcements name too.
      "sidecar/peers/signed-announcement.ts",
    ],
    ["@bufbuild/protobuf", "@connectrpc/connect", "@connectrpc/connect-node"],
  ),
  ioModule(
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
      "sidecar/terms",
      // What the operator says of a contract holds for sidecars: one reader for both.
      "sidecar/contract/contract-descriptors.ts",
      "sidecar/contract/contract.ts",
      "sidecar/contract/encode-schedules.ts",
    ],
    [...messages, "lru-cache"],
  ),
  ioModule(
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

/** Every module that may exist, with its imports. A folder inside another one stands before it. */
export const modules: readonly Module[] = [
  ioModule("proto/gen/codecs", ["proto/gen", "runtime"]),
  ioModule("proto/gen", [], messages),
  pureModule("runtime/pure", ["proto/gen"], messages),
  ioModule(
    "runtime",
    ["runtime/pure"],
    ["croner", "koffi", "pino", "prom-client", "@peculiar/x509", "reflect-metadata"],
  ),
  // For programs that should not load zod.
  pureModule("resources/settings", ["runtime/pure"]),
  pureModule(
    "resources",
    ["runtime/pure", "proto/gen"],
    ["zod", "@bufbuild/protobuf", "fastest-levenshtein"],
  ),
  ...engines,
  ...sidecarModules,
  ...operatorModules,
  ioModule("cli/console/page", ["cli/console/api.ts"], ["preact", "uplot"]),
  ioModule(
    "cli",
    [
      "sidecar/work/postgres/index.ts",
      "sidecar/work/saved/queue-file.ts",
      "proto/gen",
      "runtime/pure",
      "runtime",
      "resources",
      "operator/kubernetes",
      "operator/manifests",
      "operator/injection",
      "sidecar/sessions",
      "sidecar/process",
      "sidecar/reports",
      "sidecar/terms",
      // To refuse the schedules that a sidecar would refuse.
      "sidecar/contract/contract.ts",
      "sidecar/contract/encode-schedules.ts",
      // To show the results of steps with all their digits.
      "sidecar/contract/exact-json.ts",
      // For the states of a job.
      "sidecar/work/core/job.ts",
      // To find the parent of a batch.
      "sidecar/work/core/batch-id.ts",
      // What `spillway/relief` exports.
      "sidecar/sessions/store/relief-store.ts",
      "sidecar/sessions/store/store-contract.ts",
    ],
    [
      "@bufbuild/buf",
      "@bufbuild/protobuf",
      "@kubernetes/client-node",
      "commander",
      "fastify",
      "lru-cache",
      "ws",
      "yaml",
      "zod",
    ],
  ),
];

/** Trees that ship, whose files all belong to a module. */
export const shippedTrees = [
  "cli",
  "clients/typescript",
  "operator",
  "proto/gen",
  "resources",
  "runtime",
  "sidecar",
] as const;

/** @returns undefined when there is none of this name. */
export function moduleNamed(name: string): Module | undefined {
  return modules.find((candidate) => candidate.name === name);
}

/** @returns the module a file belongs to; undefined when it is in none. */
export function moduleOf(path: string): Module | undefined {
  return modules.find((candidate) => new RegExp(candidate.files).test(path));
}
