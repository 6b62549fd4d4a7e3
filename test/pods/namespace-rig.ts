/**
 * A cluster whose nodes are network namespaces of this machine: needs root and Linux, no Docker and
 * no image registry. `test/cluster/scripts/README.md` says how it is built.
 */
import { spawn, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { auditPolicyFile } from "../cluster/audit-log.ts";
import {
  clusterCache,
  clusterPrograms,
  clusterScripts,
  kubernetesVersion,
} from "../cluster/programs-folder.ts";
import { eventually } from "../support/eventually.ts";
import type { Rig } from "./rig.ts";
import { runProgram } from "./run-program.ts";

const folder = process.env["KC"] ?? "/tmp/kcluster";
/** Of a cluster that is brought up. Only `three-nodes/` needs more than two. */
const nodesToStart = process.env["NODES"] ?? "2";
/** Process id of the test run that brought the cluster up. */
const ownerFile = join(folder, "owner");

/** The base images take 40 s, and Debian's mirrors may be slow. */
const imagesTimeoutMs = 20 * 60_000;

/** Whether a kubeconfig is that of the cluster that runs. */
export function isNamespaceCluster(kubeconfig: string): boolean {
  return kubeconfig === join(folder, "admin.conf") && existsSync(join(folder, "pids"));
}

/**
 * Makes the programs of a cluster, however long that takes. From empty caches 1.36 takes 9 minutes
 * on 2 quiet cores, and prints a line for each program that is ready.
 * @throws {Error} with the end of what the script said.
 */
export function buildPrograms(tell: (line: string) => void): void {
  const first = kubernetesVersion === "1.36" ? "9 minutes" : "half a minute";
  tell(`the programs of Kubernetes ${kubernetesVersion}: ${first} the first time, then seconds`);
  const { status, stderr, error } = spawnSync(join(clusterScripts, "build.sh"), [], {
    encoding: "utf8",
    maxBuffer: Number.POSITIVE_INFINITY,
    // Each module that is downloaded has a line on standard error.
    stdio: ["ignore", process.stderr.fd, "pipe"],
  });
  if (error !== undefined) throw error;
  if (status !== 0) throw new Error(`build.sh ended with ${status}: ${stderr.slice(-2_000)}`);
}

export class NamespaceRig implements Rig {
  readonly kubeconfig = join(folder, "admin.conf");
  readonly toolsFolder = clusterPrograms;
  readonly auditFile = join(folder, "logs/audit.log");
  readonly nodePortHost = "10.199.0.11";
  readonly controlNode = "node1";

  /** Builds what is not built yet, and brings the cluster up. */
  static up(tell: (line: string) => void): NamespaceRig {
    buildPrograms(tell);
    const images = ["coredns", "node-26", "pause"].map((it) =>
      join(clusterCache, "images", `${it}.tar`),
    );
    if (!images.every((it) => existsSync(it))) {
      tell("building the base images");
      runProgram(join(clusterScripts, "base-images.sh"), [], { timeoutMs: imagesTimeoutMs });
    }
    removeLeftOver(tell);
    mkdirSync(join(folder, "logs"), { recursive: true });
    writeFileSync(ownerFile, String(process.pid));
    const rig = new NamespaceRig();
    const audit = [`--audit-policy-file=${auditPolicyFile}`, `--audit-log-path=${rig.auditFile}`];
    const env = { NODES: nodesToStart, APISERVER_ARGS: audit.join(" ") };
    tell(`bringing a cluster of ${nodesToStart} nodes up`);
    runProgram(join(clusterScripts, "up.sh"), [join(clusterCache, "images/coredns.tar")], {
      timeoutMs: 300_000,
      env,
    });
    runProgram(
      join(rig.toolsFolder, "kubectl"),
      ["apply", "-f", join(clusterScripts, "coredns.yaml")],
      {
        env: { KUBECONFIG: rig.kubeconfig },
      },
    );
    return rig;
  }

  /** Ends what `up` began. */
  down(): void {
    runProgram(join(clusterScripts, "down.sh"), [], { timeoutMs: 60_000 });
  }

  loadImage(archive: string): void {
    runProgram(join(clusterScripts, "load.sh"), [archive], { timeoutMs: 300_000 });
  }

  tagImage(name: string, second: string): void {
    for (let index = 1; index <= nodeCount(); index += 1) {
      this.#containerd(`node${String(index)}`, ["images", "tag", "--force", name, second]);
    }
  }

  addDisks(count: number): void {
    const items = Array.from({ length: count }, (_, index) => {
      const path = join(folder, "disks", randomUUID());
      mkdirSync(path, { recursive: true });
      return diskAt(path, `node${String((index % nodeCount()) + 1)}`);
    });
    const list = { apiVersion: "v1", kind: "List", items: [diskClass, ...items] };
    const env = { KUBECONFIG: this.kubeconfig };
    const input = JSON.stringify(list);
    runProgram(join(this.toolsFolder, "kubectl"), ["apply", "-f", "-"], { env, input });
  }

  killContainer(node: string, containerId: string, signal = "SIGKILL"): void {
    const id = containerId.replace("containerd://", "");
    this.#containerd(node, ["task", "kill", "--signal", signal, id]);
  }

  async rebootNode(node: string): Promise<void> {
    const pidFile = join(folder, "pids", node);
    const pid = readFileSync(pidFile, "utf8").trim();
    const commandOf = (): string => readFileSync(`/proc/${pid}/cmdline`, "utf8");
    const command = commandOf().split("\0").slice(0, -1);
    // The node's first process takes all others along, and its parent ends after the last one.
    runProgram("pkill", ["--signal", "KILL", "--parent", pid]);
    await eventually(() => !isAlive(pidFile) || commandOf() === "", { what: `the end of ${node}` });
    // A machine has these in memory.
    for (const it of ["run", "run-containerd"].map((name) => join(folder, node, name))) {
      rmSync(it, { recursive: true });
      mkdirSync(it);
    }
    const child = spawn("nsenter", [netOf(node), ...command], { detached: true, stdio: "ignore" });
    child.unref();
    writeFileSync(pidFile, String(child.pid));
  }

  iptables(node: string, args: readonly string[]): void {
    runProgram("nsenter", [netOf(node), "iptables", "--wait", ...args]);
  }

  stopApiServer(): void {
    process.kill(this.#apiServer(), "SIGSTOP");
  }

  startApiServer(): void {
    process.kill(this.#apiServer(), "SIGCONT");
  }

  cutNode(node: string): void {
    runProgram("ip", ["link", "set", linkOf(node), "down"]);
  }

  joinNode(node: string): void {
    runProgram("ip", ["link", "set", linkOf(node), "up"]);
    // An unanswered SYN pins its source port to its pod for two minutes. A later connection from
    // that port would go there, even if the pod has ended. The exit code is 1 without such entries.
    const forget = "conntrack --delete -p tcp --state SYN_SENT || true";
    runProgram("nsenter", [netOf(this.controlNode), "sh", "-c", forget]);
  }

  /** Asks a node's containerd. */
  #containerd(node: string, args: readonly string[]): void {
    const socket = join(folder, node, "run/containerd.sock");
    const program = join(this.toolsFolder, "ctr");
    runProgram(program, ["--address", socket, "--namespace", "k8s.io", ...args]);
  }

  #apiServer(): number {
    return Number(readFileSync(join(folder, "pids/kube-apiserver"), "utf8"));
  }
}

/** As in kind, a claim gets its disk on the node that the scheduler chose for its pod. */
const diskClass = {
  apiVersion: "storage.k8s.io/v1",
  kind: "StorageClass",
  metadata: {
    name: "folders",
    annotations: { "storageclass.kubernetes.io/is-default-class": "true" },
  },
  provisioner: "kubernetes.io/no-provisioner",
  volumeBindingMode: "WaitForFirstConsumer",
};

/** A folder of a node as a volume; every node sees those of this machine. */
function diskAt(path: string, node: string): object {
  const matchExpressions = [{ key: "kubernetes.io/hostname", operator: "In", values: [node] }];
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name: path.slice(1).replaceAll("/", "-") },
    spec: {
      capacity: { storage: "1Gi" },
      accessModes: ["ReadWriteOnce"],
      local: { path },
      storageClassName: diskClass.metadata.name,
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  };
}

