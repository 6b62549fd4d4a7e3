/** Rows that only this release has lanes for, as a rollback leaves them to older sidecars. */
import { execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { apiVersion } from "../../../resources/index.ts";
import { startSidecars } from "../../bench/sidecars.ts";
import { eventually } from "../../support/eventually.ts";
import { PostgresServer } from "../../support/postgres-server.ts";
import { socketCall } from "../../support/socket-client.ts";

/**
 * @param schemaOf the built folder whose schema the database has.
 * @param options the further arguments of `spillway.add` for each job, which are also its request.
 * @returns the requests that a worker of `sidecarsOf` has got, once it has had as many.
 */
export async function runRows(schemaOf: string, sidecarsOf: string, options: readonly string[]) {
  await using stack = new AsyncDisposableStack();
  const server = stack.adopt(await PostgresServer.start(), (it) => it.remove());
  const schema = [join(schemaOf, "dist/cli/main.js"), "postgres", "schema", "--demand", "ai"];
  await server.run("postgres", String(execFileSync(process.execPath, schema)));
  for (const it of options) {
    await server.poolOf().query(`select spillway.add('ai', to_jsonb($1::text), ${it})`, [it]);
  }
  const spec = { selector: { matchLabels: { app: "web" } } };
  const named = { apiVersion, metadata: { name: "ai" } };
  const sidecars = await startSidecars((...run) => spawn(...run, { stdio: "ignore" }), {
    programs: ["web"],
    manifests: [
      { ...named, kind: "Demand", spec: { ...spec, store: "Postgres" } },
      { ...named, kind: "Capability", spec },
    ],
    postgresUri: server.uriOf(),
    checkout: sidecarsOf,
  });
  stack.defer(() => sidecars.close());
  const post = async (path: string, body: unknown) => {
    const headers = { "content-type": "application/json" };
    const request = { method: "POST", path, headers, body: JSON.stringify(body) };
    return JSON.parse((await socketCall(sidecars.socketPaths[0] ?? "", request)).text);
  };
  const requests: string[] = [];
  await eventually(async () => {
    const { jobs = [] } = await post("/v1/capabilities/ai/pull", { wait: "1s" });
    for (const { lease, request } of jobs) {
      requests.push(request);
      await post(`/v1/leases/${lease}/complete`, {});
    }
    return requests.length >= options.length;
  });
  return requests;
}
