import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { commands } from "../../../../../../sidecar/sessions/api/redis/commands.ts";

test("the reference lists exactly the commands that the listener knows", () => {
  const page = readFileSync(
    new URL("../../../../../../docs/reference/redis.md", import.meta.url),
    "utf8",
  );
  const [, table = ""] = /^\| for \| commands \|\n(.*?)\n\n/ms.exec(page) ?? [];
  const listed = table.replaceAll(/\(.*?\)/g, "").match(/(?<=`)[A-Z._]+(?=`)/g);
  const ofConnection = ["MULTI", "EXEC", "DISCARD", "QUIT"];
  expect(new Set(listed)).toEqual(new Set([...commands.keys(), ...ofConnection]));
});
