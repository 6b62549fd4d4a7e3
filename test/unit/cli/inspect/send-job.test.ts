import { describe, expect, test } from "vitest";
import { formatJson } from "../../../../cli/commands/command-output.ts";
import {
  type OpsResult,
  type OpsRequest,
  parseBody,
  type SidecarEndpoint,
  sendJob,
} from "../../../../cli/inspect/index.ts";
import { withFacts } from "../message-facts.ts";

const request = { demand: "thumbs", json: "{}", waitSeconds: undefined };

const numbers = { counts: {}, desiredProviders: 1, maxProviders: 2 };

function demands(...names: string[]): OpsResult {
  const of = (name: string): object => ({ name, request: "a.Q", response: "a.R", ...numbers });
  return { ok: true, status: 200, body: { demands: names.map(of) } };
}

/** A place that holds these demands and answers an add so; `calls` gets what it was asked. */
function place(
  name: string,
  held: OpsResult,
  added: OpsResult,
  calls: OpsRequest[] = [],
): SidecarEndpoint {
  return {
    name,
    nodeId: name,
    request: async (call) => {
      calls.push(call);
      return call.method === "GET" ? held : added;
    },
  };
}

const accepted: OpsResult = { ok: true, status: 202, body: { id: "t-1", state: "ready" } };
const silent: OpsResult = { ok: false, reason: "nobody there" };

describe("send", () => {
  test("prints all digits of a result's integers", async () => {
    const body = parseBody('{"outcome":{"result":{"id":9007199254740993}}}');
    const host = place("a", demands("thumbs"), { ok: true, status: 200, body });
    expect(formatJson((await sendJob([host], request)).body)).toContain('"id": 9007199254740993\n');
  });

  test("adds the job at a sidecar that has the Demand", async () => {
    const calls: OpsRequest[] = [];
    const of = [
      place("a", silent, silent),
      place("b", demands("other"), silent),
      place("c", demands("thumbs"), accepted, calls),
    ];
    const answer = await sendJob(of, { ...request, json: '{"width": 1}' });
    expect(answer).toEqual({ status: 202, body: { id: "t-1", state: "ready" }, good: true });
    expect(calls.at(-1)).toEqual({
      method: "POST",
      path: "/v1/demands/thumbs/jobs",
      headers: {},
      body: '{"width": 1}',
      timeoutMs: 10_000,
    });
  });

  test.each([
    [{ result: {} }, true],
    [{ resultProtobuf: "" }, true],
    [{ error: { code: "BAD" } }, false],
    [{ system: { code: "CANCELLED" } }, false],
  ])("waits for the outcome %j and reports success: %s", async (outcome, good) => {
    const calls: OpsRequest[] = [];
    const done: OpsResult = { ok: true, status: 200, body: { outcome } };
    const of = [place("a", demands("thumbs"), done, calls)];
    expect((await sendJob(of, { ...request, waitSeconds: 5 })).good).toBe(good);
    expect(calls.at(-1)).toMatchObject({ headers: { prefer: "wait=5" }, timeoutMs: 15_000 });
  });

  test("passes on the sidecar's refusal, and fails", async () => {
    const full: OpsResult = { ok: true, status: 429, body: { code: "QUEUE_FULL" } };
    const answer = await sendJob([place("a", demands("thumbs"), full)], request);
    expect(answer).toMatchObject({ status: 429, good: false });
  });

  test.each([
    [{ code: "INVALID_PAYLOAD" }, /INVALID_PAYLOAD\. Field x: /],
    [{ code: "PAYLOAD_TOO_LARGE", bound: 16, value: 17 }, /TOO_LARGE: 17 .* 16\. Field x: /],
    [{ code: "PAYLOAD_TOO_LARGE", bound: 16 }, /TOO_LARGE: .* 16\. Field x: /],
  ])("refuses a message that the sidecar rejects, with the details: %j", async (facts, told) => {
    const bad: OpsResult = {
      ok: true,
      status: 422,
      body: { ...facts, detail: "Field x: unknown." },
    };
    await expect(sendJob([place("a", demands("thumbs"), bad)], request)).rejects.toMatchObject({
      code: "INPUT_REFUSED",
      message: expect.stringMatching(told),
    });
  });

  test("skips a sidecar that the Demand no longer selects", async () => {
    const thumbs = { name: "thumbs", request: "a.Q", response: "a.R", ...numbers };
    const body = { demands: [{ ...thumbs, droppedInSeconds: 9 }] };
    const removed = place("a", { ok: true, status: 200, body }, silent);
    const of = [removed, place("b", demands("thumbs"), accepted)];
    expect((await sendJob(of, request)).good).toBe(true);
  });

  test("refuses an unknown Demand, and lists the known ones", async () => {
    const of = [place("a", demands("x"), silent), place("b", demands("y"), silent)];
    await expect(sendJob(of, request)).rejects.toMatchObject({
      code: "UNKNOWN_DEMAND",
      message: withFacts('Demand "thumbs"', "x, y"),
    });
  });

  test("distinguishes a sidecar that does not respond from an unknown Demand", async () => {
    await expect(sendJob([place("a", silent, silent)], request)).rejects.toMatchObject({
      code: "NOTHING_ANSWERS",
      message: withFacts("sidecar of a", "nobody there"),
    });
    await expect(sendJob([place("a", demands("thumbs"), silent)], request)).rejects.toMatchObject({
      code: "NOTHING_ANSWERS",
    });
  });

  test("refuses invalid JSON before it sends a request", async () => {
    await expect(sendJob([], { ...request, json: "{bad" })).rejects.toMatchObject({
      code: "ARGUMENT_INVALID",
    });
  });
});
