import { describe, expect, test } from "vitest";
import { type OpsResult, explainJob, type SidecarEndpoint } from "../../../../cli/inspect/index.ts";
import { ClusterError } from "../../../../cli/cluster/index.ts";
import { withFacts } from "../message-facts.ts";

const reasons = [
  { code: "TYPE_MISMATCH", message: "type mismatch with uid-b: other", facts: { peer: "uid-b" } },
  { code: "NO_WORKER", message: "no worker is connected", facts: {} },
];

function problem(status: number, code: string): OpsResult {
  return { ok: true, status, body: { code, detail: `It is ${code}.` } };
}

const explanation = { state: "ready", nodeId: "uid-a", reasons };
const explained: OpsResult = { ok: true, status: 200, body: explanation };
const job = {
  ...{ id: "t-1", demand: "d", state: "ready", createdAtMs: 0, priority: 4, attemptCount: 0 },
  attempts: [],
};
const gone: OpsResult = { ok: false, reason: "the pod is gone" };

/** Places that answer so, in order; `asked` gets the names of those that were asked. */
function places(
  answers: Readonly<Record<string, OpsResult>>,
  asked: string[] = [],
  id = "t-1",
  details = (): OpsResult => ({ ok: true, status: 200, body: job }),
): SidecarEndpoint[] {
  return Object.entries(answers).map(([name, answer]) => ({
    name,
    nodeId: `uid-${name}`,
    request: async (call) => {
      if (call.path.startsWith("/v1/queues/")) return details();
      expect(call).toMatchObject({ method: "GET", path: `/v1/jobs/${id}/explain` });
      if (!call.needsToken) asked.push(name);
      return answer;
    },
  }));
}

describe("explain", () => {
  test("prints each reason on its own line, with names instead of ids", async () => {
    const answer = await explainJob(places({ a: explained, b: gone }), "t-1");
    expect(answer).toMatchObject({ good: true, body: { state: "ready", reasons } });
    expect(answer.text).toBe(
      "t-1 is ready\n  type mismatch with b: other\n  no worker is connected\n",
    );
  });

  test("reads the details at the primary, and shows each attempt on one line", async () => {
    const error = { code: "BAD", message: "one\ntwo" };
    const attempts = [{ worker: "uid-a", startAtMs: 0, durationMs: 12, end: "failed", ...error }];
    const moved = { ...explained, body: { state: "ready", reasons: [], nodeId: "uid-b" } };
    const details = () => ({ ...explained, body: { ...job, attempts } });
    const { text, body, primary } = await explainJob(
      places({ a: moved, b: gone }, [], "t-1", details),
      "t-1",
    );
    expect(text.split("\n")).toEqual([
      "t-1 is ready",
      "attempts",
      "  1970-01-01T00:00:00.000Z  a  failed after 12 ms: BAD: one\\ntwo",
      "",
    ]);
    expect(body).toMatchObject({ attempts: [{ worker: "a", ...error }] });
    expect(primary?.name).toBe("b");
  });

  test("shows a stack trace line by line, below its attempt", async () => {
    const attempts = [{ worker: "a", startAtMs: 0, durationMs: 1, end: "failed", stack: "x\n y" }];
    const details = () => ({ ...explained, body: { ...job, attempts } });
    const { text } = await explainJob(places({ a: explained }, [], "t-1", details), "t-1");
    expect(text.split("\n").slice(-3)).toEqual(["    x", "     y", ""]);
  });

  test("works without permission to exec, and reports what is missing", async () => {
    const forbidden = (): never => {
      throw new ClusterError("FORBIDDEN", { text: "you lack pods/exec", remedy: "Ask for it." });
    };
    expect(await explainJob(places({ a: explained }, [], "t-1", forbidden), "t-1")).toMatchObject({
      good: true,
      text: expect.stringMatching(/no worker is connected\n.*attempts cannot .*pods\/exec/),
    });
  });

  test("takes the word of the queue, and asks no further pod", async () => {
    const asked: string[] = [];
    const lost = problem(410, "QUEUE_LOST");
    const of = places({ a: problem(503, "QUEUE_AWAY"), b: lost, c: lost }, asked);
    expect((await explainJob(of, "t-1")).body).toMatchObject({ code: "QUEUE_LOST" });
    expect(asked).toEqual(["a", "b"]);
  });

  test("skips any number of pods that do not have the Demand", async () => {
    const unknown = problem(404, "UNKNOWN_DEMAND");
    const workers = Object.fromEntries(Array.from({ length: 30 }, (_, at) => [`w${at}`, unknown]));
    const { body } = await explainJob(places({ ...workers, a: problem(410, "QUEUE_LOST") }), "t-1");
    expect(body).toMatchObject({ code: "QUEUE_LOST" });
    const silent = explainJob(places({ ...workers, a: gone }), "t-1");
    await expect(silent).rejects.toMatchObject({ code: "NOTHING_ANSWERS" });
  });

  test("queries the job id's issuer first, then the other sidecars", async () => {
    const asked: string[] = [];
    const away = problem(503, "QUEUE_AWAY");
    const id = Buffer.from("uid-b").toString("base64url");
    const of = places({ a: away, b: away, c: explained }, asked, id);
    expect((await explainJob(of, id)).good).toBe(true);
    expect(asked).toEqual(["b", "a", "c"]);
  });

  test("tries the next sidecar if one does not respond or is not configured", async () => {
    const asked: string[] = [];
    const of = places({ a: gone, b: problem(503, "NOT_CONFIGURED"), c: explained }, asked);
    expect((await explainJob(of, "t-1")).good).toBe(true);
    expect(asked).toEqual(["a", "b", "c"]);
  });

  test("reports `not configured` if no sidecar is configured", async () => {
    const answer = await explainJob(places({ a: problem(503, "NOT_CONFIGURED") }), "t-1");
    expect(answer).toMatchObject({
      good: false,
      text: withFacts("not configured", "It is NOT_CONFIGURED."),
    });
  });

  test("fails for a lost job, and prints the reason", async () => {
    const answer = await explainJob(places({ a: problem(410, "QUEUE_LOST") }), "t-1");
    expect(answer).toMatchObject({ good: false, text: "QUEUE_LOST: It is QUEUE_LOST.\n" });
  });

  test("refuses a malformed id, and fails if no sidecar responds", async () => {
    await expect(explainJob([], "t/../1")).rejects.toMatchObject({ code: "ARGUMENT_INVALID" });
    await expect(explainJob([], "t-1")).rejects.toMatchObject({ code: "NOTHING_ANSWERS" });
    await expect(explainJob(places({ a: gone }), "t-1")).rejects.toMatchObject({
      code: "NOTHING_ANSWERS",
      message: withFacts("sidecar of a", "the pod is gone"),
    });
  });

  test("refuses a job id that the sidecar rejects, and quotes the sidecar's message", async () => {
    const unknown = explainJob(places({ a: problem(404, "UNKNOWN_JOB") }), "t-1");
    await expect(unknown).rejects.toMatchObject({
      code: "INPUT_REFUSED",
      message: expect.stringMatching(/"t-1" .* UNKNOWN_JOB\. It is UNKNOWN_JOB\./),
    });
  });

  test("refuses a response that is not from a sidecar", async () => {
    const of = places({ a: { ok: true, status: 200, body: "<html>" } });
    await expect(explainJob(of, "t-1")).rejects.toMatchObject({ code: "NOTHING_ANSWERS" });
  });
});

