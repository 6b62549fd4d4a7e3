/** The systems whose producer and worker are in process.py. Both carry JSON. */
import { fileURLToPath } from "node:url";
import { hasPython, needsPython, pythonPath } from "../../support/python.ts";
import { bullSystem } from "./bull.ts";
import type { ForeignSystem } from "./system.ts";
import { sidecarsFor } from "./through-sidecars.ts";

const command = () => [pythonPath(), fileURLToPath(new URL("./process.py", import.meta.url))];
const missing = () => (hasPython() ? undefined : `it ${needsPython}`);

/** The Python client with real sidecars. `opentelemetry-api` is installed, but records nothing. */
const pythonSystem: ForeignSystem = { ...sidecarsFor({ json: "work" }), missing, command };

/**
 * Celery with Redis as its broker and result backend, and the C parser hiredis. Its best case: no
 * TLS, and Redis writes nothing to disk.
 */
const celerySystem: ForeignSystem = {
  missing: () => missing() ?? bullSystem.missing(),
  prepare: (spawn) => bullSystem.prepare(spawn),
  command,
};

/**
 * By the name in the table. "threads" is a plain function, and a producer with one thread as for
 * Celery. That thread waits for the job id of each add, so its adds are never batched.
 * "add_many" and "group" differ from these two only in the producer's call. Celery's `chunks` is
 * left out, because it makes one task of many jobs, which then have no retries of their own.
 */
export const foreignSystems: Readonly<Record<string, ForeignSystem>> = {
  "spillway, Python asyncio": pythonSystem,
  "spillway, Python threads": pythonSystem,
  "spillway, Python add_many": pythonSystem,
  celery: celerySystem,
  "celery, group": celerySystem,
};
