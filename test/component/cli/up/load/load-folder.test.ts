import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { configMapYaml } from "../../../../../cli/up/load/config-map.ts";
import {
  contractWarningsOfRun,
  loadFolder,
  loadManifests,
} from "../../../../../cli/up/load/load-folder.ts";
import { LocalError } from "../../../../../cli/up/local-error.ts";
import { messagesOf } from "../../../../../cli/up/load/proto-files.ts";
import {
  type FolderContent,
  imagesProto,
  writeFolder,
} from "../../../../support/example-folder.ts";
import {
  capabilityManifest,
  demandManifest,
  type Json,
  tierManifest,
} from "../../../../support/manifests.ts";
import { temporaryFolder } from "../../../../support/temporary-folder.ts";
import { facts, withFacts } from "../../../../unit/cli/message-facts.ts";

const environment = { PATH: process.env["PATH"] ?? "", HOME: process.env["HOME"] ?? "" };

/** The code and the words of a refusal, the folder's own path replaced by FOLDER. */
async function refusalOf(content: FolderContent): Promise<[string, string]> {
  const folder = writeFolder(temporaryFolder(), content);
  try {
    await loadFolder(folder, environment);
  } catch (error) {
    if (!(error instanceof LocalError)) throw error;
    return [error.code, error.message.replaceAll(folder, "FOLDER")];
  }
  throw new Error("the folder was accepted");
}

test("a valid folder is loaded completely", async () => {
  const folder = writeFolder(temporaryFolder());
  const loaded = await loadFolder(folder, environment);
  expect(loaded.apps.map(({ app }) => app.name)).toEqual(["web", "worker"]);
  expect(loaded.demands.map(({ resource }) => resource.metadata.name)).toEqual(["thumbnails"]);
  expect(loaded.notes).toEqual([]);
  expect(loaded.watched).toEqual([loaded.folder.path]);
});

test("a descriptor set holds what the contract needs and nothing else", async () => {
  const folder = writeFolder(temporaryFolder());
  const [demand] = (await loadFolder(folder, environment)).demands;
  expect(messagesOf(demand?.descriptorSet?.content ?? new Uint8Array())).toEqual([
    "images.v1.Thumbnail",
    "images.v1.ThumbnailRequest",
  ]);
});

function scheduled(schedule: object) {
  const schedules = [{ name: "nightly", cron: "@daily", ...schedule }];
  return { demand: demandManifest((it) => Object.assign(it.spec, { schedules })) };
}

describe("a descriptor set with an Any", () => {
  const head = 'syntax = "proto2"; package images.v1;';
  async function messagesWith(events: string): Promise<string[]> {
    const files = {
      "images.proto": `${head} import "google/protobuf/any.proto"; import "events.proto";
        message ThumbnailRequest { extensions 9; } message Thumbnail {} message Paid { message Part {} }
        extend ThumbnailRequest { optional google.protobuf.Any event = 9; }`,
      "events.proto": `${head} ${events}`,
      "other.proto": `${head} message Other {}`,
    };
    const { demands } = await loadManifests(writeFolder(temporaryFolder(), { files }), environment);
    const names = messagesOf(demands[0]?.descriptorSet?.content ?? new Uint8Array());
    return names.map((name) => name.replace("images.v1.", ""));
  }
  const own = ["Paid", "Paid.Part", "Thumbnail", "ThumbnailRequest"];

  test("holds every message of the contract's file and of its imports", async () => {
    expect(await messagesWith("message Imported {}")).toEqual([
      "google.protobuf.Any",
      "Imported",
      ...own,
    ]);
  });

  test("leaves out imports that would make it too large", async () => {
    const large = `message Large { optional string text = 1 [default = "${"x".repeat(300_000)}"]; }`;
    expect(await messagesWith(large)).toEqual(["google.protobuf.Any", ...own]);
  });
});

