/** `POST /?readers=…` starts a newsletter, and `GET /?id=…` shows how far it is. */
import { createServer } from "node:http";
import { Demand } from "spillway";
import type { Newsletter } from "./publisher.ts";

const newsletters = new Demand<Newsletter>("newsletters");

async function respondTo(method = "", url = ""): Promise<[status: number, text: string]> {
  const query = new URLSearchParams(url.split("?")[1]);
  const id = query.get("id");
  const readers = Number(query.get("readers") ?? Number.NaN);
  if (method === "POST" && Number.isInteger(readers) && readers >= 0) {
    return [202, (await newsletters.add({ title: "News of the month", readers })).id];
  }
  if (id === null) return [method === "GET" ? 200 : 400, "Send POST /?readers=20000"];
  const job = await newsletters.lookup(id);
  return job === undefined ? [404, "There is no such newsletter."] : [200, job.state];
}

const server = createServer(({ method, url }, response) => {
  respondTo(method, url).then(
    ([status, text]) => response.writeHead(status).end(`${text}\n`),
    (error: unknown) => {
      console.error(String(error));
      response.writeHead(503).end("Please try again later.\n");
    },
  );
});
server.listen(Number(process.env["PORT"]), "127.0.0.1");
process.once("SIGTERM", () => server.close());
