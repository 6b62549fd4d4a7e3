import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { OwnerState } from "../../../../../sidecar/sessions/ring/index.ts";
import { RecordFile } from "../../../../../sidecar/sessions/store/record-file.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";

const epoch = { number: 7, members: [{ nodeId: "a", zone: "north" }] };
const view = { epoch, generations: new Map([["a", 2 ** 51]]) };
const state: OwnerState = {
  generation: 2 ** 51,
  view,
  inSync: [0, 1_023],
  acceptedPod: "a.1",
  mayLackWrites: false,
};
const version = { low: 1, high: 1 };
const record = { firstVersion: version, version, expiresAtMs: 1, hardExpiresAtMs: 1 };

/** A file with a record and a state, and a function that opens it again. */
function savedFile() {
  const path = join(temporaryFolder(), "x.mdb");
  let file = new RecordFile<OwnerState>(path, { boot: "first boot" });
  onTestFinished(() => file.close());
  file.put(["key", record], undefined);
  file.state.save(state);
  file.commit();
  const reopen = async (boot = "first boot"): Promise<RecordFile<OwnerState>> => {
    await file.close();
    return (file = new RecordFile<OwnerState>(path, { boot }));
  };
  return { file, reopen };
}

test("the last committed state survives a process restart without a reboot", async () => {
  const { file, reopen } = savedFile();
  file.state.save({ ...state, inSync: [] });
  expect((await reopen()).state.saved).toEqual(state);
});

test("after a reboot the records are retained, but the state is not trusted", async () => {
  const file = await savedFile().reopen("second boot");
  expect(file.state.saved).toBeUndefined();
  expect(file.state.last).toEqual(state);
  expect(file.state.hasAllCommits).toBe(true);
  expect(file.get("key")).toBeDefined();
});

test("after a failed write nothing is committed, and only a later state is trusted", async () => {
  const { file, reopen } = savedFile();
  file.put(["a key that is too long for LMDB".repeat(200), record], undefined);
  expect(() => file.commit()).toThrow();
  expect(() => file.commit()).toThrow();
  await reopen();
  const again = await reopen();
  expect(again.state.saved).toBeUndefined();
  again.state.save({ ...state, inSync: [] });
  again.commit();
  expect((await reopen()).state.saved?.inSync).toEqual([]);
});
