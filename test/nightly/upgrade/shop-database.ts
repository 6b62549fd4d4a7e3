/** A database as the guide sets it up, with a role for the application and one for the sidecars. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import pg from "pg";
import { onTestFinished } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { postgresPassword, PostgresServer } from "../../support/postgres-server.ts";

const connections = 4;

export class ShopDatabase {
  readonly #server: PostgresServer;

  private constructor(server: PostgresServer) {
    this.#server = server;
  }

  /** It has the schema of a built folder, and lasts until the test ends. */
  static async start(release: string): Promise<ShopDatabase> {
    const server = await PostgresServer.start();
    onTestFinished(() => server.remove());
    for (const role of ["shop", "sidecars"]) {
      await server.run("postgres", `create role ${role} login password '${postgresPassword}'`);
    }
    const flags = "--application-role shop --sidecar-role sidecars --demand orders".split(" ");
    await server.run("postgres", await schemaOf(release, flags));
    return new ShopDatabase(server);
  }

  get sidecarsUri(): string {
    return this.#server.uriOf("postgres", "sidecars");
  }

  /**
   * Runs the SQL of a built folder, without options, while the application adds jobs.
   * @returns the errors of these adds.
   */
  async migrateUnderLoad(release: string): Promise<string[]> {
    const sql = await schemaOf(release, []);
    const errors: string[] = [];
    let adds = 0;
    let isOver = false;
    const keepAdding = async (): Promise<void> => {
      const client = new pg.Client(this.#server.uriOf("postgres", "shop"));
      await client.connect();
      for (; !isOver; adds++) {
        await client.query("begin");
        // A prepared statement has a plan from before the migration.
        const add = { name: "add", text: "select spillway.add('orders', '{}')" };
        await client.query(add).catch((error: unknown) => errors.push(String(error)));
        await client.query("commit");
      }
      await client.end();
    };
    const awaitAdds = (before = adds) => eventually(() => adds > before + 50 * connections);
    const loads = Array.from({ length: connections }, keepAdding);
    try {
      await awaitAdds();
      await this.#server.run("postgres", sql);
      await awaitAdds();
    } finally {
      isOver = true;
      await Promise.all(loads);
    }
    return [...new Set(errors)];
  }
}

async function schemaOf(release: string, flags: readonly string[]): Promise<string> {
  const args = [join(release, "dist/cli/main.js"), "postgres", "schema", ...flags];
  return (await promisify(execFile)(process.execPath, args)).stdout;
}
