import { expect, test } from "vitest";
import { unknownCommand } from "../../../../../../sidecar/sessions/api/redis/commands.ts";
import { Refusals } from "../../../../../../sidecar/sessions/api/redis/refusals.ts";

function started() {
  const time = { atMs: 0 };
  const log: string[] = [];
  const refusals = new Refusals({ nowMs: () => time.atMs }, (...line) => {
    log.push(JSON.stringify(line));
  });
  const refuse = (name: string) => refusals.addError(name, unknownCommand(Buffer.from(name)));
  return { time, log, refusals, refuse };
}

test("a refused command is logged, and shown with its count for 5 minutes", () => {
  const { time, log, refusals, refuse } = started();
  for (const name of ["SCAN", "SCAN"]) refuse(name);
  time.atMs = 299_999;
  expect(refusals.recent).toMatchObject([{ command: "SCAN", reason: "unsupported", count: 2 }]);
  expect(log[0]).toContain("SCAN");
  time.atMs = 300_000;
  expect(refusals.recent).toEqual([]);
});

test("neither invented names nor the texts of errors become labels or log lines", () => {
  const { log, refusals, refuse } = started();
  for (let length = 0; length < 20; length += 1) refuse(`SECRET${"X".repeat(length)}`);
  refusals.addError("EVAL", "ERR SECRET");
  expect([...refusals.all]).toMatchObject([
    { command: "other", count: 20 },
    { command: "EVAL", reason: "error" },
  ]);
  expect(JSON.stringify([log, refusals.recent])).not.toContain("SECRET");
});

test("the errors that a healthy client gets are no problem", () => {
  const { log, refusals, refuse } = started();
  for (const name of ["CONFIG", "COMMAND"]) refuse(name);
  refusals.addError("CLIENT", "ERR unknown subcommand 'MAINT_NOTIFICATIONS'");
  refusals.addError("EVALSHA", "NOSCRIPT No matching script");
  refusals.addError("RENAME", "ERR no such key");
  expect([log, refusals.recent]).toEqual([[], []]);
  expect([...refusals.all].map(({ reason }) => reason)).toEqual(["probe", "probe", "probe"]);
});
