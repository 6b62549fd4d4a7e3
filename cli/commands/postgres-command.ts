/** `spillway postgres`: prints the SQL that sets up a database, without connecting to it. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { resourceNamePattern } from "../../resources/index.ts";
import { dropSql, schemaSql } from "../../sidecar/work/postgres/index.ts";
import { exitCode } from "../exit-code.ts";
import type { CommandContext } from "./command-context.ts";

const ownerHelp = "trust this role to own the schema, if you log in as another";

interface OwnerFlag {
  readonly owner?: string;
}

interface SchemaFlags extends OwnerFlag {
  readonly applicationRole?: readonly string[];
  readonly sidecarRole?: readonly string[];
  readonly demand?: readonly string[];
}

export function postgresCommand(program: Command, { onDone }: CommandContext): void {
  const print = (sql: string): void => {
    process.stdout.write(sql);
    onDone(exitCode.done);
  };
  const postgres = program
    .command("postgres")
    .description("Print SQL for the database of Demands with store Postgres.");
  postgres
    .command("schema")
    .description("Print the SQL that creates or upgrades the schema spillway.")
    .addOption(new Option("--from <version>", "ignored: the SQL finds the version").hideHelp())
    .option("--application-role <role...>", "let these roles call spillway.add")
    .option("--sidecar-role <role...>", "let sidecars connect as these roles")
    .option("--demand <name...>", "accept adds to these Demands before a sidecar has run", addName)
    .option("--owner <role>", ownerHelp)
    .action(({ owner, demand, applicationRole, sidecarRole }: SchemaFlags) => {
      const roles = { applicationRoles: applicationRole, sidecarRoles: sidecarRole };
      print(schemaSql({ owner, demands: demand, ...roles }));
    });
  postgres
    .command("drop")
    .description("Print the SQL that deletes all rows of a Demand. Delete the Demand first.")
    .argument("<demand>", "name of the Demand")
    .option("--owner <role>", ownerHelp)
    .action((demand: string, { owner }: OwnerFlag) => print(dropSql(demand, owner)));
}

function addName(name: string, earlier: readonly string[] = []): string[] {
  if (resourceNamePattern.test(name)) return [...earlier, name];
  throw new InvalidArgumentError("It must be the name of a Demand. Separate names with spaces.");
}
