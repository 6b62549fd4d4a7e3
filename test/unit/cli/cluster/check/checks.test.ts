import { X509Certificate } from "node:crypto";
import { describe, expect, test } from "vitest";
import { injectedPod } from "../../../../../operator/injection/index.ts";
import { hashOf } from "../../../../../cli/cluster/check/canonical-hash.ts";
import { formatCheckLines } from "../../../../../cli/cluster/check/check-line.ts";
import {
  checkDefinition,
  checkInjection,
  checkLeader,
  checkTrust,
  checkVersion,
} from "../../../../../cli/cluster/check/checks.ts";
import type { InstalledDefinition, Pod } from "../../../../../cli/cluster/resources.ts";
import { customResourceDefinition } from "../../../../../resources/index.ts";
import { injectionSettings, plainPod } from "../../../operator/injection/injection-settings.ts";
import { createCa } from "../../../../../runtime/identity/certificate.ts";
import { withFacts } from "../../message-facts.ts";

const nowEpochMs = Date.UTC(2026, 10, 21);

describe("the check of the API server", () => {
  test.each([
    ["v1.30.0", "ok", withFacts("v1.30.0", "https://api")],
    ["v1.29.14", "bad", expect.stringContaining("1.30 or later")],
  ])("reports %s as %s", (gitVersion, status, text) => {
    expect(checkVersion({ gitVersion }, "https://api")).toMatchObject({ status, text });
  });

  test("fails if the response is not from an API server", () => {
    expect(checkVersion("hello", "https://api").status).toBe("bad");
  });
});

describe("the check of a CRD", () => {
  const expected = customResourceDefinition("Demand");
  const [version] = expected.spec.versions;
  const conditions = [{ type: "Established", status: "True" }];
  const metadata = { name: "demands.spillway.dev" };
  const installed = (over: object = {}, status: object = { conditions }): InstalledDefinition => ({
    metadata,
    spec: { versions: [{ name: "v1alpha1", served: true, schema: version?.schema, ...over }] },
    status,
  });

  test("passes for the same schema with its fields in another order", () => {
    const openAPIV3Schema = Object.fromEntries(
      Object.entries(version?.schema.openAPIV3Schema ?? {}).toReversed(),
    );
    expect(checkDefinition("Demand", installed({ schema: { openAPIV3Schema } }))).toEqual({
      status: "ok",
      subject: "demands.spillway.dev",
      text: `schema ${hashOf(openAPIV3Schema)}`,
    });
  });

  test.each([
    [
      "that is not there",
      undefined,
      /^is not installed\. Install or upgrade the chart\. Without Helm: kubectl apply --server/,
    ],
    ["that is not established", installed({}, {}), /^is not ready\. .* kubectl describe crd/],
    ["of another version", installed({ name: "v1" }), /^does not serve v1alpha1\. Update: kubectl/],
    [
      "with another schema",
      installed({ schema: { openAPIV3Schema: { type: "object" } } }),
      /^schema [0-9a-f]{12}, this version has [0-9a-f]{12}\. Update: kubectl apply/,
    ],
    [
      "of Helm with another schema",
      {
        ...installed({ schema: { openAPIV3Schema: { type: "object" } } }),
        metadata: {
          ...metadata,
          annotations: {
            "meta.helm.sh/release-name": "mine",
            "meta.helm.sh/release-namespace": "platform",
          },
        },
      },
      /Update: helm upgrade mine helm\/spillway -n platform .*\. .* kubectl .* --force-conflicts$/,
    ],
  ])("fails for a CRD %s", (_name, definition, text) => {
    const line = checkDefinition("Demand", definition);
    expect(line).toMatchObject({ status: "bad", text: expect.stringMatching(text) });
  });
});

describe("the check of the leader", () => {
  const lease = (ageSeconds: number, holderIdentity = "10.0.0.1:17079") => ({
    metadata: { name: "spillway-operator" },
    spec: {
      holderIdentity,
      leaseDurationSeconds: 15,
      renewTime: new Date(nowEpochMs - ageSeconds * 1_000).toISOString(),
    },
  });

  test("passes while the Lease is renewed", () => {
    expect(checkLeader(lease(3), "sys", nowEpochMs)).toMatchObject({
      status: "ok",
      text: withFacts("10.0.0.1:17079", "leader", "3 s"),
    });
  });

  test.each([
    ["without a Lease", undefined, /no Lease spillway-operator in namespace sys/],
    ["that gave it up", lease(3, ""), /no operator is the leader/],
    ["that was not renewed", lease(31), /leader 10\.0\.0\.1:17079 has been silent for 31 s/],
  ])("fails for a leader %s", (_name, found, text) => {
    const line = checkLeader(found, "sys", nowEpochMs);
    expect(line).toMatchObject({ status: "bad", text: expect.stringMatching(text) });
  });
});

