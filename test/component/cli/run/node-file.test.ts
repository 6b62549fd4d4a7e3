import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { stringify } from "yaml";
import { loadNode } from "../../../../cli/run/node-file.ts";
import { tierManifest } from "../../../support/manifests.ts";
import { repository } from "../../../support/running-folder.ts";
import { temporaryFolder } from "../../../support/temporary-folder.ts";

test("a node accepts what `spillway init` writes, with its limit and schedule", async () => {
  const file = join(temporaryFolder(), "producer.yaml");
  const node = {
    name: "producer",
    roles: ["sidecar"],
    labels: { app: "producer" },
    credentials: { certificateFile: "producer.pem", privateKeyFile: "producer.key" },
    folder: "state",
    manifests: join(repository, "examples/welcome-mails"),
  };
  writeFileSync(file, stringify(node));
  const { resources } = await loadNode(file, { PATH: "", HOME: "" });
  expect(resources.map(({ spec }) => JSON.parse(spec))).toMatchObject([
    { store: "Memory", rateLimit: { demand: { perSecond: 2 } }, schedules: [{}] },
  ]);
});

test("a tier that names certificates admits no relays but those that it names", async () => {
  const folder = temporaryFolder();
  const spec = { relief: {}, certificates: { fronts: ["web"] } };
  const tier = tierManifest((it) => Object.assign(it.spec, spec));
  const credentials = { certificateFile: "r.pem", privateKeyFile: "r.key" };
  const node = { name: "r", roles: ["relief"], credentials, folder: "state" };
  writeFileSync(join(folder, "tier.yaml"), stringify(tier));
  writeFileSync(join(folder, "r.yaml"), stringify(node));
  const { resources } = await loadNode(join(folder, "r.yaml"), { PATH: "", HOME: "" });
  expect(resources[0]?.ring?.certificates).toMatchObject({ fronts: ["web"], relays: [] });
});
