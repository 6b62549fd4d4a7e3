import { expect, test } from "vitest";
import { formatStatus } from "../../../../cli/inspect/index.ts";
import {
  folderSections,
  folderStatus,
  type ObservedProgram,
} from "../../../../cli/up/folder-status.ts";
import { withFacts } from "../message-facts.ts";

const route = { request: "a.Q", response: "a.R" };
const address = { host: "127.0.0.1", port: 1_234 };
const record = { folder: "demo", warnings: [], notInEffect: [] };
const none = { ready: 0, running: 0, delayed: 0, done: 0, dead: 0 };

interface Parts {
  readonly demands?: object[];
  readonly capabilities?: object[];
  readonly tiers?: object[];
  readonly peers?: object[];
}

function observed(name: string, parts: Parts, over: object = {}): ObservedProgram {
  return {
    recorded: {
      name,
      role: "front",
      replica: 0,
      nodeId: `${name}-0.abc`,
      process: { pid: 10, startTime: "1" },
      isFinished: false,
      lastEndsMs: [],
      restarts: 0,
      sidecar: {
        process: { pid: 20, startTime: "1" },
        socketPath: `/run/${name}-0.sock`,
        admin: address,
        opsSocketPath: `/run/${name}-0.ops`,
        restarts: 0,
      },
    },
    programAlive: true,
    isCrashLooping: false,
    sidecarAlive: true,
    report: { ok: true, demands: [], capabilities: [], tiers: [], peers: [], ...parts },
    unready: [],
    ...over,
  } as ObservedProgram;
}

function demand(over: object = {}): object {
  return {
    name: "thumbs",
    ...route,
    counts: none,
    oldestReadySeconds: 0,
    paused: false,
    desiredProviders: 1,
    maxProviders: 5,
    workers: [{ id: "p", running: 0, credit: 1 }],
    ...over,
  };
}

test("a Demand has the numbers of its primary, and not those of one that was replaced", () => {
  const counts = { ready: 1, running: 2, delayed: 3, done: 4, dead: 0 };
  const workers = [{ id: "p", rttMs: 5, running: 2, credit: 4 }];
  const asPrimary = (primary: string, term: number) => ({
    replication: { role: "primary", term, primary, isRedundant: true },
  });
  const status = folderStatus(record, [
    observed("a", { demands: [demand({ ...asPrimary("a", 1), counts: { ...none, ready: 9 } })] }),
    observed("b", {
      demands: [demand({ ...asPrimary("b", 2), counts, oldestReadySeconds: 7, workers })],
    }),
  ]);
  expect(status.demands).toEqual([
    {
      name: "thumbs",
      counts,
      oldestReadySeconds: 7,
      desiredProviders: 1,
      maxProviders: 5,
      connectedWorkers: 1,
      workers,
      replication: { term: 2, primary: "b", state: "redundant" },
    },
  ]);
  expect(status.problems).toEqual([]);
});

test("a Capability lists the Demands that it has joined, not those it is still joining", () => {
  const links = [
    { demand: "thumbs", node: "a", state: "joined" },
    { demand: "other", node: "a", state: "asking" },
  ];
  const part = { name: "thumber", ...route, running: 1, slots: 2, demands: links };
  const status = folderStatus(record, [
    observed("a", { capabilities: [part] }),
    observed("b", { capabilities: [part] }),
  ]);
  expect(status.capabilities).toEqual([
    { name: "thumber", running: 2, slots: 4, demands: ["thumbs"] },
  ]);
});

const table = {
  name: "carts",
  entries: 3,
  capacity: 10,
  misses: 1,
  evictions: 2,
  recentEvictions: 0,
};

test("a tier with perPod that several programs use is reported as not shared", () => {
  const one = { tiers: [{ ...table, hits: { front: 5 } }] };
  const alone = folderStatus(record, [observed("a", one)]);
  expect(formatStatus(folderSections(alone))).toContain("no problems");
  expect(folderStatus(record, [observed("a", one), observed("b", one)])).toMatchObject({
    problems: [expect.stringMatching(/^The SessionTier carts is not shared: .* Remove `perPod` /)],
    problemCodes: ["NOT_SHARED"],
  });
});

