import { once } from "node:events";
import { chmodSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { nameFolder } from "../../../../cli/up/folder-name.ts";
import { bootId } from "../../../../cli/up/state/leftovers.ts";
import { type RunRecord, writeRunRecord } from "../../../../cli/up/state/run-record.ts";
import { stateFolderCandidates } from "../../../../cli/up/state/state-folder.ts";
import { findRun, folderEndpoints, statusOf } from "../../../../cli/up/status.ts";
import { processStartTime } from "../../../../runtime/process/process-start-time.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";
import { facts, withFacts } from "../../../unit/cli/message-facts.ts";

const self = { pid: process.pid, startTime: processStartTime(process.pid) ?? "" };

/** A folder, and the record of a living `up` of it in the place that all users share. */
function runOf(uid = process.getuid?.() ?? 0, programs: RunRecord["programs"] = []) {
  const getuid = vi.spyOn(process, "getuid").mockReturnValue(uid);
  onTestFinished(() => getuid.mockRestore());
  const folder = temporaryFolder();
  const roots = { runtimeFolder: temporaryFolder(), temporaryFolder: temporaryFolder() };
  const state = stateFolderCandidates(nameFolder(folder), roots)[1] ?? "";
  mkdirSync(state, { mode: 0o700 });
  writeRunRecord(state, {
    runId: "r",
    bootId: bootId(),
    folder,
    programs,
    warnings: [],
    notInEffect: [],
    up: self,
  });
  return { folder, roots, state };
}

test("a run is found by the record in its state folder", () => {
  const { folder, roots } = runOf();
  expect(findRun(folder, roots)?.runId).toBe("r");
  expect(
    folderEndpoints(folder, { stateRoots: roots, ownCommand: "npx --no -- spillway" }),
  ).toEqual([]);
});

test("a run is still found after a name was written into its apps.yaml", () => {
  const { folder, roots } = runOf();
  writeFileSync(join(folder, "apps.yaml"), "name: shop\n");
  expect(findRun(folder, roots)?.runId).toBe("r");
  expect(findRun(temporaryFolder(), roots)).toBeUndefined();
});

test("a relief process that is still catching up is reported as not ready", async () => {
  const reason = "SessionTier carts: this pod is still catching up with the others";
  const listening = async (answer: object, at?: string): Promise<Server> => {
    const server = createServer((_, response) => void response.end(JSON.stringify(answer)));
    onTestFinished(() => void server.close());
    await once(server.listen(at ?? { host: "127.0.0.1", port: 0 }), "listening");
    return server;
  };
  const opsSocketPath = join(temporaryFolder(), "ops");
  await listening(
    { demands: [], capabilities: [], tiers: [], peers: [], problems: [] },
    opsSocketPath,
  );
  const { port } = (await listening({ reasons: [reason] })).address() as AddressInfo;
  const admin = { host: "127.0.0.1", port };
  const sidecar = { process: self, socketPath: "/none", opsSocketPath, admin, restarts: 1 };
  const relief = { name: "relief", role: "relief", replica: 1, nodeId: "relief-1.abc" } as const;
  const programs = [{ ...relief, isFinished: false, lastEndsMs: [], restarts: 0, sidecar }];
  const { folder, roots } = runOf(undefined, programs);
  expect(await statusOf(folder, roots)).toMatchObject({
    problems: [withFacts("relief-1", "not ready", reason)],
    problemCodes: ["SIDECAR_NOT_READY"],
  });
});

test("a run record that another user owns is ignored, so nothing is sent to its sockets", () => {
  const { folder, roots } = runOf((process.getuid?.() ?? 0) + 1);
  expect(findRun(folder, roots)).toBeUndefined();
  expect(() =>
    folderEndpoints(folder, { stateRoots: roots, ownCommand: "npx --no -- spillway" }),
  ).toThrow(facts(`npx --no -- spillway up ${folder}`));
});

test.each<[string, (state: string) => void]>([
  ["that others may enter", (state) => chmodSync(state, 0o755)],
  [
    "that is a symlink",
    (state) => {
      renameSync(state, `${state}.real`);
      symlinkSync(`${state}.real`, state);
    },
  ],
])("a run record in a folder %s is ignored", (_name, plant) => {
  const { folder, roots, state } = runOf();
  plant(state);
  expect(findRun(folder, roots)).toBeUndefined();
});
