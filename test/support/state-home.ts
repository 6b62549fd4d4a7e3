/** Gives each test file its own place for what `spillway up` keeps between runs. */
import { randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll } from "vitest";

const folder = join(tmpdir(), `spillway-state-${randomUUID()}`);
process.env["XDG_STATE_HOME"] = folder;
afterAll(() => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }));