test("the ConfigMap of `contract` holds the bytes that `up` gives the sidecars", async () => {
  const folder = writeFolder(temporaryFolder());
  const { demands, capabilities, configMaps } = await loadManifests(folder, environment);
  const map = parse(configMapYaml(configMaps));
  expect(map).toMatchObject({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "images" } });
  const bytes = Buffer.from(map.binaryData["images.binpb"], "base64");
  for (const { descriptorSet } of [...demands, ...capabilities]) {
    expect(bytes.equals(descriptorSet?.content ?? new Uint8Array())).toBe(true);
  }
});

test("a contract that carries its descriptor set needs no .proto file", async () => {
  const source = await loadManifests(writeFolder(temporaryFolder()), environment);
  const content = Buffer.from(source.demands[0]?.descriptorSet?.content ?? []).toString("base64");
  const folder = writeFolder(temporaryFolder(), {
    demand: demandManifest((it) => (it.spec.contract.schema = { descriptorSet: content })),
    capability: capabilityManifest((it) => (it.spec.contract.schema = { descriptorSet: content })),
  });
  rmSync(join(folder, "images.proto"));
  const loaded = await loadFolder(folder, environment);
  expect(loaded.demands[0]?.descriptorSet?.hash).toBe(source.demands[0]?.descriptorSet?.hash);
  expect(loaded.configMaps).toEqual([]);
});

test("files of package managers and other tools are ignored", async () => {
  const folder = writeFolder(temporaryFolder(), {
    files: {
      "node_modules/x/broken.proto": "this is no proto",
      "buf.gen.yaml": "version: v2\n",
      "deployment.yaml": "apiVersion: apps/v1\nkind: Deployment\nmetadata: { name: web }\n",
    },
  });
  const { notes } = await loadFolder(folder, environment);
  expect(notes).toEqual([withFacts(`${folder}/deployment.yaml:1`, "ignores", "Deployment")]);
});

