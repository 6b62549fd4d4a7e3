/**
 * A Django application with two pods and a Redis. The tests follow docs/sessions/redis.md, with the
 * page's own manifest, settings and commands.
 */
import {
  appendFileSync,
  globSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { django } from "../../frameworks/frameworks.ts";
import { installApp } from "../../frameworks/install.ts";
import { sectionOf } from "../../frameworks/page.ts";
import { Visitor } from "../../frameworks/visitor.ts";
import { eventually } from "../../support/eventually.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";
import { buildImage } from "../images.ts";
import { installChart, removeResources, rolledOut } from "../installed.ts";
import { kubectl, openedRig, read } from "../pod-cluster.ts";
import { PortForward } from "../port-forward.ts";
import { apply } from "../program-pods.ts";
import { runCommand } from "../quick-start.ts";

const namespace = "shop";
const snippet = blocksOf(sectionOf("Frameworks"))[0]?.text ?? "";
const oldSettings = `CACHES["default"] = {
    "BACKEND": "django.core.cache.backends.redis.RedisCache",
    "LOCATION": "redis://redis:6379",
}
SESSION_ENGINE = "django.contrib.sessions.backends.cache"
`;

/** The packages are pure Python, so those of this machine work in the image. */
const dockerfile = `FROM node:26-trixie-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3 redis-server
COPY packages /packages
COPY shop.py settings.py /shop/
ENV PYTHONPATH=/shop:/packages DJANGO_SETTINGS_MODULE=settings HOME=/tmp
USER 1000
ENTRYPOINT ["python3", "-m", "gunicorn", "--bind", ":8000", \\
  "django.core.wsgi:get_wsgi_application()"]
`;

/** The user's own folder. It is in the repository, so that npx finds the program. */
let folder = "";

function buildShop(tag: string): void {
  const archive = join(folder, "shop.tar");
  buildImage(`shop:${tag}`, archive, { context: folder });
  openedRig().loadImage(archive);
  rmSync(archive);
}

function workload(name: string, replicas: number, port: number, command?: readonly string[]) {
  const labels = { app: name };
  const readinessProbe = { tcpSocket: { port }, periodSeconds: 1 };
  const containers = [{ name, image: "shop:1", command, readinessProbe }];
  const template = { metadata: { labels }, spec: { containers, terminationGracePeriodSeconds: 5 } };
  const spec = { replicas, selector: { matchLabels: labels }, template };
  const service = { selector: labels, ports: [{ port }] };
  return [
    { apiVersion: "apps/v1", kind: "Deployment", metadata: { name }, spec },
    { apiVersion: "v1", kind: "Service", metadata: { name }, spec: service },
  ];
}

beforeAll(async () => {
  installChart();
  removeResources();
  mkdirSync(join(top, "tmp"), { recursive: true });
  folder = mkdtempSync(join(top, "tmp/shop-"));
  const app = await installApp(django);
  const [packages = ""] = globSync(join(app, ".venv/lib/*/site-packages"));
  cpSync(packages, join(folder, "packages"), { recursive: true });
  cpSync(join(app, "shop.py"), join(folder, "shop.py"));
  const settings = readFileSync(join(app, "settings.py"), "utf8");
  expect(settings).toContain(snippet);
  writeFileSync(join(folder, "settings.py"), settings.replace(snippet, oldSettings));
  writeFileSync(join(folder, "Dockerfile"), dockerfile);
  buildShop("1");

  const remove = () => kubectl(["delete", "namespace", namespace, "--ignore-not-found"]);
  remove();
  kubectl(["create", "namespace", namespace]);
  const redis = ["redis-server", "--save", "", "--protected-mode", "no"];
  apply(namespace, [...workload("redis", 1, 6379, redis), ...workload("shop", 2, 8000)]);
  rolledOut(namespace, ["redis", "shop"]);
  return () => {
    rmSync(folder, { recursive: true, force: true });
    remove();
  };
}, 900_000);

/** Runs the commands of a section of the page. @returns what the last one printed. */
function follow(heading: string): string | undefined {
  const blocks = blocksOf(sectionOf(heading)).filter(({ language }) => language === "sh");
  const commands = blocks.flatMap(({ text }) => text.split("\n"));
  // `status` exits with 1, because three relief pods share the two nodes of this cluster.
  const tolerant = commands.map((it) => (it.includes("spillway status") ? `${it} || true` : it));
  return tolerant.map((command) => runCommand(`cd ${folder} && ${command}`)).at(-1);
}

/** Opens a forward to each of the two pods that serve. */
async function openPods(): Promise<[PortForward, PortForward]> {
  type Pods = { items: { metadata: { name: string; deletionTimestamp?: string } }[] };
  const names = read<Pods>(["-n", namespace, "pods", "-l", "app=shop"])
    .items.filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .map(({ metadata }) => metadata.name);
  expect(names).toHaveLength(2);
  const open = async (name?: string): Promise<PortForward> => {
    const forward = await PortForward.open(namespace, `pod/${String(name)}`, 8000);
    onTestFinished(() => forward.close());
    return forward;
  };
  return [await open(names[0]), await open(names[1])];
}

async function signIn(user: string, [first, second]: [PortForward, PortForward]) {
  const browser = new Visitor();
  await browser.get(second, `/sign-in?user=${user}&token=${await browser.get(first, "/form")}`);
  return browser;
}

test("the documented migration moves sessions, which then survive losing Redis and each pod", async () => {
  let pods = await openPods();
  const early = await eventually(() => signIn("5", pods), { what: "a sign-in with Redis" });
  expect(await early.get(pods[0], "/me")).toBe("5");

  const [manifest] = blocksOf(sectionOf("1. Create a SessionTier"));
  writeFileSync(join(folder, "sessions.yaml"), manifest?.text ?? "");
  follow("1. Create a SessionTier");
  appendFileSync(join(folder, "settings.py"), `${snippet}\n`);
  buildShop("2");
  expect(follow("3. Roll it out")).toMatch(/(no problems|\nproblems\n.*TooFewMachines.*)\n?$/);
  kubectl(["-n", namespace, "delete", "deployment,service", "redis"]);

  pods = await openPods();
  expect(await early.get(pods[0], "/me")).toBe("nobody");
  const laptop = await signIn("7", pods);
  const phone = await signIn("7", pods);
  const other = await signIn("8", pods);
  await laptop.get(pods[0], "/add?item=a");
  expect(await laptop.get(pods[1], "/me")).toBe("7 a");

  kubectl(["-n", namespace, "delete", "pod", "sessions-relief-0"]);
  kubectl(["-n", namespace, "rollout", "restart", "deployment/shop"]);
  rolledOut(namespace, ["shop"]);
  pods = await openPods();
  for (const pod of pods) expect(await laptop.get(pod, "/me")).toBe("7 a");

  expect(follow("Sign out everywhere")?.trim()).toBe("2");
  for (const pod of pods) {
    const pages = [laptop, phone, other].map((browser) => browser.copy().get(pod, "/me"));
    expect(await Promise.all(pages)).toEqual(["nobody", "nobody", "8"]);
  }
}, 900_000);
