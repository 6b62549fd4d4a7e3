/** Checks which clients can reach which ports under the chart's NetworkPolicies. */
import * as fc from "fast-check";
import { beforeAll, describe, expect, test } from "vitest";
import { parse } from "yaml";
import type { Json } from "../../support/manifests.ts";
import { objectsOf, rendered } from "./helm.ts";
import { type InstallationName, installations } from "./installations.ts";
import { type End, isAllowed } from "./network-policy.ts";
import { blocksUnder } from "./page-commands.ts";

const operatorLabels = {
  "app.kubernetes.io/name": "spillway",
  "app.kubernetes.io/component": "operator",
};
const operator: End = { namespace: "spillway-system", labels: operatorLabels };
const appPod: End = {
  namespace: "shop",
  labels: { app: "web", "spillway.dev/injected": "true" },
};
const prometheus: End = { namespace: "monitoring", labels: { app: "prometheus" } };
const stranger: End = { namespace: "spillway-system", labels: { app: "stranger" } };
/** The API server, a pod on its host's network, anybody outside. */
const noPod: End = {};

const policies = new Map<InstallationName, readonly Json[]>();

beforeAll(async () => {
  for (const name of [
    "plain",
    "no-injection",
    "webhook-from-known",
    "least",
    "as-large-shops-do",
  ] as const) {
    const made = objectsOf(await rendered(installations[name]));
    policies.set(
      name,
      made.filter(({ kind }) => kind === "NetworkPolicy"),
    );
  }
});

const of = (name: InstallationName): readonly Json[] => policies.get(name) ?? [];

describe("the operator is reachable", () => {
  const ways: readonly (readonly [string, End, number, boolean, boolean])[] = [
    ["by sidecars: control stream", appPod, 17_079, true, true],
    ["by who is on the host's network: control stream", noPod, 17_079, true, true],
    ["by the API server: webhook, where that is in force", noPod, 9_443, false, true],
    ["by nobody that no value names: metrics", prometheus, 17_078, false, false],
    ["from outside: no metrics", noPod, 17_078, false, false],
    ["by sidecars: no other port", appPod, 8_080, false, false],
    ["from its own namespace: no other port", stranger, 9_229, false, false],
  ];
  test.each(ways)("%s", (...[, from, port, withoutWebhook, withWebhook]) => {
    expect(isAllowed(of("no-injection"), { from, to: operator, port })).toBe(withoutWebhook);
    expect(isAllowed(of("plain"), { from, to: operator, port })).toBe(withWebhook);
  });

  test("on the webhook port only by the peers listed in the values", () => {
    const known = of("webhook-from-known");
    const reaches = (from: End) => isAllowed(known, { from, to: operator, port: 9_443 });
    expect(reaches({ address: "10.0.0.14" })).toBe(true);
    expect(reaches({ namespace: "kube-system", labels: { app: "tunnel" } })).toBe(true);
    for (const from of [{ address: "10.0.0.16" }, noPod, appPod, stranger]) {
      expect(reaches(from)).toBe(false);
      expect(isAllowed(known, { from, to: operator, port: 17_079 })).toBe(true);
    }
  });

  test("by no client over UDP", () => {
    const connection = { from: appPod, to: operator, port: 17_079, protocol: "UDP" } as const;
    expect(isAllowed(of("plain"), connection)).toBe(false);
  });

  test("on no port except those of the control stream and the webhook, from any source", async () => {
    const ends = fc.constantFrom(appPod, prometheus, stranger, noPod);
    await fc.assert(
      fc.property(ends, fc.integer({ min: 1, max: 65_535 }), (from, port) => {
        fc.pre(port !== 17_079 && port !== 9_443);
        return !isAllowed(of("plain"), { from, to: operator, port });
      }),
    );
  });

  test("on the ports set in the values, by the peers listed there", () => {
    const shop = of("as-large-shops-do");
    expect(isAllowed(shop, { from: appPod, to: operator, port: 27_079 })).toBe(true);
    expect(isAllowed(shop, { from: appPod, to: operator, port: 17_079 })).toBe(false);
    expect(isAllowed(shop, { from: prometheus, to: operator, port: 27_078 })).toBe(true);
    expect(isAllowed(shop, { from: appPod, to: operator, port: 27_078 })).toBe(false);
  });
});

describe("the operator can reach", () => {
  test("the API server, at its Service and at its own address", () => {
    expect(isAllowed(of("plain"), { from: operator, to: noPod, port: 443 })).toBe(true);
    expect(isAllowed(of("plain"), { from: operator, to: noPod, port: 6_443 })).toBe(true);
    expect(isAllowed(of("as-large-shops-do"), { from: operator, to: noPod, port: 16_443 })).toBe(
      true,
    );
  });

  test("nothing else, because sidecars connect to it", () => {
    for (const port of [17_077, 17_078, 17_080, 80, 53]) {
      expect(isAllowed(of("plain"), { from: operator, to: appPod, port })).toBe(false);
    }
  });
});