/**
 * Ends a cluster whose test run is gone.
 * @throws {Error} when somebody uses it: two do not fit on one machine.
 */
function removeLeftOver(tell: (line: string) => void): void {
  const pids = join(folder, "pids");
  if (!existsSync(pids)) return;
  const inUse = existsSync(ownerFile)
    ? isAlive(ownerFile)
    : readdirSync(pids).some((name) => isAlive(join(pids, name)));
  if (inUse) {
    throw new Error(
      `a cluster runs in ${folder}: wait until its tests have ended, or use it by ` +
        `KUBECONFIG=${join(folder, "admin.conf")}`,
    );
  }
  tell("ending a cluster that a test run left behind");
  runProgram(join(clusterScripts, "down.sh"), [], { timeoutMs: 60_000 });
}

function nodeCount(): number {
  return readdirSync(join(folder, "pids")).filter((name) => name.startsWith("node")).length;
}

/** Whether the process whose id is in this file is running. */
function isAlive(pidFile: string): boolean {
  return existsSync(join("/proc", readFileSync(pidFile, "utf8").trim()));
}

/** Has `nsenter` enter the network of a node. */
function netOf(node: string): string {
  return `--net=/run/netns/kc-${node}`;
}

/** The host's side of the node's veth pair. */
function linkOf(node: string): string {
  return node.replace(/^node/, "kcv");
}
