import * as fc from "fast-check";
import type { LightMyRequestResponse } from "fastify";
import { describe, expect, test } from "vitest";
import { apiFixture } from "../api-fixture.ts";

/** Every route, a path that reaches it, and the pattern that must have handled it. */
const routes = [
  ["POST", "/v1/demands/pictures/jobs", "/v1/demands/:demand/jobs"],
  ["POST", "/v1/demands/pictures/jobs/bulk", "/v1/demands/:demand/jobs/bulk"],
  ["GET", "/v1/jobs/t1", "/v1/jobs/:id"],
  ["GET", "/v1/jobs/t1/explain", "/v1/jobs/:id/explain"],
  ["DELETE", "/v1/jobs/t1", "/v1/jobs/:id"],
  ["POST", "/v1/jobs/t1/redrive", "/v1/jobs/:id/redrive"],
  ["POST", "/v1/jobs/t1/wake", "/v1/jobs/:id/wake"],
  ["POST", "/v1/demands/pictures/redrive", "/v1/demands/:demand/redrive"],
  ["GET", "/v1/demands/pictures/tenants", "/v1/demands/:demand/tenants"],
  ["GET", "/v1/demands/pictures/tenants/status", "/v1/demands/:demand/tenants/status"],
  ["POST", "/v1/demands/pictures/tenants/configure", "/v1/demands/:demand/tenants/configure"],
  ["POST", "/v1/demands/pictures/tenants/pause", "/v1/demands/:demand/tenants/pause"],
  ["POST", "/v1/demands/pictures/tenants/resume", "/v1/demands/:demand/tenants/resume"],
  ["POST", "/v1/demands/pictures/tenants/erase", "/v1/demands/:demand/tenants/erase"],
  ["POST", "/v1/demands/pictures/discard", "/v1/demands/:demand/discard"],
  ["POST", "/v1/demands/pictures/cancel", "/v1/demands/:demand/cancel"],
  ["POST", "/v1/demands/pictures/pause", "/v1/demands/:demand/pause"],
  ["POST", "/v1/demands/pictures/resume", "/v1/demands/:demand/resume"],
  ["GET", "/v1/demands/pictures/counts", "/v1/demands/:demand/counts"],
  ["GET", "/v1/demands/pictures/batches/1.t1.0.a", "/v1/demands/:demand/batches/:id"],
  ["GET", "/v1/demands", "/v1/demands"],
  ["GET", "/v1/demands/pictures", "/v1/demands/:demand"],
  ["GET", "/v1/demands/pictures/jobs", "/v1/demands/:demand/jobs"],
  ["GET", "/v1/capabilities", "/v1/capabilities"],
  ["GET", "/v1/capabilities/resizer", "/v1/capabilities/:capability"],
  ["POST", "/v1/capabilities/resizer/pull", "/v1/capabilities/:capability/pull"],
  ["GET", "/v1/demands/pictures/contract", "/v1/demands/:demand/contract"],
  ["GET", "/v1/capabilities/resizer/contract", "/v1/capabilities/:capability/contract"],
  ["GET", "/v1/capabilities/resizer/presence", "/v1/capabilities/:capability/presence"],
  ["POST", "/v1/leases/l1/complete", "/v1/leases/:lease/complete"],
  ["POST", "/v1/leases/settle", "/v1/leases/settle"],
  ["POST", "/v1/leases/l1/fail", "/v1/leases/:lease/fail"],
  ["POST", "/v1/leases/l1/reject", "/v1/leases/:lease/reject"],
  ["POST", "/v1/leases/l1/release", "/v1/leases/:lease/release"],
  ["POST", "/v1/leases/l1/heartbeat", "/v1/leases/:lease/heartbeat"],
  ["PUT", "/v1/leases/l1/checkpoint", "/v1/leases/:lease/checkpoint"],
  ["GET", "/v1/leases/l1/checkpoint", "/v1/leases/:lease/checkpoint"],
  ["PUT", "/v1/tiers/web/sessions/s1", "/v1/tiers/:tier/sessions/:id"],
  ["GET", "/v1/tiers/web/sessions/s1", "/v1/tiers/:tier/sessions/:id"],
  ["POST", "/v1/tiers/web/sessions/s1/touch", "/v1/tiers/:tier/sessions/:id/touch"],
  ["DELETE", "/v1/tiers/web/sessions/s1", "/v1/tiers/:tier/sessions/:id"],
  ["GET", "/v1/tiers/web/sessions?tag=ann", "/v1/tiers/:tier/sessions"],
  ["POST", "/v1/tiers/web/revocations", "/v1/tiers/:tier/revocations"],
  ["POST", "/v1/tiers/web/search", "/v1/tiers/:tier/search"],
  ["GET", "/v1/tiers/web/sessions/s1/handle", "/v1/tiers/:tier/sessions/:id/handle"],
  ["GET", "/v1/tiers/web/events", "/v1/tiers/:tier/events"],
  ["GET", "/v1/tiers", "/v1/tiers"],
  ["GET", "/v1/tiers/web", "/v1/tiers/:tier"],
  ["POST", "/v1/ops-tokens", "/v1/ops-tokens"],
  ["GET", "/v1/openapi.json", "/v1/openapi.json"],
] as const;

