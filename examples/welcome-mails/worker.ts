/** A worker in TypeScript. It pulls a mail from its sidecar, sends it, and completes it. */
import { appendFile } from "node:fs/promises";
import { request } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

type WelcomeMail = { to: string; name: string };

async function send({ to, name }: WelcomeMail): Promise<void> {
  // Your work goes here.
  await sleep(1_000);
  await appendFile("outbox.txt", `To: ${to}  Welcome, ${name}!\n`);
}

type Pulled = { items: { lease: string; request: WelcomeMail }[] };

function hasItems(body: unknown): body is Pulled {
  return body instanceof Object && "items" in body;
}

function call(path: string, body: unknown): Promise<unknown> {
  const headers = { "content-type": "application/json" };
  const options = { socketPath: process.env.SPILLWAY_SOCKET, method: "POST", path, headers };
  return new Promise((resolve, reject) => {
    const sent = request(options, (response) => {
      if (response.statusCode === 200) resolve(json(response));
      else reject(new Error(`${path}: status ${response.statusCode}`));
    });
    sent.on("error", reject).end(JSON.stringify(body));
  });
}

for (;;) {
  const pulled = await call("/v1/capabilities/welcome-mails/pull", { wait: "30s" });
  for (const item of hasItems(pulled) ? pulled.items : []) {
    await send(item.request);
    await call(`/v1/leases/${item.lease}/complete`, { sentBy: "worker.ts" });
  }
}