describe("a job with steps", () => {
  const attempt = { worker: "a", startAtMs: 0, durationMs: 1 };
  const failure = { name: "Error", code: "REFUSED", message: "no money" };

  /** One body serves as the explanation, the job and its payloads. */
  function explain(steps: readonly object[], fields: object) {
    const checkpoint = Buffer.from(JSON.stringify({ steps })).toString("base64");
    const body = {
      ...job,
      nodeId: "uid-a",
      reasons: [],
      checkpoint,
      checkpointBytes: 1,
      ...fields,
    };
    const response = { ok: true, status: 200, body } as const;
    return explainJob([{ name: "a", nodeId: "uid-a", request: async () => response }], "t-1");
  }

  test("shows durations, failures and the running step, each on one line", async () => {
    const steps = [
      { name: `Müller\n${"x".repeat(248)}`, durationMs: 12 },
      { name: "charge", durationMs: 34, failure },
    ];
    const attempts = [{ ...attempt, end: "running", step: "ship" }];
    const { text } = await explain(steps, { state: "running", attempts });
    expect(text).toMatch(/Müller.*done.*12 ms\n.*charge.*failed.*34 ms.*REFUSED.*no money/);
    expect(text).toMatch(/running.*"ship"/);
  });

  test.for([
    [{ name: "other" }, true],
    [{ name: "ship" }, undefined],
    [{ name: "ship", failure }, true],
  ] as const)("has a running step only until that is saved (%#)", async ([saved, isRunning]) => {
    const attempts = [{ ...attempt, end: "running", step: "ship" }];
    const { found } = await explain([saved], { state: "running", attempts });
    expect(found?.unsavedStep?.isRunning).toBe(isRunning);
  });

  test.for([
    ["the end of a long sleep", "2200-01-15", "2200-01-15"],
    ["the queue's time for a snooze", "2000-01-01", "2200-01-08"],
  ] as const)("has one coming date: %s", async ([, saved, shown]) => {
    const sleeping = [{ code: "SLEEPING", message: "at 2200-01-08", facts: {} }];
    const fields = { state: "delayed", isSleeping: true, reasons: sleeping };
    const { text } = await explain([{ name: "wait", untilEpochMs: Date.parse(saved) }], fields);
    expect(new Set(text.match(/2200-01-\d+/g))).toEqual(new Set([shown]));
  });

  test.for([
    ["refunded", ['"refunded"']],
    ["last", undefined],
  ] as const)("warns if a redrive would not repeat its failed step (%#)", async ([step, named]) => {
    const steps = [
      { name: "refunded", failure: { ...failure, isFollowed: true } },
      { name: "last", failure },
    ];
    const { found } = await explain(steps, { state: "dead", attempts: [{ ...attempt, step }] });
    expect(found?.redriveWarning?.match(/"\w+"/g)).toEqual(named);
  });
});