describe("application pods", () => {
  test("are not isolated by any policy of the chart", async () => {
    const ends = fc.constantFrom(appPod, prometheus, stranger, noPod);
    const port = fc.integer({ min: 1, max: 65_535 });
    await fc.assert(
      fc.property(ends, ends, port, (from, to, at) =>
        isAllowed(of("plain"), { from, to, port: at }),
      ),
    );
  });

  test("can reach each other on their sidecars' ports", () => {
    const other = { ...appPod, namespace: "bakery" };
    expect(isAllowed(of("plain"), { from: appPod, to: other, port: 17_077 })).toBe(true);
    expect(isAllowed(of("plain"), { from: prometheus, to: appPod, port: 17_078 })).toBe(true);
  });
});

describe("the network policy in docs/background/security-model.md for pods with a sidecar", () => {
  const page = parse(
    blocksUnder("docs/background/security-model.md", "Network", "yaml").join("---\n"),
  );
  const policy: Json = { ...page, metadata: { ...page.metadata, namespace: "shop" } };
  const group: End = { address: "239.255.77.77" };
  const dns: End = { namespace: "kube-system", labels: { "k8s-app": "kube-dns" } };
  const elsewhere: End = { ...appPod, namespace: "bakery" };
  const neighbour: End = { namespace: "shop", labels: { app: "shell" } };

  const ways: readonly (readonly [string, End, End, number, "TCP" | "UDP", boolean])[] = [
    ["work of its namespace", appPod, appPod, 17_077, "TCP", true],
    ["work of another namespace, out", appPod, elsewhere, 17_077, "TCP", false],
    ["work of another namespace, in", elsewhere, appPod, 17_077, "TCP", false],
    ["work from a pod without a sidecar", neighbour, appPod, 17_077, "TCP", false],
    ["the control stream", appPod, operator, 17_079, "TCP", true],
    ["the operator's metrics", appPod, operator, 17_078, "TCP", false],
    ["Prometheus", prometheus, appPod, 17_078, "TCP", true],
    ["metrics, for a client other than Prometheus", neighbour, appPod, 17_078, "TCP", false],
    ["the operations listener", prometheus, appPod, 17_080, "TCP", false],
    ["names", appPod, dns, 53, "UDP", true],
    ["names that are long", appPod, dns, 53, "TCP", true],
    ["an announcement, out", appPod, group, 7_077, "UDP", true],
    ["another group", appPod, { address: "239.255.77.78" }, 7_077, "UDP", false],
    ["the rest of the world", appPod, { address: "192.0.2.1" }, 443, "TCP", false],
  ];
  test.each(ways)("%s", (...[, from, to, port, protocol, isOpen]) => {
    expect(isAllowed([...of("plain"), policy], { from, to, port, protocol })).toBe(isOpen);
  });

  test("admits announcements only from sidecars in the same namespace", () => {
    // It went out to the group, so only the end that hears it is asked.
    const inward = [{ ...policy, spec: { ...policy.spec, policyTypes: ["Ingress"] } }];
    const isHeard = (from: End) =>
      isAllowed(inward, { from, to: appPod, port: 7_077, protocol: "UDP" });
    expect([appPod, elsewhere, neighbour, noPod].map(isHeard)).toEqual([true, false, false, false]);
  });
});

test("traffic is allowed when there are no policies (negative control)", () => {
  expect(of("least")).toEqual([]);
  expect(isAllowed(of("least"), { from: noPod, to: operator, port: 17_078 })).toBe(true);
});

test("the policy evaluator throws on rules that it does not support", () => {
  const [policy] = of("plain");
  const to = operator;
  const changed = (rule: object): Json[] => [{ ...policy, spec: { ...policy.spec, ...rule } }];
  const ask = (rule: object) => () => isAllowed(changed(rule), { from: appPod, to, port: 17_079 });
  const ipBlock = { cidr: "10.0.0.0/8", except: ["10.1.0.0/16"] };
  expect(() =>
    isAllowed(changed({ ingress: [{ from: [{ ipBlock }] }] }), {
      from: { address: "10.0.0.1" },
      to,
      port: 17_079,
    }),
  ).toThrow("block");
  expect(ask({ ingress: [{ ports: [{ port: "control" }] }] })).toThrow("by name");
  expect(ask({ podSelector: { matchExpressions: [] } })).toThrow("expression");
});