test("the tables of a tier are summed, and those that do not serve do not count as fronts", () => {
  const status = folderStatus(record, [
    observed("a", { tiers: [{ ...table, hits: { front: 5 } }] }),
    observed("b", { tiers: [{ ...table, hits: { front: 1 } }] }),
    observed("c", { tiers: [{ ...table, entries: 0, hits: { front: 0 }, notServing: "x" }] }),
  ]);
  expect(status.tiers).toEqual([
    {
      name: "carts",
      fronts: 2,
      entries: 6,
      capacity: 30,
      hits: { front: 6 },
      misses: 3,
      evictions: 6,
    },
  ]);
});

const capability = { name: "thumber", ...route, running: 0, slots: 1, demands: [] };
const problems: readonly [string, ObservedProgram[], unknown[]][] = [
  [
    "a program that exited",
    [
      observed(
        "a",
        {},
        { programAlive: false, recorded: { ...observed("a", {}).recorded, lastEnd: "SIGKILL" } },
      ),
    ],
    [expect.stringMatching(/^a-0 .*not running.*SIGKILL.*spillway up/)],
  ],
  [
    "a sidecar that exited",
    [observed("a", {}, { sidecarAlive: false, report: { ok: false, reason: "x" } })],
    [withFacts("sidecar of a-0", "not running", "spillway up")],
  ],
  [
    "a sidecar that does not respond",
    [observed("a", {}, { report: { ok: false, reason: "connect ECONNREFUSED" } })],
    [withFacts("sidecar of a-0", "connect ECONNREFUSED")],
  ],
  [
    "no worker",
    [observed("a", { demands: [demand({ workers: [], counts: { ...none, ready: 3 } })] })],
    [withFacts("Demand thumbs", "no worker", "3")],
  ],
  [
    "too few workers",
    [observed("a", { demands: [demand({ desiredProviders: 3 })] })],
    [withFacts("Demand thumbs", "1 of 3", "workers")],
  ],
  [
    "a queue that refuses jobs",
    [observed("b", { demands: [demand({ fullRefusals: "the last job was refused 2 s ago" })] })],
    [withFacts("Demand thumbs", "full", "the last job was refused 2 s ago")],
  ],
  [
    "a pause, and nothing of jobs that died long ago, which are counted",
    [observed("a", { demands: [demand({ paused: true, counts: { ...none, dead: 2 } })] })],
    [withFacts("Demand thumbs", "paused")],
  ],
  [
    "jobs that died lately, with the last one",
    [
      observed("a", {
        demands: [
          demand({
            counts: { ...none, dead: 2 },
            lastDead: { jobId: "t2", code: "E2", ageSeconds: 2 },
          }),
        ],
      }),
    ],
    [
      withFacts(
        "2 jobs",
        "thumbs",
        "dead",
        "E2",
        "spillway explain demo t2",
        "spillway redrive demo thumbs",
      ),
    ],
  ],
  [
    "dead jobs that cannot be redriven",
    [observed("a", { demands: [demand({ deadDropped: "the last one 2s ago" })] })],
    [withFacts("Demand thumbs", "deleted", "2s ago")],
  ],
  [
    "a removed demand with unfinished jobs, and not that it has no worker, or dead jobs",
    [
      observed("a", {
        demands: [
          demand({
            droppedInSeconds: 500,
            workers: [],
            lastDead: { jobId: "t", code: "E", ageSeconds: 1 },
            counts: { ready: 1, running: 2, delayed: 3, done: 10, dead: 4 },
          }),
        ],
      }),
    ],
    [withFacts("Demand thumbs", "removed", "10", "9 min", "manifest")],
  ],
  [
    "nothing of a removed demand whose jobs have finished",
    [observed("a", { demands: [demand({ droppedInSeconds: 500, workers: [] })] })],
    [],
  ],
  [
    "an application that gets nothing",
    [
      observed("a", {
        capabilities: [{ ...capability, notDelivering: "the application does not pull" }],
      }),
    ],
    [withFacts("Capability thumber", "a-0", "no work", "the application does not pull")],
  ],
  [
    "a worker that is slower than its leases",
    [observed("a", { capabilities: [{ ...capability, lostLeases: "2 leases of 2 s ran out" }] })],
    [withFacts("Capability thumber", "a-0", "2 leases of 2 s ran out")],
  ],
  [
    "results that are refused",
    [observed("a", { capabilities: [{ ...capability, refusedResults: "1 result was refused" }] })],
    [withFacts("Capability thumber", "a-0", "invalid", "1 result was refused")],
  ],
  [
    "a table that can't be made",
    [observed("a", { tiers: [{ ...table, hits: { front: 0 }, notServing: "it needs 9 GiB" }] })],
    [withFacts("SessionTier carts", "a-0", "no sessions", "it needs 9 GiB")],
  ],
  [
    "a table that is too small for its sessions",
    [observed("a", { tiers: [{ ...table, hits: { front: 0 }, recentEvictions: 7 }] })],
    [
      withFacts(
        "SessionTier carts",
        "a-0",
        "full",
        "5 minutes",
        "7",
        "ttl.idle",
        "table.entryCount",
      ),
    ],
  ],
  [
    "Redis commands that were refused",
    [
      observed("a", {
        tiers: [
          {
            ...table,
            hits: { front: 0 },
            recentRefusals: [
              { command: "SCAN", count: 50, detail: "move it" },
              { command: "SET", count: 2, detail: "store less" },
              { command: "SADD", count: 7, detail: "move it" },
            ],
          },
        ],
      }),
    ],
    [
      withFacts("SessionTier carts", "a-0", "refused", "SCAN", "50", "SADD", "7", "move it"),
      withFacts("SessionTier carts", "a-0", "refused", "SET", "2", "store less"),
    ],
  ],
  [
    "contracts that differ, once",
    [
      observed("b", { demands: [demand({ workers: [] })] }),
      observed("a", {
        capabilities: [
          {
            ...capability,
            notDelivering: "no demand is joined: field 2.",
            demands: [{ demand: "thumbs", node: "b", state: "incompatible", reason: "field 2." }],
          },
        ],
      }),
    ],
    [withFacts("Capability thumber", "a-0", "Demand thumbs", "b", "field 2")],
  ],
  [
    "a worker that a queue lacks and cannot reach",
    [
      observed("a", {
        demands: [demand({ workers: [] })],
        peers: [{ id: "b-0.abc", connected: false, notConnected: "its certificate is refused" }],
      }),
      observed("b", { capabilities: [capability] }),
    ],
    [
      withFacts("Demand thumbs", "no worker"),
      withFacts("a-0", "not connected", "b-0.abc", "its certificate is refused"),
    ],
  ],
  [
    "why a worker cannot reach a queue that has never dialled it",
    [
      observed("a", {
        demands: [demand({ workers: [] })],
        peers: [{ id: "b-0.abc", connected: false }],
      }),
      observed("b", {
        capabilities: [capability],
        peers: [{ id: "a-0.abc", connected: false, notConnected: "ECONNREFUSED" }],
      }),
    ],
    [withFacts("Demand thumbs", "no worker"), withFacts("a-0", "b-0.abc", "ECONNREFUSED")],
  ],
  [
    "not two nodes that need no connection",
    [
      observed("a", {
        capabilities: [capability],
        peers: [{ id: "b-0.abc", connected: false, notConnected: "the connection is not in use" }],
      }),
      observed("b", { capabilities: [capability] }),
    ],
    [],
  ],
];