describe("a realistic project folder is accepted", () => {
  const head = 'syntax = "proto3"; package images.v1;';
  const size = `${head} message Size { uint32 width = 1; }`;
  const importing = (name: string): string =>
    `${head} import "${name}"; message ThumbnailRequest { Size size = 1; } message Thumbnail {}`;

  /** The messages of the contract, in a folder that has only these .proto files. */
  async function messagesIn(files: Record<string, string>, prepare?: (folder: string) => void) {
    const folder = writeFolder(temporaryFolder(), { files });
    rmSync(join(folder, "images.proto"));
    prepare?.(folder);
    const [demand] = (await loadFolder(folder, environment)).demands;
    return messagesOf(demand?.descriptorSet?.content ?? new Uint8Array());
  }
  const all = ["images.v1.Size", "images.v1.Thumbnail", "images.v1.ThumbnailRequest"];

  test("with imports from a subfolder, beside copies and files that do not compile", async () => {
    const files = {
      "src/main/proto/images/v1/images.proto": importing("images/v1/size.proto"),
      "src/main/proto/images/v1/size.proto": size,
      "dist/images/v1/images.proto": `${importing("images/v1/size.proto")} // of an older build`,
      "dist/images/v1/size.proto": `${head} message OlderSize {}`,
      "web/public/images.proto": importing("images/v1/size.proto"),
      "env/pyvenv.cfg": "",
      "env/share/images.proto": imagesProto,
      "other/broken.proto": "this is no proto",
    };
    expect(await messagesIn(files)).toEqual(all);
  });

  test("with imports from a second root behind a symlink", async () => {
    const shared = writeFolder(temporaryFolder(), { proto: "", files: { "a/size.proto": size } });
    const link = (folder: string): void => {
      symlinkSync(shared, join(folder, "third_party"));
      symlinkSync(folder, join(shared, "back"));
    };
    expect(await messagesIn({ "api/x.proto": importing("a/size.proto") }, link)).toEqual(all);
  });

  test("with a buf.yaml in a subfolder, which defines the import roots", async () => {
    const files = {
      "api/buf.yaml": "version: v2\nmodules: [{ path: own }, { path: shared/deep }]\n",
      "api/own/images.proto": importing("size.proto"),
      "api/shared/deep/size.proto": size,
      "size.proto": "this is no proto",
    };
    expect(await messagesIn(files)).toEqual(all);
  });

  test("with an extension in a file that nothing imports", async () => {
    const proto2 = 'syntax = "proto2"; package images.v1;';
    const files = {
      "a.proto": `${proto2} message ThumbnailRequest { extensions 9; } message Thumbnail {}`,
      "b.proto": `${proto2} import "a.proto"; message Size {}
        extend ThumbnailRequest { optional Size size = 9; }`,
    };
    expect(await messagesIn(files)).toEqual(all);
  });

  test.each([
    ["images.v1.ThumbnailRequest", imagesProto],
    ["google.protobuf.Struct", undefined],
  ])("with google.protobuf.Empty as the response to %s", async (request, proto) => {
    const contract = { request, response: "google.protobuf.Empty" };
    const folder = writeFolder(temporaryFolder(), {
      demand: demandManifest((it) => Object.assign(it.spec.contract, contract)),
      capability: capabilityManifest((it) => Object.assign(it.spec.contract, contract)),
    });
    if (proto === undefined) rmSync(join(folder, "images.proto"));
    const [demand] = (await loadFolder(folder, environment)).demands;
    expect(messagesOf(demand?.descriptorSet?.content ?? new Uint8Array())).toEqual(
      expect.arrayContaining([request, "google.protobuf.Empty"]),
    );
  });

  test("with YAML files of other tools, even if they are templates or very large", async () => {
    const files = {
      "compose.yaml": "services: {}\n",
      "playbook.yml": "- hosts: all\n",
      "list.yaml": "apiVersion: v1\nkind: List\nitems: []\n",
      "template.yaml": "{{- if .Values.on }}\na: [\n",
      "pnpm-lock.yaml": "# a package\n".repeat(200_000),
      "charts.yaml/values.txt": "",
    };
    const { demands } = await loadFolder(writeFolder(temporaryFolder(), { files }), environment);
    expect(demands).toHaveLength(1);
  });
});

test("a selector that matches no program gives a warning", async () => {
  const demand = demandManifest((it) => (it.spec.selector.matchLabels.app = "shop"));
  const folder = writeFolder(temporaryFolder(), { demand });
  expect((await loadFolder(folder, environment)).warnings).toEqual([
    withFacts(`${folder}/demand.yaml:14`, "selector", "Demand thumbnails", "apps.yaml"),
  ]);
});

test("a Capability whose contract no Demand has gives a warning with those that exist", async () => {
  const warningsOf = async (name: string) => {
    const named = (own: string) => (it: Json) => {
      it.metadata.name = own;
      delete it.spec.contract;
    };
    const content = {
      demand: demandManifest(named("mails")),
      capability: capabilityManifest(named(name)),
    };
    const folder = writeFolder(temporaryFolder(), content);
    return contractWarningsOfRun(await loadFolder(folder, environment));
  };
  expect(await warningsOf("mails")).toEqual([]);
  expect(await warningsOf("mailer")).toEqual([withFacts("capability.yaml:4", "mailer", "mails")]);
});

test("a SessionTier whose front selector matches no program gives a warning", async () => {
  const tier = tierManifest((it) => (it.spec.front.selector.matchLabels.app = "shop"));
  const folder = writeFolder(temporaryFolder(), { files: { "tier.yaml": JSON.stringify(tier) } });
  const { tiers, warnings } = await loadFolder(folder, environment);
  expect(tiers.map(({ resource }) => resource.metadata.name)).toEqual(["carts"]);
  expect(warnings).toEqual([
    withFacts(`${folder}/tier.yaml:1`, "selector", "SessionTier carts", "apps.yaml"),
  ]);
});

