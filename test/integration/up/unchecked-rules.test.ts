/** Users must be told that the sidecars do not check the protovalidate rules of a contract. */
import { expect, test } from "vitest";
import { parse } from "yaml";
import { imagesProto, writeFolder } from "../../support/example-folder.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { spillway, UpProcess } from "../../support/up-process.ts";

const validate = `syntax = "proto2";
package buf.validate;
import "google/protobuf/descriptor.proto";
message FieldRules { optional bool required = 25; }
extend google.protobuf.FieldOptions { optional FieldRules field = 1159; }
`;

/** A folder in which a message with a rule is part of the request, or of no contract. */
function folderWithRule({ isUsed }: { readonly isUsed: boolean }): string {
  const proto = `${imagesProto.replace("uint32 width", isUsed ? "Size size" : "uint32 width")}
import "buf/validate/validate.proto";
message Size { uint32 width = 1 [(buf.validate.field).required = true]; }
`;
  const apps = [{ name: "web", labels: { app: "web" }, command: ["sleep", "600"] }];
  const files = { "third_party/buf/validate/validate.proto": validate };
  return writeFolder(temporaryFolder(), { proto, apps, files });
}

const warning = /Demand thumbnails .*buf\.validate.*images\.v1\.Size/;

test("`contract` warns of unchecked rules, and still prints only the ConfigMap", () => {
  const run = spillway(["contract", folderWithRule({ isUsed: true })], temporaryFolder());
  expect(run.stderr).toMatch(warning);
  expect([run.code, parse(run.stdout).kind]).toEqual([0, "ConfigMap"]);
});

test("rules of messages that no contract uses get no warning", () => {
  const run = spillway(["contract", folderWithRule({ isUsed: false })], temporaryFolder());
  expect([run.code, run.stderr]).toEqual([0, ""]);
});

test("`up` warns of unchecked rules, and starts", async () => {
  const folder = folderWithRule({ isUsed: true });
  const up = new UpProcess({ folder, runtimeFolder: temporaryFolder() });
  await up.ready();
  expect(up.stdout).toMatch(warning);
});
