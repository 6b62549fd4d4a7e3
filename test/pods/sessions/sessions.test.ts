/** Sessions in a pod: two containers, each with the example's web program, have one table. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { exampleFolder, installChart, optedInNamespace } from "../installed.ts";
import { runInside } from "../inside-pod.ts";
import { kubectl, read } from "../pod-cluster.ts";
import { apply, programImage } from "../program-pods.ts";

const namespace = "sessions";
const pod = { namespace, name: "two-webs" };
/** Its containers and their ports. */
const ports = { one: 8_080, two: 8_081 } as const;

interface Tier {
  readonly status?: {
    readonly conditions?: readonly {
      readonly type: string;
      readonly status: string;
      readonly reason: string;
      readonly message: string;
    }[];
  };
}

function conditionOf(name: string, type: string) {
  const tier = read<Tier>(["-n", namespace, "sessiontier", name]);
  return tier.status?.conditions?.find((it) => it.type === type);
}

beforeAll(() => {
  installChart();
  optedInNamespace(namespace);
  const resources = readFileSync(join(exampleFolder, "resources.yaml"), "utf8");
  kubectl(["-n", namespace, "apply", "-f", "-"], { input: resources });
  const containers = Object.entries(ports).map(([name, port]) => ({
    name,
    image: programImage,
    args: ["/app/web.js"],
    env: [{ name: "PORT", value: String(port) }],
    resources: { requests: { cpu: "20m", memory: "128Mi" }, limits: { memory: "512Mi" } },
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ["ALL"] },
    },
  }));
  const metadata = { name: pod.name, labels: { app: "thumbnails-web" } };
  const securityContext = { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } };
  apply(namespace, [
    { apiVersion: "v1", kind: "Pod", metadata, spec: { securityContext, containers } },
  ]);
  kubectl(["-n", namespace, "wait", "pod", pod.name, "--for=condition=Ready", "--timeout=100s"]);
});

// Its relief pods would reserve CPU that the following files need.
afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

/** Calls the web program of a container, from inside of it. @returns its answer and its cookie. */
function call(container: keyof typeof ports, path: string, options: object) {
  const url = `http://127.0.0.1:${String(ports[container])}${path}`;
  const code =
    `fetch(${JSON.stringify(url)}, ${JSON.stringify(options)}).then(async (it) => ` +
    "console.log(JSON.stringify({ ...(await it.json()), cookie: it.headers.get('set-cookie') })))";
  return JSON.parse(runInside(pod, container, code)) as { user: string | null; cookie: string };
}

test("a sign-in or sign-out at one container applies at the other", async () => {
  const signedIn = await eventually(
    () => {
      const answer = call("one", "/sign-in", { method: "POST", body: "Ann" });
      return answer.user === "Ann" ? answer : undefined;
    },
    { intervalMs: 1_000, what: "a sign-in" },
  );
  const headers = { cookie: signedIn.cookie.split(";")[0] ?? "" };
  expect(call("two", "/user", { headers }).user).toBe("Ann");
  call("two", "/sign-out-everywhere", { method: "POST", headers });
  expect(call("one", "/user", { headers }).user).toBeNull();
});

test("kubectl get tier shows that the tier is serving, and how full it is", async () => {
  call("one", "/sign-in", { method: "POST", body: "Bea" });
  const said = await eventually(
    () => {
      const table = kubectl(["-n", namespace, "get", "tier"]);
      // Ready, reason, fronts, sessions.
      return /^sessions\s+True\s+Serving\s+1\s+[1-9]/m.test(table) ? table : undefined;
    },
    { intervalMs: 1_000, what: "a tier that is ready and has sessions" },
  );
  process.stdout.write(`sessions: ${said}\n`);
});

test("a table too large for the pod's volume is reported with both sizes and the fix", async () => {
  const front = { selector: { matchLabels: { app: "thumbnails-web" } } };
  const table = { entryCount: 100_000, entrySizeBytes: 1_024 };
  const metadata = { name: "large" };
  apply(namespace, [
    {
      apiVersion: "spillway.dev/v1alpha1",
      kind: "SessionTier",
      metadata,
      spec: { front, table, perPod: true },
    },
  ]);
  const degraded = await eventually(
    () => {
      const found = conditionOf("large", "Degraded");
      return found?.status === "True" ? found : undefined;
    },
    { what: "a tier that is degraded" },
  );
  expect(degraded.reason).toBe("VolumeTooSmall");
  expect(degraded.message).toContain(pod.name);
  expect(degraded.message).toMatch(/needs 12\d\.\d MiB.*MiB are free/);
  expect(degraded.message).toContain("spillway.dev/shm-size");
});
