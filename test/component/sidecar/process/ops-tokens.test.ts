import { expect, onTestFinished, test } from "vitest";
import { createMetrics, realTimers, silentLogger } from "../../../../runtime/index.ts";
import { apiMetrics } from "../../../../sidecar/http/metrics.ts";
import { createProgramBudget } from "../../../../sidecar/http/server/program-budget.ts";
import { OpsServer } from "../../../../sidecar/process/ops-server.ts";
import { OpsTokens } from "../../../../sidecar/process/ops-tokens.ts";
import { opsRoutes } from "../../../../tools/pages/http-api-page.ts";
import { picturesNode } from "../api-fixture.ts";
import { appServerOf } from "../../../support/app-server.ts";
import { FakeClock } from "../../../support/fake-clock.ts";

async function sidecar(clock = new FakeClock()) {
  const node = picturesNode();
  const opsTokens = new OpsTokens(clock);
  const application = await appServerOf(node, { opsTokens });
  const ops = new OpsServer({
    node,
    opsTokens,
    metrics: createMetrics().register(apiMetrics),
    logger: silentLogger,
    timers: realTimers,
    budget: createProgramBudget(),
    version: "1",
  });
  onTestFinished(async () => void (await Promise.all([application.close(0), ops.close()])));
  const issued = await application.app.inject({ method: "POST", url: "/v1/ops-tokens" });
  const { token } = issued.json<{ token: string }>();
  /** @returns the code of the problem, or undefined. */
  const call = async (line: string, shown?: string, payload: object = {}) => {
    const [method, url] = line.split(" ") as ["GET" | "POST", string];
    const headers = { host: "127.0.0.1", ...(shown && { authorization: `Bearer ${shown}` }) };
    const response = await ops.app.inject({
      method,
      url,
      headers,
      ...(method === "POST" && { payload }),
    });
    return response.statusCode === 204 ? undefined : response.json<{ code?: string }>().code;
  };
  return { token, call };
}

const search = "POST /v1/tiers/web/search";

test("exactly the routes of jobs and of search refuse a call without a token", async () => {
  const { token, call } = await sidecar();
  const lines = opsRoutes.map(
    ({ method, path }) => `${method} ${path.replaceAll(/\{\w+\}/g, "x")}`,
  );
  const refusedWith = async (shown?: string): Promise<string[]> => {
    const codes = await Promise.all(lines.map((line) => call(line, shown)));
    return lines.filter((_, index) => codes[index] === "UNAUTHENTICATED");
  };
  expect((await refusedWith()).toSorted()).toEqual([
    "GET /v1/demands/x/batches/x",
    "GET /v1/demands/x/counts",
    "GET /v1/demands/x/tenants",
    "GET /v1/demands/x/tenants/status",
    "GET /v1/queues/jobs",
    "GET /v1/queues/jobs/x",
    "GET /v1/queues/jobs/x/payloads",
    "POST /v1/demands/x/cancel",
    "POST /v1/demands/x/discard",
    "POST /v1/demands/x/pause",
    "POST /v1/demands/x/redrive",
    "POST /v1/demands/x/resume",
    "POST /v1/demands/x/tenants/configure",
    "POST /v1/demands/x/tenants/erase",
    "POST /v1/demands/x/tenants/pause",
    "POST /v1/demands/x/tenants/resume",
    "POST /v1/jobs/x/redrive",
    "POST /v1/tiers/x/search",
  ]);
  expect(await refusedWith(token)).toEqual([]);
});

test("a token is refused after 15 minutes", async () => {
  const clock = new FakeClock();
  const { token, call } = await sidecar(clock);
  clock.advance(15 * 60_000 - 1);
  expect(await call(search, token)).not.toBe("UNAUTHENTICATED");
  clock.advance(1);
  expect(await call(search, token)).toBe("UNAUTHENTICATED");
});

test("the token of another sidecar is refused, although it has the same expiry", async () => {
  const own = await sidecar();
  const other = await sidecar();
  expect(await own.call(search, other.token)).toBe("UNAUTHENTICATED");
});

test("a token cannot be extended or forged", async () => {
  const { token, call } = await sidecar();
  const [expiry = "", signature = ""] = token.split(".");
  const forged = [
    `9${token}`,
    `0${token}`,
    `${expiry}.`,
    signature,
    `NaN.${signature}`,
    `${token}x`,
  ];
  for (const shown of forged) expect(await call(search, shown), shown).toBe("UNAUTHENTICATED");
});

test("a token does not authorize pulls, settlements, sessions or further tokens", async () => {
  const { token, call } = await sidecar();
  for (const line of [
    "POST /v1/capabilities/resizer/pull",
    "POST /v1/leases/settle",
    "POST /v1/leases/l1/complete",
    "GET /v1/tiers/web/sessions/s1",
    "GET /v1/tiers/web/events",
    "POST /v1/ops-tokens",
  ]) {
    expect(await call(line, token), line).toBe("UNKNOWN_ROUTE");
  }
  const list = "GET /v1/tiers/web/sessions?tag=ann&values=true";
  expect(await call(list, token)).toBe("INVALID_ARGUMENT");
  const searchWith = (more: object) =>
    call("POST /v1/tiers/none/search", token, { index: "i", query: "*", ...more });
  expect(await searchWith({})).toBe("UNKNOWN_TIER");
  for (const more of [{ values: true }, { fields: ["a"] }, { groupBy: ["a"] }]) {
    expect(await searchWith(more)).toBe("INVALID_ARGUMENT");
  }
});
