/** oauth2-proxy with two replicas. It refreshes a session's tokens under a lock. */
import { generateKeyPairSync, randomUUID, sign } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { oauth2Flags } from "./frameworks.ts";
import type { Replica } from "./replica.ts";
import { TwoReplicas } from "./two-replicas.ts";
import { Visitor } from "./visitor.ts";

/** An OpenID provider that signs everybody in, and counts how often each refresh token is used. */
async function startProvider() {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
  const uses = new Map<string, number>();
  const tokensFor = (form: URLSearchParams) => {
    const used = form.get("refresh_token");
    if (used !== null) uses.set(used, (uses.get(used) ?? 0) + 1);
    const exp = Math.floor(Date.now() / 1_000) + 3_600;
    const claims = { iss: issuer, aud: "shop", sub: "ann", email: "ann@example.com", exp };
    const signed = [{ alg: "RS256" }, claims]
      .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
      .join(".");
    const jwt = `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
    return { expires_in: 3_600, access_token: jwt, id_token: jwt, refresh_token: randomUUID() };
  };
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const keys = [publicKey.export({ format: "jwk" })];
      const json = request.url === "/token" ? tokensFor(new URLSearchParams(body)) : { keys };
      return response.setHeader("content-type", "application/json").end(JSON.stringify(json));
    });
  }).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  const issuer = `http://127.0.0.1:${String((server.address() as AddressInfo).port)}`;
  return { issuer, uses };
}

function commandFor(issuer: string): string {
  return [
    "oauth2-proxy --http-address=127.0.0.1:$PORT --provider=oidc --skip-oidc-discovery",
    `--oidc-issuer-url=${issuer} --oidc-jwks-url=${issuer}/keys`,
    `--login-url=${issuer}/auth --redeem-url=${issuer}/token`,
    "--client-id=shop --client-secret=invented '--email-domain=*' --request-logging=false",
    `--cookie-secret=${"i".repeat(32)} --cookie-secure=false --cookie-refresh=2s`,
    oauth2Flags,
  ].join(" ");
}

async function signIn(first: Replica, second: Replica): Promise<Visitor> {
  const browser = new Visitor();
  const { headers } = await browser.request(first, "/oauth2/start");
  const state = new URL(headers.get("location") ?? "").searchParams.get("state") ?? "";
  await browser.request(second, `/oauth2/callback?code=1&state=${encodeURIComponent(state)}`);
  return browser;
}

test("replicas refresh a token once, and a killed relief process signs nobody out", async () => {
  const { issuer, uses } = await startProvider();
  const proxies = await TwoReplicas.start(commandFor(issuer), tmpdir());
  onTestFinished(() => proxies.close());
  const replicas = [proxies.first, proxies.second] as const;
  const browsers = await Promise.all(Array.from({ length: 12 }, () => signIn(...replicas)));
  const statuses = async (): Promise<number[]> => {
    const requests = browsers.flatMap((browser) =>
      replicas.map((replica) => browser.copy().request(replica, "/oauth2/auth")),
    );
    return [...new Set((await Promise.all(requests)).map(({ status }) => status))];
  };
  const useUntilRefreshed = async (): Promise<void> => {
    const enough = uses.size + browsers.length;
    const seen = new Set<number>();
    const isRefreshed = async () => {
      for (const status of await statuses()) seen.add(status);
      return uses.size >= enough || seen.size > 1;
    };
    await eventually(isRefreshed, { what: "a refresh of every session", intervalMs: 200 });
    expect([...seen], proxies.output()).toEqual([202]);
  };

  await useUntilRefreshed();
  expect(Math.max(...uses.values())).toBe(1);
  await proxies.withoutOneRelief(useUntilRefreshed);
  await useUntilRefreshed();
  for (const browser of browsers) await browser.copy().request(replicas[0], "/oauth2/sign_out");
  expect(await statuses()).toEqual([401]);
});
