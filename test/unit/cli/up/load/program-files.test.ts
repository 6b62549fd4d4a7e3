import { expect, test } from "vitest";
import { ProgramFiles } from "../../../../../cli/up/load/program-files.ts";

const programs = {
  web: { command: ["node", "web.ts", "--log", "outbox.txt"] },
  worker: { command: ["node", "./jobs/worker.ts"] },
  api: { command: [".venv/bin/python", "-u", "api.py"] },
  tasks: { command: ["python3.11", "/shop/tasks.py"] },
  binary: { command: ["./bin/resize"] },
};
const files = new ProgramFiles("/shop", Object.values(programs));

function usersOf(path: string, otherFile = ""): string[] {
  const sources = new Map([["other", otherFile]]);
  const users = Object.entries(programs).filter(([, it]) => files.isUsedBy(it, path, sources));
  return users.map(([name]) => name);
}

test("a file that a command names belongs to that program alone", () => {
  expect(usersOf("jobs/worker.ts", "// A job comes from the worker.")).toEqual(["worker"]);
  expect(usersOf("jobs/worker.ts", 'import type { A } from "./worker.ts";')).toEqual(["worker"]);
  expect(usersOf("tasks.py")).toEqual(["tasks"]);
  expect(usersOf("bin/resize")).toEqual(["binary"]);
});

test.each([
  ["jobs/worker.ts", 'import {\n  run,\n} from "./jobs/worker.ts";', "web"],
  ["jobs/worker.ts", "await import('./worker.js')", "web"],
  ["jobs/worker.ts", 'require("./jobs/worker")', "web"],
  ["api.py", "import os\nfrom api import database", "tasks"],
  ["api.py", "def run():\n    import os, api", "tasks"],
])("%s also belongs to other programs after %j", (path, text, other) => {
  expect(usersOf(path, text)).toContain(other);
});

test("any other source file belongs to the programs of its language, and of an unknown one", () => {
  expect(usersOf("lib/mail.mjs")).toEqual(["web", "worker", "binary"]);
  expect(usersOf("lib/mail.py")).toEqual(["api", "tasks", "binary"]);
  expect(usersOf("main.go")).toEqual(["binary"]);
});

test("data is not a source, even if a command names it, but an executable is", () => {
  const paths = ["outbox.txt", "state.json", "web.ts~", "api.pyc", "bin/resize", "web.ts"];
  expect(paths.filter((it) => files.isSource(it))).toEqual(["bin/resize", "web.ts"]);
});