describe("refusals name file, line, column, field and what is wrong", () => {
  const refused: readonly [string, FolderContent, string, RegExp][] = [
    [
      "an unknown field, at its name",
      { files: { "demand.yaml": "apiVersion: spillway.dev/v1alpha1\nkind: Demandd\n" } },
      "MANIFEST_INVALID",
      /^FOLDER\/demand\.yaml:2:7: kind .*"Demandd".* Write Demand\.$/,
    ],
    [
      "a field that is missing, at what should hold it",
      { demand: demandManifest((it) => delete it.spec.selector) },
      "MANIFEST_INVALID",
      /^FOLDER\/demand\.yaml:5:1: spec\.selector is missing\./,
    ],
    [
      "a cron expression with a wrong minute",
      scheduled({ cron: "61 2 * * *" }),
      "MANIFEST_INVALID",
      /demand\.yaml:\d+:\d+: spec\.schedules\[0\]\.cron is "61 2 \* \* \*": .*Use five fields/,
    ],
    [
      "a scheduled request that does not fit the contract",
      scheduled({ request: '{"colour": 1}' }),
      "MANIFEST_INVALID",
      /: spec\.schedules\[0\]\.request is no valid images\.v1\.ThumbnailRequest: .*colour/,
    ],
    [
      "text that is not YAML",
      { files: { "demand.yaml": "kind: [Demand\n" } },
      "MANIFEST_INVALID",
      /^FOLDER\/demand\.yaml:2:1: is not valid YAML: /,
    ],
    [
      "aliases that expand endlessly",
      {
        files: {
          "demand.yaml": `kind: Demand\na: &a [x,x,x,x,x,x,x,x,x]\nb: &b [*a,*a,*a,*a,*a,*a,*a]\nc: &c [*b,*b,*b,*b,*b]\nd: [*c,*c,*c,*c]\n`,
        },
      },
      "MANIFEST_INVALID",
      /^FOLDER\/demand\.yaml:1:1: cannot be read: .* Use fewer aliases\.$/,
    ],
    [
      "two Demands of one name",
      { files: { "other.yaml": JSON.stringify(demandManifest()) } },
      "MANIFEST_INVALID",
      /^FOLDER\/other\.yaml:1:74: metadata\.name "thumbnails" .* FOLDER\/demand\.yaml:4\./,
    ],
    [
      "two SessionTiers of one name",
      {
        files: {
          "carts.yaml": JSON.stringify(tierManifest()),
          "tier.yaml": JSON.stringify(tierManifest()),
        },
      },
      "MANIFEST_INVALID",
      /^FOLDER\/tier\.yaml:1:79: metadata\.name "carts" .* FOLDER\/carts\.yaml:1\./,
    ],
    [
      "a proto that does not compile",
      { proto: imagesProto.replace("uint32 width", "uint33 width") },
      "PROTO_INVALID",
      /^FOLDER\/images\.proto:5:3: does not compile: .* in "uint33 width = 2;"\./,
    ],
    [
      "a proto that does not compile, at its own path though it is imported by another",
      {
        proto: imagesProto.replace("message", 'import "v1/size.proto";\nmessage'),
        files: { "proto/v1/size.proto": 'syntax = "proto3";\nmessage Size { uint33 a = 1; }' },
      },
      "PROTO_INVALID",
      /^FOLDER\/proto\/v1\/size\.proto:2:16: does not compile: .*uint33/,
    ],
    [
      "an import that stands for two files",
      {
        proto: imagesProto.replace("message", 'import "a/a.proto"; import "b/b.proto"; message'),
        files: {
          "a/a.proto": 'import "common.proto";',
          "a/common.proto": "message A {}",
          "b/b.proto": 'import "common.proto"; ',
          "b/common.proto": "message B {}",
        },
      },
      "PROTO_INVALID",
      /"common\.proto" .* a\/common\.proto and b\/common\.proto/,
    ],
    [
      "a manifest of ours without a kind",
      { files: { "other.yaml": "apiVersion: spillway.dev/v1alpha1\n" } },
      "MANIFEST_INVALID",
      /^FOLDER\/other\.yaml:1:1: .*has no kind/,
    ],
    [
      "a message that no proto declares, with the one that was meant",
      { demand: demandManifest((it) => (it.spec.contract.request = "image.v1.ThumbnailRequest")) },
      "MANIFEST_INVALID",
      /^FOLDER\/demand\.yaml:8:14: spec\.contract\.request .* images\.v1\.ThumbnailRequest\.$/,
    ],
    [
      "an invalid descriptor set",
      { demand: demandManifest((it) => (it.spec.contract.schema = { descriptorSet: "AAAA" })) },
      "MANIFEST_INVALID",
      /^FOLDER\/demand\.yaml:11:22: spec\.contract\.schema\.descriptorSet is not an/,
    ],
    [
      "a push port that is not the program's",
      { capability: capabilityManifest((it) => (it.spec.deliver = { port: 9000 })) },
      "MANIFEST_INVALID",
      /^FOLDER\/capability\.yaml:17:11: spec\.deliver\.port is 9000, .* \(FOLDER\/apps\.yaml:8\)/,
    ],
    [
      "a program without a name",
      { apps: [{ command: ["node"], labels: {} }] },
      "APPS_INVALID",
      /^FOLDER\/apps\.yaml:2:5: apps\[0\]\.name is missing\./,
    ],
    [
      "two programs of one name",
      {
        apps: [
          { name: "web", labels: {}, command: ["a"] },
          { name: "web", labels: {}, command: ["a"] },
        ],
      },
      "APPS_INVALID",
      /^FOLDER\/apps\.yaml:6:11: apps\[1\]\.name "web" is there twice\./,
    ],
  ];
  test.each(refused)("%s", async (_name, content, code, words) => {
    expect(await refusalOf(content)).toEqual([code, expect.stringMatching(words)]);
  });
});