test.each(problems)("status reports the problem: %s", (_name, programs, expected) => {
  expect(folderStatus(record, programs).problems).toEqual(expected);
});

test("startup warnings and changes that were not applied are reported as problems", () => {
  const told = { ...record, warnings: ["x selects nothing"], notInEffect: ["y is refused."] };
  expect(folderStatus(told, [])).toMatchObject({
    problems: ["x selects nothing.", "y is refused."],
    problemCodes: ["SELECTS_NO_PROGRAM", "CHANGE_NOT_IN_EFFECT"],
  });
});

test("a shared table shows its entries as copies, and its evictions are not a problem", () => {
  const shared = { ...table, sharedTable: "/dev/shm/carts", recentEvictions: 7 };
  const status = folderStatus(record, [
    observed("a", { tiers: [{ ...shared, hits: { front: 5 } }] }),
  ]);
  expect([status.problems, status.tiers[0]?.shared]).toEqual([[], true]);
  expect(formatStatus(folderSections(status))).toContain("carts  3 of 10 copies  5 hit");
});

test("reads that are too large to cache are summed and shown, and are not a problem", () => {
  const tiers = [
    { ...table, hits: { front: 9 }, sharedTable: "/dev/shm/carts", oversizedReads: 4 },
  ];
  const status = folderStatus(record, [observed("a", { tiers }), observed("b", { tiers })]);
  expect([status.problems, status.tiers[0]?.oversizedReads]).toEqual([[], 8]);
  expect(formatStatus(folderSections(status))).toContain("8 too large to cache");
});

