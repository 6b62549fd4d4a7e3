/**
 * The commands of docs/clients/grpc.md, with two clients that share no code with ours: grpc-go and
 * grpcurl. The first run takes minutes, because it compiles grpc-go.
 */
import { execFile, spawnSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { copyExample, repository } from "../../support/running-folder.ts";
import { skipUnless } from "../../support/skip-unless.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { UpProcess } from "../../support/up-process.ts";
import { blocksOf } from "../../tidy/page-rules.ts";

const blocks = blocksOf(readFileSync(join(repository, "docs/clients/grpc.md"), "utf8"));
const [build = "", , printed = "", grpcurl = "", result = ""] = blocks.map(({ text }) => text);

const isInstalled = (name: string): boolean => spawnSync(name, ["-help"]).error === undefined;

skipUnless(["go", "grpcurl"].every(isInstalled), "needs go and grpcurl")(
  "docs/clients/grpc.md",
  () => {
    test("Go programs and grpcurl work from the .proto file alone", {
      timeout: 900_000,
    }, async () => {
      const { folder: cwd } = await copyExample("go");
      onTestFinished(() => rmSync(cwd, { recursive: true }));
      const run = (script: string, env: NodeJS.ProcessEnv) =>
        promisify(execFile)("sh", ["-ec", script], { cwd, env: { ...process.env, ...env } });
      // The compiler leaves one core to the other tests.
      await run(build, { GOMAXPROCS: "1" });

      const sidecar = [process.execPath, join(repository, "dist/sidecar/main.js")];
      const up = new UpProcess({ folder: cwd, runtimeFolder: temporaryFolder(), sidecar });
      await up.ready();
      const lines = printed.trim().split("\n");
      await eventually(
        () => expect(up.stdout.split("\n")).toEqual(expect.arrayContaining(lines)) ?? true,
      );

      const added = await run(grpcurl, {
        SPILLWAY_SOCKET: up.program("producer-0").sidecar.socketPath,
      });
      expect(added.stdout).toContain(result.trim());

      up.child.kill("SIGTERM");
      await up.ended;
      expect(up.stdout + up.stderr).toContain("all results are stored");
    });
  },
);
