/** When `spillway up` refuses to start, it prints one error, exits with 2 and leaves no process. */
import { mkdirSync, readdirSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { formatFailure, isRefusal } from "../../../cli/exit-code.ts";
import { createOutput, startFolder } from "../../../cli/up/index.ts";
import { nameFolder } from "../../../cli/up/folder-name.ts";
import { stateFolderCandidates } from "../../../cli/up/state/state-folder.ts";
import { type FolderContent, imagesProto, twoApps } from "../../support/example-folder.ts";
import { demandManifest } from "../../support/manifests.ts";
import { prepareUp, type UpFolders } from "./up-folder.ts";
import { fakeSidecar, processesOf, UpProcess } from "../../support/up-process.ts";

const rootsOf = ({ runtimeFolder }: UpFolders) => ({
  runtimeFolder,
  temporaryFolder: tmpdir(),
  memoryFolder: "/dev/shm",
});

/** Starts a folder in this process. @returns the words of the refusal. */
async function refusalAt(places: UpFolders): Promise<string> {
  const before = readdirSync(places.runtimeFolder);
  const [program = "", ...args] = fakeSidecar;
  const started = startFolder({
    folder: places.folder,
    output: createOutput({ form: "text", colour: false, write: () => true, nowEpochMs: Date.now }),
    environment: { PATH: process.env["PATH"] ?? "", HOME: process.env["HOME"] ?? "" },
    stateRoots: rootsOf(places),
    shellEnvironment: {},
    ownCommand: "spillway",
    reliefs: 1,
    signal: new AbortController().signal,
    nowEpochMs: Date.now,
    sidecarCommand: [program, ...args],
  });
  const error = await started.then(
    (running) => running.stop(),
    (refusal: unknown) => refusal,
  );
  expect(isRefusal(error), formatFailure(error)).toBe(true);
  expect(processesOf(places.runtimeFolder)).toEqual([]);
  expect(readdirSync(places.runtimeFolder)).toEqual(before);
  return formatFailure(error).replaceAll(places.folder, "FOLDER");
}

const refusal = (content: FolderContent): Promise<string> => refusalAt(prepareUp(content));

test("up exits with 2 if a sidecar does not start", async () => {
  const places = prepareUp();
  const up = new UpProcess({ ...places, sidecar: [...fakeSidecar, "--end-at-once"] });
  expect(await up.ended).toBe(2);
  expect(processesOf(places.runtimeFolder)).toEqual([]);
  expect(readdirSync(places.runtimeFolder)).toEqual([]);
  expect(up.stderr.replace(/(web|worker)-\d/, "NAME")).toBe(
    "spillway: the sidecar of NAME did not start: it ended with exit code 2; its last line: the configuration displeases me. Read its log lines above.\n",
  );
});

test("up refuses an invalid manifest", async () => {
  const demand = demandManifest((it) => (it.spec.maxProviders = 2000));
  expect(await refusal({ demand })).toBe(
    "FOLDER/demand.yaml:17:17: spec.maxProviders is out of range (it is 2000). Write a whole number from 1 to 1000.",
  );
});

test("up refuses a .proto file that does not compile", async () => {
  const proto = imagesProto.replace("uint32 width", "uint32 width of it");
  const told = await refusal({ proto });
  expect(told).toMatch(/^FOLDER\/images\.proto:5:\d+: does not compile: /);
  expect(told).toMatch(/, in "uint32 width of it = 2;"\. Correct the file\.$/);
});

test("up refuses a port that is in use", async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  const address = server.address();
  const port = typeof address === "object" && address !== null ? address.port : 0;
  expect(await refusal({ apps: [{ ...twoApps[0], port }] })).toContain(
    `FOLDER/apps.yaml:8:11: apps[0].port is ${port}, but another program uses this port (app web)`,
  );
});

test("up refuses a command that is not on PATH", async () => {
  expect(await refusal({ apps: [{ ...twoApps[0], command: ["nodejs-of-old", "x"] }] })).toBe(
    'FOLDER/apps.yaml:6:9: apps[0].command[0] "nodejs-of-old" was not found on PATH (app web). Install it, or write the path of the program.',
  );
});

test("up refuses a socket path that is too long", async () => {
  const { folder, runtimeFolder: short } = prepareUp();
  const runtimeFolder = join(short, "x".repeat(90));
  mkdirSync(runtimeFolder);
  expect(await refusalAt({ folder, runtimeFolder })).toMatch(
    /web-0\.sock is too long \(\d+ bytes; allowed: 107\)\. Set XDG_RUNTIME_DIR/,
  );
});

test("up refuses a state folder that other users can open", async () => {
  const places = prepareUp();
  const [state = ""] = stateFolderCandidates(nameFolder(places.folder), rootsOf(places));
  mkdirSync(state, { mode: 0o755 });
  expect(await refusalAt(places)).toMatch(/other users can open it\. Remove it/);
});
