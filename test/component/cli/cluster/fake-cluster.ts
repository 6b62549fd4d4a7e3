import { writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

/** Serves `answer` as an API server until the test ends. @returns the path of its kubeconfig. */
export async function fakeCluster(answer: RequestListener): Promise<string> {
  const server = createServer(answer);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  const path = join(temporaryFolder(), "kubeconfig");
  const config = {
    clusters: [
      {
        name: "c",
        cluster: {
          server: `http://127.0.0.1:${String(port)}`,
          // The client library takes plain HTTP only so.
          "insecure-skip-tls-verify": true,
        },
      },
    ],
    users: [{ name: "u", user: { token: "t" } }],
    contexts: [{ name: "x", context: { cluster: "c", user: "u" } }],
    "current-context": "x",
  };
  writeFileSync(path, JSON.stringify(config));
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return path;
}