describe("the HTTP routes for applications", () => {
  test.each(routes)("%s %s is handled by %s", async (method, url, pattern) => {
    const { app } = await apiFixture();
    const handled = app.findRoute({ method, url: pattern });
    expect(handled).not.toBeNull();
    expect(app.hasRoute({ method, url: pattern })).toBe(true);
    // Which handler ran, told by the router itself.
    const { server, app: running, metrics } = await apiFixture();
    if (url.endsWith("presence")) {
      setTimeout(() => void server.close(0), 50);
    }
    const payload = url.endsWith("pull") ? { wait: "0s" } : {};
    await running.inject({ method, url, ...(method === "POST" ? { payload } : {}) });
    expect(await metrics.expose()).toContain(`{route="${pattern}",method="${method}"`);
  });

  test("are exactly those in the OpenAPI document", async () => {
    const { app } = await apiFixture();
    const { paths }: { paths: Record<string, Record<string, unknown>> } = (
      await app.inject("/v1/openapi.json")
    ).json();
    const documented = Object.entries(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
    );
    const known = routes
      .map(([method, , pattern]) => `${method} ${pattern.replaceAll(/:([a-z]+)/g, "{$1}")}`)
      .filter((route) => !route.endsWith("openapi.json"));
    expect(documented.sort()).toEqual(known.sort());
  });

  test("have no custom verb after a colon", () => {
    for (const [, , pattern] of routes) expect(pattern).not.toMatch(/[^/]:/);
  });
});

/** Values that are right somewhere, beside arbitrary ones. */
const word = fc.oneof(
  fc.constantFrom("0", "5s", "1h", "t1", "pictures", "resizer", "null", "-1", "9"),
  fc.string({ maxLength: 40 }),
);
const headerNames = [
  "content-type",
  "accept",
  "idempotency-key",
  "spillway-priority",
  "spillway-cost",
  "spillway-delay",
  "spillway-deadline",
  "spillway-ordering-key",
  "spillway-presence",
  "spillway-ttl",
  "spillway-max-age",
  "spillway-tags",
  "if-match",
  "if-none-match",
  "traceparent",
];
const types = [
  "application/json",
  "application/x-protobuf",
  "application/json; charset=utf-16",
  "text/plain",
  "",
];
const headers = fc
  .dictionary(fc.constantFrom(...headerNames), word)
  .chain((some) => fc.constantFrom(...types).map((type) => ({ ...some, "content-type": type })))
  .map((some) =>
    // HTTP itself does not let others through.
    Object.fromEntries(
      Object.entries(some).filter(([, value]) => /^[\t -~\u0080-\u00ff]*$/.test(value)),
    ),
  );
const body = fc.oneof(
  fc.uint8Array({ maxLength: 200 }).map((bytes) => Buffer.from(bytes)),
  fc.jsonValue({ maxDepth: 5 }).map((value) => Buffer.from(JSON.stringify(value))),
  fc
    .record(
      {
        jobs: fc.array(fc.record({ request: fc.jsonValue(), options: fc.jsonValue() })),
        max: fc.jsonValue(),
        wait: fc.constantFrom("0s", "1ms", 5, null),
        retryable: fc.jsonValue(),
        delay: word,
        error: fc.jsonValue(),
        url: fc.jsonValue(),
        image: fc.jsonValue(),
      },
      { requiredKeys: ["wait"] },
    )
    .map((value) => Buffer.from(JSON.stringify(value))),
);

test("no body, header or path causes a 5xx, and every refusal has a problem body with a code", async () => {
  const { app, node } = await apiFixture();
  const pull = node.work.pull.bind(node.work);
  const call = node.work.call.bind(node.work);
  node.work.pull = (capability, options) => pull(capability, { ...options, waitMs: 0 });
  node.work.call = (sent) => call({ ...sent, waitMs: 0 });
  const id = await node.add();
  const fuzzed = routes.filter(([, url]) => !/presence|openapi/.test(url));
  await fc.assert(
    fc.property(
      fc.constantFrom(...fuzzed),
      headers,
      body,
      fc.option(word, { freq: 3 }),
      async ([method, url], sent, payload, segment) => {
        const replaced =
          segment === null
            ? url.replace("t1", id)
            : url.replace(/t1|l1|s1|web|pictures|resizer/, encodeURIComponent(segment));
        const send = async (kept: typeof sent): Promise<LightMyRequestResponse> => {
          const response = await app.inject({ method, url: replaced, headers: kept, payload });
          // Most requests have a header of another route, and would never reach their handler.
          const name = /headers\.(spillway-[a-z-]+) is not a header/.exec(response.body)?.[1];
          if (name === undefined) return response;
          return send(Object.fromEntries(Object.entries(kept).filter(([it]) => it !== name)));
        };
        const answer = await send(sent);
        expect(answer.statusCode, answer.body).toBeLessThan(500);
        if (answer.statusCode >= 400) {
          expect(answer.json()).toMatchObject({
            status: answer.statusCode,
            code: /^[A-Z_]+$/.exec(answer.json().code)?.[0],
          });
        }
      },
    ),
    { numRuns: 2_000 },
  );
});
