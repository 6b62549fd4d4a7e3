import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { opsEndpoint, type OpsRequest, type OpsResult } from "../../../../cli/inspect/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";

const get: OpsRequest = { method: "GET", path: "/", timeoutMs: 20_000 };
const post: OpsRequest = { ...get, method: "POST", body: "{}" };
const good = { ok: true, status: 200 };

/** A listener behind a proxy. On `/guarded` it accepts only the token `state.token`. */
async function rig() {
  const state = {
    opened: 0,
    issued: 0,
    token: "first",
    served: [] as string[],
    onRequest: undefined as RequestListener | undefined,
    issue: async (): Promise<OpsResult> => ({
      ok: true,
      status: 200,
      body: { token: state.token },
    }),
  };
  const server = createServer((request, response) => {
    const { method = "", url, headers } = request;
    if (url === "/guarded" && headers.authorization !== `Bearer ${state.token}`) {
      response.writeHead(401).end();
      return;
    }
    state.served.push(method);
    if (state.onRequest === undefined) response.end(headers.authorization);
    else state.onRequest(request, response);
  }).listen(0, "127.0.0.1");
  // Only the endpoint may close an idle connection.
  server.keepAliveTimeout = 0;
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const proxy = await TcpProxy.open({ host: "127.0.0.1", port });
  const endpoint = opsEndpoint({
    name: "web-0",
    nodeId: "n",
    open: async () => {
      state.opened += 1;
      return connect(proxy.port, "127.0.0.1");
    },
    issueToken: () => {
      state.issued += 1;
      return state.issue();
    },
  });
  onTestFinished(async () => {
    endpoint.close();
    await proxy.close();
    server.close();
  });
  return { state, proxy, endpoint };
}

describe("a connection to a sidecar", () => {
  test("serves many requests, and is closed with the endpoint", async () => {
    const { state, proxy, endpoint } = await rig();
    for (let count = 0; count < 30; count++)
      expect(await endpoint.request(get)).toMatchObject(good);
    expect(state.opened).toBe(1);
    endpoint.close();
    await eventually(() => proxy.connections === 0);
  });

  test.each(["cut", "end", "freezeExisting"] as const)(
    "that is lost while idle (%s) does not fail the next request",
    async (fault) => {
      const { proxy, endpoint } = await rig();
      for (const call of [post, get]) {
        await endpoint.request(get);
        proxy[fault]();
        expect(await endpoint.request(call)).toMatchObject(good);
      }
    },
  );

  test("does not repeat a POST whose response is lost", async () => {
    const { state, endpoint } = await rig();
    await endpoint.request(get);
    state.onRequest = ({ socket }) => socket.destroy();
    expect(await endpoint.request(post)).toMatchObject({ ok: false });
    expect(state.served).toEqual(["GET", "POST"]);
  });

  test("times out if the sidecar freezes, also when it is reused", async () => {
    const { proxy, endpoint } = await rig();
    await endpoint.request(get);
    proxy.freeze();
    const response = await endpoint.request({ ...get, timeoutMs: 100 });
    expect(response).toEqual({ ok: false, reason: "no response within 100 ms" });
  });
});

describe("the token", () => {
  const guarded = { ...post, path: "/guarded", needsToken: true } as const;

  test("is fetched once for all requests that need it, and sent with no other", async () => {
    const { state, endpoint } = await rig();
    const responses = await Promise.all([guarded, guarded].map((it) => endpoint.request(it)));
    expect(responses).toMatchObject([good, good]);
    expect(await endpoint.request(get)).toEqual({ ...good, body: undefined });
    expect(state.issued).toBe(1);
  });

  test("is renewed once when the sidecar refuses it, and each request is served once", async () => {
    const { state, endpoint } = await rig();
    await endpoint.request(guarded);
    state.token = "second";
    const responses = await Promise.all([guarded, guarded].map((it) => endpoint.request(it)));
    expect(responses).toMatchObject([good, good]);
    expect([state.issued, state.served.length]).toEqual([2, 3]);
  });

  test("is requested again 5 s after a failure, and no sooner", async () => {
    const { state, endpoint } = await rig();
    const { issue } = state;
    state.issue = async () => ({ ok: false, reason: "the socket is missing" });
    const failure = { ok: false, reason: "it gives no token: the socket is missing" };
    expect(await endpoint.request(guarded)).toEqual(failure);
    state.issue = issue;
    expect(await endpoint.request(guarded)).toEqual(failure);
    const later = vi.spyOn(performance, "now").mockReturnValue(performance.now() + 5_000);
    onTestFinished(() => later.mockRestore());
    expect(await endpoint.request(guarded)).toMatchObject(good);
  });
});