describe("the check of the trust bundle", () => {
  const config = (trustBundle: string) => ({ metadata: { name: "x" }, data: { trustBundle } });

  test("uses the CA that expires last", async () => {
    const { certificatePem } = await createCa({
      clusterId: "test",
      nowMs: Date.now(),
      validForMs: 365 * 24 * 3_600_000,
    });
    const line = checkTrust(config(`${certificatePem}\n${certificatePem}`), "sys", Date.now());
    expect(line).toMatchObject({
      status: "ok",
      text: expect.stringMatching(/^the last of 2 authorities is valid until \d{4}-\d\d-\d\d$/),
    });
    const endMs = Date.parse(new X509Certificate(certificatePem).validTo);
    const textAt = (nowEpochMs: number): string =>
      checkTrust(config(certificatePem), "sys", nowEpochMs).text;
    expect(textAt(endMs - 1_000)).toMatch(/^the authority is valid until .* only\./);
    expect(textAt(endMs + 1_000)).toMatch(/^the authority ended on \d{4}-\d\d-\d\d\./);
  });

  test("reports a missing or unreadable bundle", () => {
    expect(checkTrust(config(""), "sys", nowEpochMs).text).toMatch(/^no trustBundle in ConfigMap/);
    expect(checkTrust(undefined, "sys", nowEpochMs).text).toMatch(
      /no ConfigMap spillway-injection in namespace sys\..* --operator-namespace/,
    );
    const broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----";
    expect(checkTrust(config(broken), "sys", nowEpochMs).text).toMatch(/cannot be read/);
  });
});

function pod(name: string, labels: Record<string, string>, over: object = {}): Pod {
  return { metadata: { name, namespace: "shop", labels, ...over }, status: { phase: "Running" } };
}

describe("the check of sidecars", () => {
  const inject = { "spillway.dev/inject": "true" };
  const marked = { "spillway.dev/injected": "true" };
  const { spec } = injectedPod(plainPod(), injectionSettings) as Pick<Pod, "spec">;
  const injected = (name: string, labels: Record<string, string> = marked): Pod => ({
    ...pod(name, labels),
    ...(spec === undefined ? {} : { spec }),
  });
  const namespace = (labels: object) => [{ metadata: { name: "shop", labels: { ...labels } } }];
  const check = (pods: readonly Pod[], namespaces: Parameters<typeof checkInjection>[1]) =>
    checkInjection(pods, namespaces, "spillway-system");

  test("passes and counts the pods if none lacks its sidecar", () => {
    const pods = [injected("a", { ...inject, ...marked }), pod("b", {})];
    expect(check(pods, namespace({}))).toMatchObject({
      status: "ok",
      text: withFacts("1 pod", "none"),
    });
  });

  test("reports a missing sidecar if the pod or its namespace opted in", () => {
    expect(check([pod("a", inject), pod("b", {})], namespace({})).text).toMatch(
      /^1 missing: shop\/a\. Create them again/,
    );
    const pods = [pod("a", {}), pod("b", { "spillway.dev/inject": "false" }), injected("c")];
    expect(check(pods, namespace(inject)).text).toMatch(/^1 missing: shop\/a\./);
  });

  test("goes by a pod's containers, and reports a label that contradicts them", () => {
    const pods = [pod("a", { ...marked, "spillway.dev/inject": "maybe" }), injected("b", {})];
    expect(check(pods, namespace({}))).toMatchObject({
      status: "bad",
      text: expect.stringMatching(
        /^2 with a wrong label spillway\.dev\/injected: shop\/a, shop\/b\. Create them again/,
      ),
    });
    expect(check(pods, namespace(inject)).text).toMatch(/^1 missing: shop\/a; 2 with/);
  });

  test("ignores finished pods, and names at most ten pods", () => {
    const ended = { ...pod("a", inject), status: { phase: "Succeeded" } };
    expect(check([ended], []).status).toBe("ok");
    const many = Array.from({ length: 12 }, (_, n) => pod(`p${n}`, inject));
    expect(check(many, []).text).toMatch(/^12 missing: .*shop\/p9, and 2 more\./);
  });
});

test("check results are printed in aligned columns", () => {
  const lines = [
    { status: "ok", subject: "a", text: "well" },
    { status: "skipped", subject: "long", text: "not allowed" },
  ] as const;
  expect(formatCheckLines(lines)).toBe("ok       a     well\nskipped  long  not allowed\n");
});
