/** Reads apps.yaml, and keeps the source position of each program. */
import { dirname } from "node:path";
import {
  type App,
  check,
  type FieldPath,
  type PostgresFiles,
  schemas,
} from "../../../resources/index.ts";
import { LocalError, type Problem } from "../local-error.ts";
import { fieldProblem, type LocatedDocument, problemOf } from "./located-document.ts";
import { postgresFilesAt } from "./postgres-files.ts";

export interface LocatedApp {
  readonly app: App;
  readonly document: LocatedDocument;
  /** Its path in the document: `["apps", 0]`. */
  readonly path: FieldPath;
}

export const appsFileName = "apps.yaml";

export interface AppsFile {
  readonly apps: readonly LocatedApp[];
  /** Its paths are absolute. */
  readonly postgres?: PostgresFiles | undefined;
}

/** @throws {LocalError} `APPS_INVALID`. */
export function readApps(file: string, documents: readonly LocatedDocument[]): AppsFile {
  const [document, second] = documents;
  if (document === undefined || second !== undefined) {
    const text = `must have one document (it has ${documents.length})`;
    const remedy = "Write one list `apps:`.";
    throw new LocalError("APPS_INVALID", [{ file, text, remedy }]);
  }
  const checked = check(schemas.apps, document.value);
  if (!checked.ok) {
    const problems = checked.refusals.map((refusal) => problemOf(document, refusal));
    throw new LocalError("APPS_INVALID", problems);
  }
  const apps = checked.value.apps.map((app, index) => ({ app, document, path: ["apps", index] }));
  const problems = duplicateProblems(apps);
  if (problems.length > 0) throw new LocalError("APPS_INVALID", problems);
  const { postgres } = checked.value;
  return { apps, postgres: postgres && postgresFilesAt(dirname(file), postgres) };
}

/** Finds programs with the same name or the same port. */
function duplicateProblems(apps: readonly LocatedApp[]): Problem[] {
  const names = new Set<string>();
  const ports = new Map<number, string>();
  const problems: Problem[] = [];
  for (const { app, document, path } of apps) {
    if (names.has(app.name)) {
      const problem = `"${app.name}" is there twice`;
      const remedy = "Rename one of them.";
      problems.push(fieldProblem(document, [...path, "name"], { problem, remedy }));
    }
    names.add(app.name);
    const other = app.port === undefined ? undefined : ports.get(app.port);
    if (app.port !== undefined && other !== undefined) {
      const problem = `${app.port} is also the port of ${other}`;
      const remedy = "Change one of the ports.";
      problems.push(fieldProblem(document, [...path, "port"], { problem, remedy }));
    }
    if (app.port !== undefined) ports.set(app.port, app.name);
  }
  return problems;
}