test("the text output shows each section and the problems", () => {
  const status = folderStatus(record, [
    observed("web", { demands: [demand({ workers: [] })] }),
    observed(
      "worker",
      { capabilities: [capability], tiers: [{ ...table, hits: { front: 5 } }] },
      { programAlive: false },
    ),
  ]);
  expect(formatStatus(folderSections(status))).toMatchInlineSnapshot(`
    "programs
      web-0     pid 10       -  sidecar 20  /run/web-0.sock
      worker-0  not running  -  sidecar 20  /run/worker-0.sock
    demands
      thumbs  0 ready  0 running  0 delayed  0 done  0 dead  0 of 1 workers
    capabilities
      thumber  0 of 1 slots in use  not connected
    tiers
      carts  3 of 10 sessions  5 hit  1 missed  2 evicted
    problems
      worker-0 is not running. spillway up starts it again.
      The Demand thumbs has no worker.
    "
  `);
});

test("a demand shows the progress that its queue reports, and how old that is", () => {
  const queue = (runningSeconds: number, ageSeconds: number) => {
    const text = `job of ${runningSeconds} s`;
    return { demands: [demand({ progress: { jobId: "t", runningSeconds, text, ageSeconds } })] };
  };
  const rowOf = (parts: Parts): string => {
    const text = formatStatus(folderSections(folderStatus(record, [observed("web", parts)])));
    return /thumbs .*/.exec(text)?.[0] ?? "";
  };
  expect(rowOf(queue(40, 3.2))).toMatch(/ {2}progress 3 s ago: job of 40 s$/);
  expect(rowOf(queue(900, 150))).toContain("progress 2 min ago");
});

test("a finished program is a problem only if it failed", () => {
  const ended = (lastEnd: string): ObservedProgram => {
    const one = observed("batch", {}, { programAlive: false });
    return { ...one, recorded: { ...one.recorded, isFinished: true, lastEnd } };
  };
  const done = folderStatus(record, [ended("exit code 0")]);
  expect([done.programs[0]?.finished, done.problems]).toEqual(["exit code 0", []]);
  expect(formatStatus(folderSections(done))).toContain("finished");
  expect(folderStatus(record, [ended("exit code 3")]).problems).toEqual([
    expect.stringMatching(/^batch-0 is not running: it ended with exit code 3\. .*never/),
  ]);
});

