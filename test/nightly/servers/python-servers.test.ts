/** Real Python web servers, each with two processes, add jobs through a real sidecar. */
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import { install, pipInstall } from "../../frameworks/install.ts";
import { eventually } from "../../support/eventually.ts";
import { reservePort } from "../../support/ports.ts";
import { repository, startFolder } from "../../support/running-folder.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const source = "test/nightly/servers/python-app";

const gunicorn = "$VENV/bin/gunicorn wsgi_app:app --bind 127.0.0.1:$PORT --workers 2";
const uwsgi =
  "$VENV/bin/uwsgi --home $VENV --module wsgi_app:app --http-socket 127.0.0.1:$PORT --master " +
  "--processes 2 --die-on-term --need-app --disable-logging";
const early = "env ADD_WHILE_LOADING=1";

const servers = {
  "Gunicorn with sync workers": gunicorn,
  "Gunicorn with threads": `${gunicorn} --threads 4`,
  "Gunicorn with gevent": `${gunicorn} -k gevent`,
  "Gunicorn with --preload": `${early} ${gunicorn} --preload`,
  "Gunicorn with --preload and gevent": `${early} ${gunicorn} --preload -k gevent`,
  "Gunicorn with an early patch": `${early} PATCH_FIRST=1 ${gunicorn} --preload -k gevent`,
  uWSGI: uwsgi,
  "uWSGI with threads, after an add": `${early} ${uwsgi} --threads 4`,
  "FastAPI in Uvicorn": "$VENV/bin/uvicorn asgi_app:app --port $PORT --workers 2",
};

let venv: string;

beforeAll(async () => {
  venv = join(await install(source, pipInstall), ".venv");
}, 900_000);

test.each(Object.entries(servers))("%s adds jobs from every process", async (_name, command) => {
  const folder = temporaryFolder();
  const port = await reservePort();
  cpSync(join(repository, source), folder, { recursive: true });
  const env = { VENV: venv, PYTHONPATH: join(repository, "clients/python/src") };
  const app = (name: string, line: string) => ({
    name,
    labels: { app: name },
    command: ["sh", "-c", `exec ${line}`],
    env,
  });
  const apps = [{ ...app("web", command), port }, app("worker", "$VENV/bin/python worker.py")];
  writeFileSync(join(folder, "apps.yaml"), stringify({ apps }));
  const up = await startFolder(folder, port);
  onTestFinished(() => up.remove());

  const numbers = Array.from({ length: 20 }, (_, index) => index);
  const pids = new Set<number>();
  const wrong: string[] = [];
  const ask = async (number: number): Promise<void> => {
    const headers = { connection: "close" };
    const response = await fetch(`http://127.0.0.1:${port}/${number}`, { headers });
    const { pid, result } = (await response.json()) as { pid: number; result: number };
    if (result !== 2 * number) wrong.push(`${number}: ${result}`);
    pids.add(pid);
  };
  await eventually(
    async () => {
      await Promise.all(numbers.map((it) => ask(it).catch((error) => wrong.push(String(error)))));
      return pids.size === 2 || wrong.length > 0;
    },
    { what: "responses of both processes" },
  );
  expect(wrong, up.output()).toEqual([]);
  expect(await up.end("SIGTERM")).toBe(0);
  expect(up.output()).not.toMatch(/Traceback|is not connected/);
});
