/** Runs `spillway check` on a Helm installation, and verifies that its remedies work. */
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type CheckLine, runChecks } from "../../../cli/cluster/index.ts";
import { packageVersion } from "../../../runtime/process/package-version.ts";
import { type Cluster, startCluster } from "../../cluster/index.ts";
import { chartFolder, helm } from "./helm.ts";

const earlierChart = join(import.meta.dirname, "fixture-earlier");
const crdFolder = join(import.meta.dirname, "../../../crds");

let cluster: Cluster;

beforeAll(async () => {
  cluster = await startCluster({ crds: false });
  for (const name of ["spillway-system", "platform"]) await cluster.addNamespace(name);
});

afterAll(async () => {
  await cluster.stop();
});

async function run(command: string): Promise<void> {
  const args = command.replace("helm/spillway", chartFolder).split(" ");
  await helm(args, { kubeconfig: cluster.admin.kubeconfig });
}

async function check(operatorNamespace = "spillway-system"): Promise<CheckLine[]> {
  const kubeconfig = { path: cluster.admin.kubeconfig };
  const nowEpochMs = Date.now();
  const options = { kubeconfig, namespace: undefined, operatorNamespace, nowEpochMs };
  return await runChecks({ ...options, version: packageVersion() });
}

async function lineOf(subject: string): Promise<CheckLine | undefined> {
  return (await check()).find((line) => line.subject === subject);
}

describe("outdated CRDs", () => {
  const name = "demands.spillway.dev";
  const apply = ["apply", "--server-side", "-f", crdFolder];

  beforeAll(async () => {
    await run(`install spillway ${earlierChart} -n spillway-system`);
    await cluster.admin.kubectl(["wait", "--for=condition=Established", "crd", "--all"]);
  });

  afterAll(async () => {
    await run("uninstall spillway -n spillway-system");
  });

  test("owned by Helm conflict with kubectl apply, and helm upgrade updates them", async () => {
    const { code, stderr } = await cluster.admin.tryKubectl(apply);
    expect(code).not.toBe(0);
    expect(stderr).toContain('conflict with "helm": .spec.versions');
    const { status, text = "" } = (await lineOf(name)) ?? {};
    expect(status).toBe("bad");
    const [, command = ""] =
      /Update: helm (.+)\. If you set crds\.enabled to false/.exec(text) ?? [];
    expect(command).toMatch(/^upgrade spillway helm\/spillway -n spillway-system /);

    await run(command);

    expect(await lineOf(name)).toMatchObject({ status: "ok" });
  });

  test("can be taken over by kubectl with --force-conflicts, for crds.enabled=false", async () => {
    await run("rollback spillway 1 -n spillway-system");
    const { text = "" } = (await lineOf(name)) ?? {};
    expect(text).toMatch(/kubectl .*apply --server-side -f crds\/ --force-conflicts$/);

    await cluster.admin.kubectl([...apply, "--force-conflicts"]);

    expect(await lineOf(name)).toMatchObject({ status: "ok" });
    await cluster.admin.kubectl(apply);
    await run("upgrade spillway helm/spillway -n spillway-system --set crds.enabled=false");
    expect(await lineOf(name)).toMatchObject({ status: "ok" });
    await cluster.admin.kubectl(apply);
  });
});

describe.each(["webhook", "none"])(
  "spillway check of a release in a custom namespace (injection.mode=%s)",
  (mode) => {
    beforeAll(async () => {
      const set = `--set injection.mode=${mode} --take-ownership`;
      await run(`install spillway helm/spillway -n platform ${set}`);
    });

    afterAll(async () => {
      await run("uninstall spillway -n platform");
    });

    /** No operator runs here, so only the lines about admission count. */
    async function admission(): Promise<CheckLine[]> {
      const lines = await check("platform");
      return lines.filter(({ subject }) =>
        /^(?!demands|capabilities|sessiontiers).*\.spillway\.dev/.test(subject),
      );
    }

    test("suggests --operator-namespace for every failed check", async () => {
      const bad = (await check()).filter(({ status }) => status === "bad");
      expect(bad.length).toBeGreaterThan(11);
      for (const { subject, text } of bad) {
        const isOperator = ["operator", "certificates", "command", "injection"].includes(subject);
        const told = isOperator
          ? /--operator-namespace/
          : / platform[,: ].* with --operator-namesp/;
        expect(text, subject).toMatch(told);
      }
    });

    test("finds the admission objects correct once --operator-namespace is given", async () => {
      const bad = (await admission()).filter(({ status }) => status !== "ok");
      // The webhook's authorities are the operator's to write.
      const wanting = mode === "webhook" ? [expect.stringContaining("has no caBundle")] : [];
      expect(bad.map(({ text }) => text)).toEqual(wanting);
    });

    test("prints each subject only once", async () => {
      const subjects = (await check("platform")).map(({ subject }) => subject);
      expect(new Set(subjects).size).toBe(subjects.length);
    });
  },
);
