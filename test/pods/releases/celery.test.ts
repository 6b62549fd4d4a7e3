/**
 * A Django application with Celery and sessions in Redis' protocol runs without a Redis. Only its
 * settings know of Spillway, and they and the manifests are those of the guides.
 */
import { appendFileSync, cpSync, globSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { django } from "../../frameworks/frameworks.ts";
import { installApp } from "../../frameworks/install.ts";
import { sectionOf } from "../../frameworks/page.ts";
import { pageManifests, pythonApp, snippetsOf, variablesOf } from "../../frameworks/sqs-page.ts";
import { eventually } from "../../support/eventually.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";
import { buildImage } from "../images.ts";
import { installChart, removeResources, rolledOut } from "../installed.ts";
import { kubectl, openedRig, read } from "../pod-cluster.ts";
import { PortForward } from "../port-forward.ts";
import { apply } from "../program-pods.ts";

const namespace = "celery";

/** All packages but pycurl are pure Python, so those of this machine work in the image. */
const dockerfile = `FROM node:26-trixie-slim
RUN apt-get update && apt-get install -y --no-install-recommends python3 python3-pycurl
COPY . /shop/
ENV PYTHONPATH=/shop:/shop/django-packages:/shop/sqs-python-packages
ENV DJANGO_SETTINGS_MODULE=settings HOME=/tmp
USER 1000
`;

const orderView = `
from shop_celery import mail

urlpatterns.append(path("order", lambda request: HttpResponse(mail.delay(str(request.user.pk)))))
`;

async function buildShop(): Promise<void> {
  const context = temporaryFolder();
  for (const framework of [pythonApp, django]) {
    const app = await installApp(framework);
    const [packages = ""] = globSync(join(app, ".venv/lib/*/site-packages"));
    const options = { recursive: true, filter: (it: string) => !it.includes("pycurl") };
    cpSync(packages, join(context, `${framework.app}-packages`), options);
    for (const it of globSync("*.py", { cwd: app })) cpSync(join(app, it), join(context, it));
  }
  for (const it of ["frameworks/visitor.ts", "pods/programs/shop-visitors.ts"]) {
    cpSync(join(top, "test", it), join(context, it));
  }
  appendFileSync(join(context, "shop.py"), orderView);
  const settings = `ALLOWED_HOSTS = ["shop"]\n${snippetsOf("Celery").at(-1)}\n`;
  appendFileSync(join(context, "settings.py"), settings);
  writeFileSync(join(context, "Dockerfile"), dockerfile);
  const archive = join(temporaryFolder(), "shop.tar");
  buildImage("celery-shop:1", archive, { context });
  openedRig().loadImage(archive);
}

function deployment(name: string, app: string, replicas: number, command: string) {
  const variables = { ...variablesOf("Celery"), WITNESS: "http://visitors:8000/" };
  const container = {
    name,
    image: "celery-shop:1",
    command: command.split(" "),
    env: Object.entries(variables).map(([key, value]) => ({ name: key, value })),
    ...(name !== "worker" && {
      readinessProbe: { tcpSocket: { port: 8_000 }, periodSeconds: 1 },
      // The Service needs a moment to stop sending requests.
      lifecycle: { preStop: { sleep: { seconds: 5 } } },
    }),
  };
  const labels = { app, role: name, ...(app === "shop" && { "spillway.dev/inject": "true" }) };
  const template = { metadata: { labels }, spec: { containers: [container] } };
  const spec = { replicas, selector: { matchLabels: labels }, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata: { name }, spec };
}

function service(name: string) {
  const spec = { selector: { role: name }, ports: [{ port: 8_000 }] };
  return { apiVersion: "v1", kind: "Service", metadata: { name }, spec };
}

test("a release of Django with Celery under load loses no task and no sign-in", async () => {
  installChart();
  removeResources();
  await buildShop();
  const remove = () => void kubectl(["delete", "namespace", namespace, "--ignore-not-found"]);
  remove();
  onTestFinished(remove, 300_000);
  kubectl(["create", "namespace", namespace]);
  const gunicorn = "python3 -m gunicorn --preload -b :8000 django.core.wsgi:get_wsgi_application()";
  apply(namespace, [
    parse(blocksOf(sectionOf("1. Create a SessionTier"))[0]?.text ?? ""),
    ...pageManifests(),
    deployment("shop", "shop", 2, gunicorn),
    deployment("worker", "shop", 1, "python3 -m celery -A shop_celery worker --concurrency 2"),
    ...["shop", "visitors"].map(service),
  ]);
  rolledOut(namespace, ["shop", "worker"]);
  kubectl([
    "-n",
    namespace,
    "wait",
    "--for=condition=Ready",
    "sessiontier/sessions",
    "--timeout=3m",
  ]);
  apply(namespace, [
    deployment("visitors", "visitors", 1, "node /shop/pods/programs/shop-visitors.ts"),
  ]);
  rolledOut(namespace, ["visitors"]);
  const visitors = await PortForward.open(namespace, "deployment/visitors", 8_000);
  onTestFinished(() => visitors.close());
  const call = async (path: string) =>
    (await (await fetch(`${visitors.url}/${path}`)).json()) as { ran: number; missing: string[] };
  const patiently = { timeoutMs: 180_000, intervalMs: 2_000 };
  const runTasks = async (count: number): Promise<void> => {
    const { ran } = await call("report");
    await eventually(async () => (await call("report")).ran >= ran + count, patiently);
  };

  await runTasks(30);
  kubectl(["-n", namespace, "rollout", "restart", "deployment/shop", "deployment/worker"]);
  rolledOut(namespace, ["shop", "worker"]);
  const pods = () => read<{ items: object[] }>(["-n", namespace, "pods", "-l", "app=shop"]).items;
  await eventually(() => pods().length === 3, patiently);
  await runTasks(30);

  expect(await call("finish")).toMatchObject({ errors: [] });
  // This is far less than the visibility timeout, so no task has stayed hidden at an old pod.
  await eventually(
    async () => expect((await call("report")).missing).toEqual([]) ?? true,
    patiently,
  );
}, 1_500_000);