test("a worker that has exited does not count as a worker, and is reported as a problem", () => {
  const worker = observed("worker", {
    capabilities: [{ ...capability, notDelivering: "the application does not pull" }],
  });
  const workers = [{ id: worker.recorded.nodeId, running: 0, credit: 0 }];
  const web = observed("web", { demands: [demand({ workers })] });
  const lastEnd = "exit code 0";
  const recorded = { ...worker.recorded, isFinished: true, lastEnd };
  const status = folderStatus(record, [web, { ...worker, programAlive: false, recorded }]);
  expect(status.demands[0]?.connectedWorkers).toBe(0);
  expect(status.problems).toEqual([
    expect.stringMatching(/^worker-0 ended with exit code 0 and is not .* `restart: always`/),
    withFacts("Demand thumbs", "no worker"),
  ]);
});

test("more workers than desired are shown as `2 workers, 1 desired`, not `2 of 1`", () => {
  const workers = ["p", "q"].map((id) => ({ id, running: 0, credit: 1 }));
  const textOf = (desiredProviders: number): string => {
    const web = observed("web", { demands: [demand({ workers, desiredProviders })] });
    return formatStatus(folderSections(folderStatus(record, [web])));
  };
  expect(textOf(1)).toContain("2 workers, 1 desired");
  expect(textOf(2)).toContain("2 of 2 workers");
});

/** The pods a, b and c of a replicated queue. Only a primary has workers. */
function replicated(...views: [replication: object, more?: object][]) {
  const pods = views.map(([replication, more], index) =>
    observed("abc"[index] ?? "", { demands: [demand({ workers: [], replication, ...more })] }),
  );
  const status = folderStatus(record, pods);
  return { ...status, text: formatStatus(folderSections(status)) };
}

const pair = { term: 2, primary: "a-0.abc", backup: "b-0.abc" };
const served = { counts: { ...none, ready: 7 }, workers: [{ id: "p", running: 0, credit: 1 }] };

test("a replicated queue shows its primary's numbers, and forwarders are not a problem", () => {
  const limited = { jobs: 5, by: ["rateLimit.demand"] };
  const times = { doneRuns: 3, next: "2027-01-02T00:00:00.000Z" };
  const schedules = [{ name: "nightly", cron: "@daily", timeZone: "UTC", ...times }];
  const { text, problems } = replicated(
    [
      { ...pair, role: "primary", isRedundant: true },
      { ...served, limited, schedules },
    ],
    [{ ...pair, role: "backup" }],
    // It has not heard that it was replaced.
    [{ term: 1, primary: "c-0.abc", role: "primary" }, served],
  );
  expect(problems).toEqual([]);
  expect(text).toMatch(
    /7 ready .* 1 of 1 workers {2}primary a-0, backup b-0 {2}5 held back by rateLimit.demand\n/,
  );
  expect(text).toContain("thumbs/nightly  @daily UTC  next 2027-01-02T00:00:00Z\n");
});

test.each([
  ["NO_BACKUP", "would be lost with its primary", { ...pair, role: "primary", backup: undefined }],
  ["QUEUE_STALLED", "stands still", { ...pair, role: "primary", isStalled: true }],
  ["NO_PRIMARY", "has no primary, so adds wait", { role: "forwarder" }],
  ["NO_PRIMARY", "x does not report as one", { ...pair, role: "backup", primary: "x" }],
])("a replicated queue without a primary or backup is a problem: %s, %s", (code, words, view) => {
  const { problemCodes, problems, text } = replicated([view, served]);
  expect(problemCodes).toEqual([code]);
  expect(problems[0]).toContain(words);
  expect(text).toContain(code === "NO_PRIMARY" ? "? ready" : "7 ready");
});

test("a printed command quotes a folder with a space", () => {
  const dead = demand({ counts: { ...none, dead: 1 }, lastDead: { jobId: "", code: "BAD" } });
  const status = folderStatus({ ...record, folder: "my app" }, [
    observed("a", { demands: [dead] }),
  ]);
  expect(status.problems.join()).toContain("spillway redrive 'my app' thumbs --all");
});
