/**
 * Visitors sign in at the shop and order, and each order's task calls this program back.
 * `/report` returns the counts. `/finish` ends the load, and checks every sign-in.
 */
import { createServer } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { Visitor } from "../../frameworks/visitor.ts";

const shop = { url: "http://shop:8000" };
const maxVisitors = 5_000;
const signedIn = new Map<string, Visitor>();
const ordered: string[] = [];
const ran = new Set<string>();
const errors: string[] = [];
let isFinished = false;

async function visit(): Promise<void> {
  for (let number = 1; number <= maxVisitors && !isFinished; number++) {
    const user = String(number);
    const visitor = new Visitor();
    try {
      await visitor.get(shop, `/sign-in?user=${user}&token=${await visitor.get(shop, "/form")}`);
      signedIn.set(user, visitor);
      await visitor.get(shop, "/order");
      ordered.push(user);
    } catch (error) {
      // Until the first order, the shop is still starting.
      if (ordered.length > 0) errors.push(String(error));
    }
    await delay(200);
  }
}

const visiting = visit();

async function respond(name: string): Promise<object> {
  if (name === "finish") {
    isFinished = true;
    await visiting;
    for (const [user, visitor] of signedIn) {
      const page = await visitor.get(shop, "/me").catch(String);
      if (page !== user) errors.push(`the user ${user} is now ${page}`);
    }
  } else if (name !== "report") {
    // A task takes a while, so that the release meets running ones.
    await delay(300);
    ran.add(name);
  }
  return { ran: ran.size, missing: ordered.filter((it) => !ran.has(it)), errors };
}

createServer(({ url = "" }, response) => {
  void respond(url.slice(1)).then((it) => response.end(JSON.stringify(it)));
}).listen(8_000);