test("each of several errors gets its own line", async () => {
  const demand = demandManifest((it) => Object.assign(it.spec, { maxProviders: 0, paused: 1 }));
  const [, message] = await refusalOf({ demand });
  const [first, second, ...others] = (message ?? "").split("\n");
  expect(first).toMatch(/^FOLDER\/demand.yaml:17:17: spec.maxProviders is out of range/);
  expect(second).toMatch(/^FOLDER\/demand.yaml:\d+:\d+: spec.paused is not true or false/);
  expect(others).toEqual([]);
});

test("ten errors are listed, and the rest are counted", async () => {
  const faults = Object.fromEntries(Array.from({ length: 12 }, (_, at) => [`unknown${at}`, 1]));
  const demand = demandManifest((it) => Object.assign(it.spec, faults));
  const [, message] = await refusalOf({ demand });
  const lines = (message ?? "").split("\n");
  expect(lines).toHaveLength(11);
  expect(lines[10]).toMatch(facts("2 more"));
});

test("a missing apps.yaml is reported with the remedy", async () => {
  const folder = writeFolder(temporaryFolder());
  rmSync(join(folder, "apps.yaml"));
  await expect(loadFolder(folder, environment)).rejects.toThrow(
    `${folder}/apps.yaml: is missing. Create it`,
  );
});

test("a missing folder is reported by name", async () => {
  await expect(loadFolder("/nowhere/at/all", environment)).rejects.toThrow(
    /^\/nowhere\/at\/all does not exist\./,
  );
});

test("a contract that needs .proto files is refused if the folder has none", async () => {
  const folder = writeFolder(temporaryFolder());
  rmSync(join(folder, "images.proto"));
  mkdirSync(join(folder, "empty"));
  await expect(loadFolder(folder, environment)).rejects.toThrow(
    facts("configMapRef", "no .proto file", "Add"),
  );
});
