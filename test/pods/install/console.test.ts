/** The console and `spillway jobs` on real pods, with the rights of three users. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { AuditLog } from "../../cluster/audit-log.ts";
import { type ConsoleClient, startConsole } from "../../integration/console/console-client.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { runCli } from "../../support/running-folder.ts";
import { TcpProxy } from "../../support/tcp-proxy.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { installChart, optedInNamespace, rolledOut } from "../installed.ts";
import { kubectl, openedRig, spillway } from "../pod-cluster.ts";
import { signalSidecar } from "../pod-faults.ts";
import { asksDeployment, Producers } from "../producers.ts";
import { apply, applyPrograms } from "../program-pods.ts";
import { applyRoute } from "../route.ts";

const namespace = "console";
const patient = { timeoutMs: 100_000, intervalMs: 300 };

const list = [
  {
    apiGroups: ["spillway.dev"],
    resources: ["demands", "capabilities", "sessiontiers"],
    verbs: ["list"],
  },
  { apiGroups: [""], resources: ["pods"], verbs: ["list"] },
];
const connect = (resource: string) => ({
  apiGroups: [""],
  resources: [resource],
  verbs: ["get", "create"],
});
const rulesOf = {
  lister: list,
  forwarder: [...list, connect("pods/portforward")],
  reader: [...list, connect("pods/portforward"), connect("pods/exec")],
};
type User = keyof typeof rulesOf;

let pods: readonly string[] = [];
/** Two that the first pod has added, and one of the second. */
let ids: readonly string[] = [];

beforeAll(async () => {
  installChart();
  await eventually(() => spillway(["check"]), patient);
  optedInNamespace(namespace);
  applyPrograms(namespace);
  applyRoute(namespace);
  apply(namespace, [asksDeployment(2, 1), ...Object.entries(rulesOf).flatMap(accountOf)]);
  rolledOut(namespace, ["asks"]);
  const producers = new Producers(namespace);
  pods = producers.pods();
  const [first = "", second = ""] = pods;
  ids = [...(await producers.add(first, 2)), ...(await producers.add(second, 1))];
  expect(ids).toHaveLength(3);
});

afterAll(() => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
});

function accountOf([name, rules]: [string, object[]]): object[] {
  const apiVersion = "rbac.authorization.k8s.io/v1";
  const metadata = { name };
  const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name };
  const subjects = [{ kind: "ServiceAccount", name, namespace }];
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata },
    { apiVersion, kind: "Role", metadata, rules },
    { apiVersion, kind: "RoleBinding", metadata, roleRef, subjects },
  ];
}

function adminConfig(): Json {
  return JSON.parse(kubectl(["config", "view", "--raw", "--flatten", "--minify", "-o", "json"]));
}

/** @returns the arguments that select the namespace as this user. */
function as(user: User, cluster: object = {}): string[] {
  const config = adminConfig();
  config.users[0].user = { token: kubectl(["-n", namespace, "create", "token", user]).trim() };
  Object.assign(config.clusters[0].cluster, cluster);
  const path = join(temporaryFolder(), "kubeconfig");
  writeFileSync(path, JSON.stringify(config));
  return ["-n", namespace, "--kubeconfig", path];
}

async function consoleOf(args: readonly string[]): Promise<ConsoleClient> {
  const { client, stop } = await startConsole(args);
  onTestFinished(async () => void (await stop()));
  return client;
}

function soon(check: () => Promise<unknown>): Promise<unknown> {
  return eventually(() => check().then(() => true), patient);
}

/** The pods of this run in which a user has run a program, once for each time. */
function auditedExecs(user: User): string[] {
  return new AuditLog(openedRig().auditFile)
    .read()
    .filter((it) => it.user.username === `system:serviceaccount:${namespace}:${user}`)
    .filter((it) => it.objectRef?.subresource === "exec" && it.stage === "ResponseComplete")
    .flatMap((it) => pods.filter((pod) => pod === it.objectRef?.name));
}

