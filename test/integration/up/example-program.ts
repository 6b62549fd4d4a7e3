/**
 * The source of a program for tests of `spillway up`. It writes its environment and arguments to
 * NAME.json, and listens on PORT if that is set. It starts a child process that would outlive it,
 * and exits 50 ms after SIGTERM.
 */
export const exampleProgram = `
import { spawn } from "node:child_process";
import { appendFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { basename, dirname, join } from "node:path";

const socket = process.env.SPILLWAY_SOCKET;
const name = basename(socket, ".sock");
const child = spawn("sleep", ["3600"]);
const facts = { env: process.env, cwd: process.cwd(), argv: process.argv, child: child.pid };
writeFileSync(name + ".json", JSON.stringify(facts));
if (process.env.PORT !== undefined) createServer((q, r) => r.end(name)).listen(Number(process.env.PORT), "127.0.0.1");
process.on("SIGTERM", () => {
  appendFileSync(join(dirname(socket), "events"), "SIGTERM " + name + "\\n");
  setTimeout(() => process.exit(0), 50);
});
console.log("hello from " + name);
setInterval(() => {}, 1000);
`;
