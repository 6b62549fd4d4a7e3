/** Tests the entry point `spillway/ring`. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { standaloneSockets } from "../../../runtime/standalone-sockets.ts";
import { type Ring, type RingOptions, startRing } from "../../../clients/typescript/ring.ts";
import { eventually } from "../../support/eventually.ts";
import { usersFolder } from "../../support/packed-package.ts";
import { members, StandaloneNodes } from "../../support/standalone-nodes.ts";
import { reservePort } from "../../support/ports.ts";
import { socketCall } from "../../support/socket-client.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const cwd = usersFolder();

test("the program in docs/sessions/ring.md prints the documented output and exits", async () => {
  const [program, commands, printed] = blocksOf(
    readFileSync(join(top, "docs/sessions/ring.md"), "utf8"),
  );
  let text = program?.text ?? "";
  for (const port of ["7711", "7712", "7713"])
    text = text.replaceAll(port, String(await reservePort()));
  writeFileSync(join(cwd, "counter.mjs"), text);
  const script = (commands?.text ?? "")
    .replaceAll(/^node/gm, process.execPath)
    .replace(
      "npx --no -- spillway",
      `${process.execPath} node_modules/spillway-cli/dist/cli/main.js`,
    );
  const run = () =>
    execFileSync("bash", ["-ec", script], { cwd, encoding: "utf8", timeout: 80_000 });
  expect(run()).toBe(`${printed?.text}\n`);
  expect(run()).toContain("6 visits");
});

function optionsOf(nodes: StandaloneNodes, name: string): RingOptions {
  return {
    name,
    credentials: {
      certificateFile: nodes.path(`${name}.pem`),
      privateKeyFile: nodes.path(`${name}.key`),
    },
    listen: `127.0.0.1:${nodes.ports.get(name)}`,
    peers: [`127.0.0.1:${nodes.ports.get("r1")}`],
    folder: nodes.path(name),
    bootstrap: members,
  };
}

test("the first call waits for a majority, even beyond the usual call timeout", async () => {
  const nodes = await StandaloneNodes.create(members);
  const start = async (name: string): Promise<Ring> => {
    const ring = await startRing(optionsOf(nodes, name));
    onTestFinished(() => ring.close());
    return ring;
  };
  const rings = await Promise.all(members.map(start));
  await rings[0]?.set("kept", "1");
  await Promise.all(rings.map((it) => it.close()));

  const read = (await start("r1")).get("kept").catch(String);
  const socketPath = standaloneSockets(nodes.path("r1")).app;
  const plainCall = await socketCall(socketPath, { path: "/v1/tiers/ring/sessions/kept" });
  expect(plainCall.status).toBe(503);
  await start("r2");
  expect(String(await read)).toBe("1");
});

test("values expire, emit events and survive membership changes", async () => {
  const nodes = await StandaloneNodes.create([...members, "r4"]);
  const rings = await Promise.all([...members, "r4"].map((it) => startRing(optionsOf(nodes, it))));
  onTestFinished(async () => void (await Promise.all(rings.map((it) => it.close()))));
  const [first, second, , spare] = rings as [Ring, Ring, Ring, Ring];
  const events: string[] = [];
  spare.on("missed", () => events.push("missed"));
  spare.on("delete", ({ handle }) => events.push(handle));
  await eventually(() => first.set("kept", "1"));
  await spare.set("brief", "2", { ttlMs: 500 });
  await eventually(() => events.includes("missed"));
  await eventually(async () => {
    await first.set("deleted", "3");
    await first.delete("deleted");
    return events.includes(first.handleOf("deleted"));
  });

  await expect(second.remove("r1")).rejects.toMatchObject({ code: "CHANGE_REFUSED" });
  await second.add("r4");
  await second.remove("r1");
  await Promise.all([first.close(), second.close()]);
  expect(spare.members().map(({ name }) => name)).toEqual(["r2", "r3", "r4"]);
  expect(String(await spare.get("kept"))).toBe("1");
  expect(await spare.get("brief")).toBeUndefined();
});

test.each([
  [{ peers: ["nowhere"] }, "INVALID_OPTION", "peers[0]"],
  [{ bootstrap: ["r1", "r2"] }, "INVALID_OPTION", "bootstrap"],
  [{ name: "r2" }, "NODE_FAILED", "r1.pem"],
])("startRing refuses %j", async (wrong, code, text) => {
  const options = { ...optionsOf(await StandaloneNodes.create(), "r1"), ...wrong };
  await expect(startRing(options)).rejects.toMatchObject({
    code,
    message: expect.stringContaining(text),
  });
});
