/** docs/reference/apps.md, made from the schema of apps.yaml. */
import { schemas } from "../../resources/index.ts";
import type { Json } from "../../test/support/manifests.ts";
import { table } from "./page-table.ts";
import { fieldHead, fieldRows } from "./resources-page.ts";

/** @returns docs/reference/apps.md: how programs run on one machine, and every field. */
export function appsPage(made: string): string {
  const document: Json = schemas.apps.document;
  const app: Json = document.properties.apps.items;
  return `${made}

# The programs of \`spillway up\`

\`spillway up FOLDER\` starts the programs that \`apps.yaml\` in this folder lists. It is used on one machine only: in a
cluster, Deployments and the like say what runs.

## An example

\`apps.yaml\`:

\`\`\`yaml
apps:
  - name: web
    labels: { app: shop }
    command: [node, web.mjs]
    replicas: 2
    port: 8080
    env: { GREETING: hello }
\`\`\`

\`web.mjs\`, in the same folder:

\`\`\`js
import { createServer } from "node:http";

const { GREETING, PORT } = process.env;
const server = createServer((request, response) => response.end(\`\${GREETING} from \${PORT}\`));
server.listen(Number(PORT), "127.0.0.1");
\`\`\`

\`spillway up .\` starts it twice. \`curl http://127.0.0.1:8080\` prints \`hello from 8080\`. The second one has the next free
port, which \`up\` prints.

## What a replica is

Each replica stands for a pod of a cluster. It has its own sidecar, with its own table of sessions. The
replicas [share the sessions](../sessions/sharing.md#share-the-sessions) of a SessionTier, unless it has \`perPod\`.
The \`labels\` are those of the pod: selectors of [Demands, Capabilities and SessionTiers](resources.md) match them.

## What a program gets

The program runs in the folder of \`apps.yaml\`. It inherits the variables of your shell, and these replace them:

| variable | value |
|---|---|
| \`PATH\` | that of \`spillway up\`, with the folder of its Node in front |
| \`HOME\` | that of \`spillway up\` |
| \`SPILLWAY_SOCKET\` | path of the sidecar's socket, for [HTTP](http-api.md) and the SDK |
| \`SPILLWAY_REDIS_URL\`, \`SPILLWAY_REDIS_SOCKET\` | address and socket of the replica's [Redis listener](redis.md#settings); only if a SessionTier with \`redis\` selects it |
| \`PORT\` | where the program has to listen, at 127.0.0.1; only with \`port\` |
| \`SPILLWAY_CONSOLE_URL\` | address of the console, without its token; only with \`--console\` |
| those of \`env\` | as they are written there |

\`PORT\` and these \`SPILLWAY_\` variables describe one replica or run, so they are never inherited. A sidecar inherits only \`PATH\` and \`HOME\`.

If \`up\` [starts a PostgreSQL](../jobs/postgres.md#the-database-of-spillway-up), its address is in \`DATABASE_URL\`, unless your shell or \`env\`
sets that variable.

## An app without a command

Such an app gets only its sidecar. \`up\` prints \`SPILLWAY_SOCKET\`, and \`PORT\` and the Redis variables if the app has them. You
[start the program yourself](../start/everyday-loop.md#scripts-and-debuggers) with these, as the same user. \`env\`, \`restart\` and
\`--watch\` do not apply to it.

## When a program exits

A program that fails is started again after 0.1 s. The wait doubles each time, up to 5 s, and begins at 0.1 s again once a program
has run for 10 s. With \`restart: on-failure\`, the default, a program that exits with code 0 is done. \`spillway status FOLDER\`
shows which programs keep failing, with their last error line. After you change \`apps.yaml\`, restart
\`spillway up\`. Start Python with \`-u\`, or you see its output only when it exits.

## When its files change

\`spillway up --watch FOLDER\` restarts a program when you save one of its source files, also if it has finished or keeps failing. Its
sidecar keeps running, so queues and sessions stay. The program gets SIGTERM and 4 s to finish its jobs. It gets no new ones meanwhile.
A job that it does not finish, or that fails in this time, is given back and loses no attempt. A job that it rejects is dead.

| a change of | restarts |
|---|---|
| a file that a \`command\` names, and that no file imports | the programs with that command |
| any other JavaScript or TypeScript file | all programs but those that \`python\` runs |
| any other Python file | all programs but those that \`node\` runs |
| any other \`.sh\`, \`.go\`, \`.rb\`, \`.php\` or \`.java\` file | the programs that neither of them runs |

Only these kinds of files count, and a program's own executable. So a program may write logs and data, also as JSON, into the folder.
Hidden files and folders, \`node_modules\`, Python's environments and files outside the folder are not watched. Manifests and \`.proto\`
files take effect without \`--watch\`.

## Where the state is

Saved queues, shared sessions and the database that \`up\` starts are stored below \`$XDG_STATE_HOME/spillway\`, by default
\`~/.local/state/spillway\`. \`up\` prints the directory when it uses it. Without a \`name\` in \`apps.yaml\`, the directory depends on the real
path of the folder, so a folder that has moved starts with nothing.

Write \`name: shop\` above \`apps:\` before the first start if each release has its own folder, as with a link \`current\`. All folders with
this name are one project: they have the same state and sockets, only one runs at a time, and \`spillway status\` finds it from any of
them. A new or changed name starts with nothing, and job ids from before get \`QUEUE_AWAY\`. To keep the queues, stop \`up\` and rename the
old state directory to the new one before you start. \`up\` warns while a named project still has a directory under its folder's path.

## Fields

${table(fieldHead, [
  ...fieldRows(document.properties.name, "name", ""),
  ...fieldRows(app, "apps[]", "").slice(1),
  ...fieldRows(document.properties.postgres, "postgres", ""),
])}
`;
}
