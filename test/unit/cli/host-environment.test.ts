import { expect, test } from "vitest";
import { readHostEnvironment } from "../../../cli/host-environment.ts";

const view = {
  env: {},
  argv: ["node", "/w/dist/cli/main.js"],
  cwd: "/w",
  isTerminal: true,
};

test("colours are used only on a terminal, and not with NO_COLOR", () => {
  expect(readHostEnvironment(view).colour).toBe(true);
  expect(readHostEnvironment({ ...view, isTerminal: false }).colour).toBe(false);
  expect(readHostEnvironment({ ...view, env: { NO_COLOR: "1" } }).colour).toBe(false);
});

test("suggested commands match the way in which the program was started", () => {
  expect(readHostEnvironment(view).ownCommand).toBe("npx --no -- spillway");
  expect(readHostEnvironment({ ...view, cwd: "/other" }).ownCommand).toBe(
    "node /w/dist/cli/main.js",
  );
  expect(readHostEnvironment({ ...view, cwd: "/w/dist" }).ownCommand).toBe("node cli/main.js");
  const dependency = ["node", "/app/node_modules/.bin/spillway"];
  expect(readHostEnvironment({ ...view, argv: dependency }).ownCommand).toBe(
    "npx --no -- spillway",
  );
  const installed = ["node", "/usr/local/bin/spillway"];
  expect(readHostEnvironment({ ...view, argv: installed }).ownCommand).toBe("spillway");
});

test("empty and relative paths in the XDG variables count as unset", () => {
  const env = { HOME: "/ann", XDG_RUNTIME_DIR: "", XDG_STATE_HOME: "state" };
  const { stateRoots } = readHostEnvironment({ ...view, env });
  expect(stateRoots.runtimeFolder).toBeUndefined();
  expect(stateRoots.persistentFolder).toBe("/ann/.local/state");
});
