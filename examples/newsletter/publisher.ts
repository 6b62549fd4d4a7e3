/** The parent. It renders a newsletter, adds one mail for each reader, waits, and reports. */
import { randomUUID } from "node:crypto";
import { appendFile } from "node:fs/promises";
import { Capability, Demand } from "spillway";

export interface Newsletter {
  readonly title: string;
  readonly readers: number;
}

const mails = new Demand<{ to: string; url: string }>("newsletter-mails");

const publisher = new Capability<Newsletter>("newsletters", async ({ title, readers }, job) => {
  const url = await job.step("render", () => render(title));
  const sent = await job.batch("send", mails, async (after: number = 0) => {
    const page = await readersAfter(after, readers);
    return { requests: page.map(({ to }) => ({ to, url })), next: page.at(-1)?.id };
  });
  await job.sleep("wait for bounces", 3_000);
  await job.step("report", () => tellEditor(`Report: ${sent.done} sent, ${sent.dead} failed`));
});

process.once("SIGTERM", () => void publisher.close());

/** Each call gives another address, so a repeated step would show in the mails. */
async function render(title: string): Promise<string> {
  const url = `https://example.com/${randomUUID().slice(0, 8)}`;
  await tellEditor(`Proof of "${title}": ${url}`);
  return url;
}

/** This stands for `select … where id > $1 order by id limit 1000`. Some addresses are wrong. */
async function readersAfter(after: number, readers: number) {
  const ids = Array.from({ length: Math.min(1_000, readers - after) }, (_, at) => after + at + 1);
  return ids.map((id) => ({ id, to: `reader-${id}@example.${id % 5_000 ? "com" : "invalid"}` }));
}

async function tellEditor(text: string): Promise<void> {
  await appendFile("outbox.txt", `To: editor@example.com  ${text}\n`);
  console.log(text);
}
