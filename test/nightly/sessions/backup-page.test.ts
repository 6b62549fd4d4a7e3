/** docs/sessions/backup.md, followed word by word at three relief nodes. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { socketCall } from "../../support/socket-client.ts";
import { members, StandaloneNodes } from "../../support/standalone-nodes.ts";
import { blocksOf } from "../../tidy/page-rules.ts";
import { top } from "../../tidy/tree.ts";

const [backup, restore] = blocksOf(readFileSync(join(top, "docs/sessions/backup.md"), "utf8"));

test("a backup brings the sessions back after all folders were lost, which is reported", async () => {
  const nodes = await StandaloneNodes.create();
  nodes.writeNode("r1", { roles: ["relief", "sidecar"], labels: { app: "web" } });
  await nodes.startRing();
  const follow = (script: string | undefined, name: string) =>
    execFileSync("sh", ["-ec", script?.replaceAll("r1", name) ?? "false"], { cwd: nodes.folder });
  const call = (id: string, request = {}) =>
    eventually(async () => {
      const path = `/v1/tiers/logins/sessions/${id}`;
      const response = await socketCall(nodes.path("r1/app.sock"), { path, ...request });
      return response.status !== 503 && response;
    });
  await call("ann", { method: "PUT", body: "signed in" });
  for (const name of members) {
    await nodes.stop([name], "SIGTERM");
    follow(backup?.text, name);
    await nodes.start([name]);
  }
  await call("bob", { method: "PUT", body: "signed in" });

  await nodes.stop(members);
  for (const name of members) nodes.wipe(name);
  for (const name of members) follow(restore?.text, name);
  await nodes.start(members);
  expect(await call("ann")).toMatchObject({ text: "signed in" });
  expect(await call("bob")).toMatchObject({ status: 404 });
  expect((await nodes.cli("status --json r1.yaml")).output).toContain("SESSIONS_LOST");
});
