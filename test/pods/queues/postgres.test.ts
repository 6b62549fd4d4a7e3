/** A queue in PostgreSQL on real pods, set up by the commands of docs/jobs/postgres.md. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { blocksUnder } from "../../chart/helm/page-commands.ts";
import { eventually } from "../../support/eventually.ts";
import type { Json } from "../../support/manifests.ts";
import { postgresPassword, PostgresServer } from "../../support/postgres-server.ts";
import { top } from "../../tidy/tree.ts";
import { installChart, optedInNamespace, rolledOut } from "../installed.ts";
import { kubectl, read, spillway } from "../pod-cluster.ts";
import { signalSidecar } from "../pod-faults.ts";
import { apply, applyPrograms, podTemplate } from "../program-pods.ts";
import { runCommand } from "../quick-start.ts";

vi.setConfig({ testTimeout: 600_000 });

const namespace = "postgres";
const page = "docs/jobs/postgres.md";
const rows = 100_000;
const waiting = { timeoutMs: 300_000, intervalMs: 1_000 };
let server: PostgresServer;
let sidecarsUri: string;

const inNamespace = (...args: string[]): string => kubectl(["-n", namespace, ...args]);

function deployment(name: string, replicas: number, run: readonly string[]): object {
  const labels = { app: name };
  const template = podTemplate({ run, labels });
  const spec = { replicas, selector: { matchLabels: labels }, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata: { name }, spec };
}

/** The address of this machine in the network of the nodes. */
async function ownAddress(): Promise<string> {
  const path = "{.items[0].status.addresses[?(@.type=='InternalIP')].address}";
  const socket = createSocket("udp4");
  socket.connect(9, kubectl(["get", "nodes", "-o", `jsonpath=${path}`]));
  await once(socket, "connect");
  const { address } = socket.address();
  socket.close();
  return address;
}

/** @param said begins like `Ready=False DatabaseAway`. */
function awaitCondition(said: string): Promise<Json> {
  return eventually(() => {
    const { status } = read<Json>(["-n", namespace, "demand", "mails"]);
    const found = status.conditions.find(({ type }: Json) => said.startsWith(`${type}=`));
    expect(`${found.type}=${found.status} ${found.reason}`, found.message).toContain(said);
    return found;
  }, waiting);
}

async function doneRows(): Promise<number> {
  const text = "select count(*)::int from spillway.jobs where state = 'done'";
  return (await server.poolOf().query(text)).rows[0].count;
}

function deleteAllPods(): void {
  const names = inNamespace("get", "pods", "-o", "jsonpath={.items[*].metadata.name}").split(" ");
  // The kubelet would leave them 2 s for a planned stop.
  for (const name of names) signalSidecar({ namespace, name }, "SIGSTOP");
  inNamespace("delete", "pods", "--all", "--force", "--grace-period=0");
}

beforeAll(async () => {
  installChart();
  optedInNamespace(namespace);
  applyPrograms(namespace);
  const shop = deployment("shop", 2, ["facts.ts", "stay"]);
  apply(namespace, [shop, deployment("mailer", 0, ["bulk-worker.ts", "mails"])]);
  const host = await ownAddress();
  server = await PostgresServer.start();
  server.writeFile("ca.crt", await server.serveTls(host));
  await server.poolOf().query("create role shop");
  sidecarsUri = server.uriOf("postgres", "sidecars").replace("127.0.0.1", host);
  const prelude = [
    `cd ${server.folder}`,
    `DATABASE_URL=${server.uriOf()} SIDECARS_URL=${sidecarsUri} PASSWORD=${postgresPassword}`,
    `spillway() { node ${top}/dist/cli/main.js "$@"; }`,
    `kubectl() { command kubectl -n ${namespace} "$@"; }`,
  ];
  runCommand([...prelude, ...blocksUnder(page, "In a cluster", "sh")].join("\n"));
  const [input] = blocksUnder(page, "Try it on your machine", "yaml");
  kubectl(["-n", namespace, "apply", "-f", "-"], { input: input ?? "" });
  rolledOut(namespace, ["shop"]);
}, 900_000);

afterAll(async () => {
  kubectl(["delete", "namespace", namespace, "--wait=false"]);
  await server.remove();
});

test("100,000 rows start a worker from zero, and are all done after all pods were deleted by force", async () => {
  await awaitCondition("Ready=");
  const add = "select count(spillway.add('mails', to_jsonb(n))) from generate_series(1, $1) n";
  await eventually(() => server.poolOf().query(add, [rows]), waiting);
  const scale = {
    targetRef: { kind: "Deployment", name: "mailer" },
    minReplicas: 0,
    maxReplicas: 1,
  };
  const patch = JSON.stringify({ spec: { scale, concurrency: 100 } });
  deleteAllPods();
  inNamespace("patch", "capability/mails", "--type=merge", "-p", patch);

  await eventually(async () => (await doneRows()) > 0, { ...waiting, intervalMs: 100 });
  deleteAllPods();
  expect(await doneRows()).toBeLessThan(rows);
  await eventually(async () => (await doneRows()) === rows, waiting);
  await awaitCondition("Ready=True");
  const counts = () => read<Json>(["-n", namespace, "demand", "mails"]).status.jobs;
  await eventually(() => expect(counts()).toMatchObject({ ready: 0, dead: 0 }) ?? true, waiting);
});

test("a wrong password shows in the condition and in status, and a right one needs no restart", async () => {
  const setPassword = (password: string) =>
    server.poolOf().query(`alter role sidecars password '${password}';
      select pg_terminate_backend(pid) from pg_stat_activity where usename = 'sidecars'`);
  await setPassword("the-next-one");
  const { message } = await awaitCondition("Ready=False DatabaseAway");
  expect(message).toContain("refuses the password");
  const status = runCommand(`node dist/cli/main.js status -n ${namespace} --json || true`);
  expect(status).toMatch(/DATABASE_AWAY/);
  const logs = inNamespace("logs", "-l", "app=shop", "--all-containers", "--tail=-1");
  expect(status + logs + message).not.toContain(postgresPassword);

  const uri = sidecarsUri.replace(postgresPassword, "the-next-one");
  inNamespace("patch", "secret/shop-db", "-p", JSON.stringify({ stringData: { uri } }));
  await awaitCondition("Ready=True");
  // Each kubelet updates the Secret in its own time, and one pod is enough for `Ready`.
  await awaitCondition("Degraded=False");
  const id = JSON.parse(spillway(["send", "-n", namespace, "mails", "{}", "--wait"]));
  expect(id).toMatchObject({ state: "done" });
});
