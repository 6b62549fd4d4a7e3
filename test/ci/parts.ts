/** The steps of each part of `.ci/nightly`. A step is a command for bash. */
import { randomInt } from "node:crypto";

/** Builds Kubernetes 1.36, or downloads the version that `KUBERNETES` names. */
const getKubernetes = "node_modules/.bin/node test/pods/programs.ts";

/** It stands in the commands, so that the report shows how to repeat a failure. */
const seed = randomInt(1, 1_000_000) * 1_000;

const files = (folder: string) => [`npm run test:nightly -- test/nightly/${folder}/`];
const pods = (folder: string, variables = "") => [
  getKubernetes,
  `${variables}npm run test:pods -- test/pods/${folder}/ test/pods/audit`,
];
const simulate = (name: string, seeds: number) =>
  `npm run sim -- ${name} --seed ${seed} --seeds ${seeds}`;

/** Each of `soakBreaks` must cause at least one of these. */
const soakFindings = [
  "heapKiB of sidecar worker-0",
  ...["replicated", "postgres"].flatMap((store) => [
    `${store}: an acknowledged job was lost`,
    `${store}: a repeated key made a second job`,
    `${store}: an erased job came back`,
    `${store}: a time of a schedule was doubled`,
    `${store}: a job was granted while its tenant was paused`,
    `${store}: the settings of a tenant were lost`,
  ]),
  "heapKiB of sidecar .*producer-0",
  "gone tenants: records has",
].map((it) => `grep -q '^wrong: .*${it}' <<<"$out"`);

export const nightlyParts: Readonly<Record<string, readonly string[]>> = {
  breaks: files("breaks"),
  browser: files("browser"),
  drivers: files("drivers"),
  pages: files("pages"),
  release: [getKubernetes, ...files("release")],
  sessions: files("sessions"),
  site: files("site"),
  sqs: files("sqs"),
  stacks: files("stacks"),
  work: files("work"),
  upgrade: files("upgrade"),
  frameworks: ["npm run test:frameworks"],
  "python-servers": [...files("servers"), "SLEEPS=100000 npm run test:python -- -k heap_level"],
  seeds: [
    `SEED=${seed} npx vitest run --project unit --project slow --project component`,
    `SEED=${seed} npm run test:programs -- redis/listener streams/bad-input`,
    `SEED=${seed} npm run test:python -- -k test_replay`,
    simulate("sessions", 1_000),
    simulate("queues", 500),
    simulate("postgres", 500),
    simulate("jobs", 500),
    ...["queues", "sessions", "postgres"].map((name) => simulate(`extreme-${name}`, 70)),
    ...["extremes", "membership", "repeats", "work"].map((name) => simulate(name, 100)),
  ],
  tortures: [
    "npm run torture -- linearizability --histories 100",
    "npm run torture -- table --kills 300",
    "npm run torture -- table --kills 40 --own-pids",
    "npm run torture -- sessions --sessions 20000 --kills 8",
    "npm run torture -- streams --kills 40",
    "npm run torture -- operations",
  ],
  postgres: [
    ...files("postgres"),
    "npm run torture -- postgres --kills 45",
    "POSTGRES_PROGRAMS=$NEWEST_POSTGRES/bin npm run torture -- postgres --kills 45",
    "npm run torture -- postgres --kills 1 --with-locked-term | grep ': documents-0 stood still'",
    "npm run torture -- postgres --kills 20 --without-fence | grep 'its result was stored'",
    "npm run torture -- postgres --kills 8 --with-broken-keys" +
      " | grep -cE 'wrong: (newest-runs|keep|one-lease),' | grep -x 3",
    "POSTGRES_PROGRAMS=$NEWEST_POSTGRES/bin npm run test:programs -- postgres/ scenarios/postgres",
  ],
  newsletter: ["npm run torture -- newsletter", "npm run torture -- newsletter --postgres"],
  soak: [
    "npm run torture -- soak",
    `out=$(npm run torture -- soak --minutes 3 --with-breaks); echo "$out"; ` +
      soakFindings.join(" && "),
    "npm run torture -- soak-operator",
  ],
  // This only checks that the benchmarks run. Their speed on a shared machine means little.
  benchmarks: [
    getKubernetes,
    ...[
      "table transport sidecar idle work workloads",
      "control operator pods sessions redis postgres console django celery",
    ]
      .flatMap((names) => names.split(" "))
      .map((name) => `npm run bench -- ${name} --size small`),
  ],
  cluster: [getKubernetes, "npm run test:cluster"],
  chart: [getKubernetes, "npm run test:chart"],
  "pods-install": pods("install"),
  "pods-load": pods("load"),
  "pods-operator": pods("operator"),
  "pods-ordinary-day": pods("ordinary-day"),
  "pods-queues": pods("queues"),
  "pods-releases": pods("releases"),
  "pods-sessions": pods("sessions"),
  "pods-session-faults": pods("session-faults"),
  "pods-three-nodes": pods("three-nodes", "NODES=3 "),
};