async function expectLive(client: ConsoleClient): Promise<void> {
  const { silent, demands, problems } = await client.read("overview", {});
  expect(problems.map(({ code }) => code)).not.toContain("NOT_LIVE");
  expect({ silent, demands }).toMatchObject({
    silent: [],
    demands: [{ name: "asks", waiting: 3 }],
  });
}

async function primaryOf(client: ConsoleClient): Promise<string | undefined> {
  return (await client.read("demand", { name: "asks" })).replication?.primary;
}

async function expectJobs(client: ConsoleClient, expected: readonly string[]): Promise<void> {
  const { jobs, silent } = await client.read("jobs", {});
  expect(silent).toEqual([]);
  expect(jobs.map(({ id }) => id).toSorted()).toEqual(expected.toSorted());
}

test("with pods/exec, a user sees the jobs, and the audit log shows one exec at the primary", async () => {
  const client = await consoleOf(as("reader"));
  await soon(() => expectLive(client));
  const primary = await primaryOf(client);
  await soon(() => expectJobs(client, ids));
  await expectJobs(client, ids);
  expect(await client.read("payloads", { id: ids[0] ?? "" })).toHaveProperty("request");
  await soon(async () => expect(auditedExecs("reader")).toEqual([primary]));
  const { code, stdout } = runCli(["jobs", ...as("reader"), "--json"]);
  expect([code, JSON.parse(stdout).jobs.length]).toEqual([0, 3]);
});

test("with port forwards only, a user sees live numbers and a note that jobs need pods/exec", async () => {
  const client = await consoleOf(as("forwarder"));
  await soon(() => expectLive(client));
  const { history } = await client.read("demand", { name: "asks" });
  expect(history?.at(-1)?.waiting).toBe(3);
  await expect(client.read("jobs", {})).rejects.toThrow(/"forbidden".*may not get pods\/exec/);
  expect(await client.read("job", { id: ids[0] ?? "" })).toMatchObject({
    state: "ready",
    withheld: expect.stringContaining("pods/exec"),
  });
  expect(runCli(["jobs", ...as("forwarder")])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("may not get pods/exec"),
  });
});

test("with list only, a user sees the operator's numbers and the missing permission", async () => {
  const client = await consoleOf(as("lister"));
  const text = expect.stringContaining("may not get pods/portforward");
  await soon(async () => {
    const { demands, problems } = await client.read("overview", {});
    expect(demands).toMatchObject([{ name: "asks", waiting: 3, donePerSecond: null }]);
    expect(problems).toContainEqual({ code: "NOT_LIVE", text });
  });
  expect(await client.read("demand", { name: "asks" })).toMatchObject({ demand: { waiting: 3 } });
  await expect(client.read("jobs", {})).rejects.toThrow(/"forbidden".*pods\/portforward/);
});

test("a lost connection to the API server is `unreachable`, and the console recovers", async () => {
  const { hostname: host, port } = new URL(adminConfig().clusters[0].cluster.server);
  const proxy = await TcpProxy.open({ host, port: Number(port) });
  onTestFinished(() => proxy.close());
  const server = `https://127.0.0.1:${proxy.port}`;
  const client = await consoleOf(as("reader", { server, "tls-server-name": "kubernetes" }));
  await soon(() => expectLive(client));
  proxy.freeze();
  proxy.cut();
  await soon(() =>
    expect(client.read("overview", {})).rejects.toThrow(/"unreachable".*API server/),
  );
  proxy.thaw();
  await soon(() => expectLive(client));
  await expectJobs(client, ids);
});

test("a frozen primary is named, and its successor shows the jobs", async () => {
  const client = await consoleOf(as("reader"));
  await soon(() => expectJobs(client, ids));
  const frozen = { namespace, name: (await primaryOf(client)) ?? "" };
  signalSidecar(frozen, "SIGSTOP");
  try {
    await soon(async () => {
      expect(await client.read("demand", { name: "asks" })).toMatchObject({
        silent: [{ pod: frozen.name }],
        demand: { waiting: 3 },
      });
      await expectJobs(client, ids);
    });
  } finally {
    signalSidecar(frozen, "SIGKILL");
  }
  await soon(() => expectLive(client));
  await soon(() => expectJobs(client, ids));
});
