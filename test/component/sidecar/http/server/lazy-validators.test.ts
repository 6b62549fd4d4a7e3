import { fastify } from "fastify";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  LazyValidators,
  withoutDefaultCompilers,
} from "../../../../../sidecar/http/server/lazy-validators.ts";

function served() {
  const app = fastify({ schemaController: withoutDefaultCompilers });
  new LazyValidators().attach(app);
  app.setSerializerCompiler(() => (data) => JSON.stringify(data));
  const querystring = {
    type: "object",
    additionalProperties: false,
    properties: { limit: { type: "integer", default: 5 } },
  };
  app.get("/list", { schema: { querystring } }, async (request) => request.query);
  app.get("/broken", { schema: { querystring: { type: "nonsense" } } }, async () => "never");
  return app;
}

describe("lazily compiled validators", () => {
  test("refuse, coerce and fill in defaults from the first call on", async () => {
    const app = served();
    const answers = await Promise.all(
      ["/list?limit=x", "/list", "/list?limit=7", "/list?more=1"].map((url) => app.inject(url)),
    );
    expect(answers.map(({ statusCode }) => statusCode)).toEqual([400, 200, 200, 400]);
    expect(answers.slice(1, 3).map((answer) => answer.json())).toEqual([
      { limit: 5 },
      { limit: 7 },
    ]);
  });

  test("do not load Ajv for a route without a schema, such as a probe", async () => {
    vi.doMock("@fastify/ajv-compiler", () => ({}));
    onTestFinished(() => vi.doUnmock("@fastify/ajv-compiler"));
    const app = served().get("/healthz", async () => "ok");
    expect((await app.inject("/healthz")).statusCode).toBe(200);
    expect((await app.inject("/list")).statusCode).toBe(500);
  });

  test("accept a valid request after an invalid one", async () => {
    const app = served();
    expect((await app.inject("/list?limit=x")).statusCode).toBe(400);
    expect((await app.inject("/list?limit=1")).statusCode).toBe(200);
  });

  test("fail only the route whose schema cannot be compiled", async () => {
    const app = served();
    expect((await app.inject("/broken")).statusCode).toBe(500);
    expect((await app.inject("/list")).statusCode).toBe(200);
  });
});
