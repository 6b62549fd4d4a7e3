import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseToken } from "../../../../../operator/control/identity/token-claims.ts";
import { testPod, tokenOf } from "../control-rig.ts";

const nowMs = 1_800_000_000_000;
const pod = testPod();

/** A bound token of a pod, as Kubernetes 1.36 issues it, with other claims in place of some. */
function token(over: Readonly<Record<string, unknown>> = {}): string {
  const claims = {
    aud: ["spillway.dev"],
    exp: nowMs / 1_000 + 3_600,
    iat: nowMs / 1_000,
    iss: "https://kubernetes.default.svc",
    "kubernetes.io": {
      namespace: "shop",
      node: { name: "node-1", uid: "7c1c1c1a" },
      pod: { name: "web-0", uid: "5f3a7b1e" },
      serviceaccount: { name: "default", uid: "0a8d2c4e" },
    },
    sub: "system:serviceaccount:shop:default",
    ...over,
  };
  return `${part({ alg: "RS256" })}.${part(claims)}.c2lnbmF0dXJl`;
}

const part = (value: unknown): string => Buffer.from(JSON.stringify(value)).toString("base64url");

test("a pod's token yields the pod's uid and the expiry time", () => {
  expect(parseToken(token(), nowMs)).toEqual({
    ok: true,
    podUid: "5f3a7b1e",
    expiresAtMs: nowMs + 3_600_000,
  });
  expect(parseToken(token({ aud: "spillway.dev" }), nowMs).ok).toBe(true);
  expect(parseToken(token({ aud: ["other", "spillway.dev"] }), nowMs).ok).toBe(true);
  expect(parseToken(tokenOf(pod, nowMs + 1_000), nowMs).ok).toBe(true);
});

test("a token that has just expired is accepted, to allow for clock skew", () => {
  expect(parseToken(tokenOf(pod, nowMs - 299_000), nowMs).ok).toBe(true);
});

const bound = { namespace: "shop", pod: { name: "web-0", uid: "5f3a7b1e" } };
const [head = "", body = "", signature = ""] = token().split(".");

test.each([
  ["no parts", "junk", "no JWT"],
  ["two parts", `${head}.${body}`, "no JWT"],
  ["four parts", `${token()}.x`, "no JWT"],
  ["no signature", `${head}.${body}.`, "no JWT"],
  ["no head", `.${body}.${signature}`, "no JWT"],
  ["claims that are not JSON", `${head}.${body.slice(2)}.${signature}`, "no JWT"],
  ["claims that are not an object", `${head}.${part(7)}.${signature}`, "no JWT"],
  ["claims of nothing", `${head}.${part(null)}.${signature}`, "no JWT"],
  ["another audience", token({ aud: ["https://kubernetes.default.svc"] }), "audience"],
  ["no audience", token({ aud: undefined }), "audience"],
  ["an audience that holds ours", token({ aud: "xspillway.dev" }), "audience"],
  ["no expiry", token({ exp: undefined }), "no expiry"],
  ["an expiry that is a string", token({ exp: "tomorrow" }), "no expiry"],
  ["an expiry 5 min ago", token({ exp: nowMs / 1_000 - 300 }), "has expired"],
  ["no claims of Kubernetes", token({ "kubernetes.io": undefined }), "not bound"],
  ["no namespace", token({ "kubernetes.io": { ...bound, namespace: "" } }), "not bound"],
  ["no pod", token({ "kubernetes.io": { namespace: "shop" } }), "not bound"],
  ["a pod without uid", token({ "kubernetes.io": { ...bound, pod: { name: "a" } } }), "not bound"],
  ["an invalid uid", token({ "kubernetes.io": { ...bound, pod: { uid: 7 } } }), "not bound"],
])("a token is refused without a TokenReview: %s", (_, shown, reason) => {
  expect(parseToken(shown, nowMs)).toEqual({ ok: false, reason: expect.stringContaining(reason) });
});

test("arbitrary input is refused without an exception", async () => {
  const claims = fc.json().map((json) => `a.${Buffer.from(json).toString("base64url")}.b`);
  await fc.assert(
    fc.property(fc.oneof(fc.string(), claims), (shown) => {
      expect(parseToken(shown, nowMs).ok).toBe(false);
    }),
  );
});
