import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ConnectionTable } from "../../../../runtime/listener/connection-table.ts";

const max = 6;

/** Opens connections named by address and number: `A1` is of the address A. */
function tableOf(...names: readonly string[]): ConnectionTable<string> {
  const table = new ConnectionTable<string>(max);
  for (const name of names) expect(open(table, name)).toBeUndefined();
  return table;
}

const open = (table: ConnectionTable<string>, name: string): string | undefined =>
  table.add(name, name.slice(0, 1));

test("over the limit, the address with the most connections loses its oldest", () => {
  const table = tableOf("B1", "A1", "A2", "A3", "A4", "C1");
  expect(["D1", "B2", "A5"].map((name) => open(table, name))).toEqual(["A1", "A2", "A3"]);
  expect(table.size).toBe(max);
});

test("an address that opens one more connection than the others loses one of its own", () => {
  const table = tableOf("B1", "B2", "B3", "A1", "A2", "A3");
  expect(open(table, "A4")).toBe("A1");
});

test("unused connections are evicted before used ones", () => {
  const table = tableOf("A1", "A2", "A3", "A4", "A5", "A6");
  for (const name of ["A1", "A2", "A1"]) table.markUsed(name);
  const opened = ["A7", "A8", "A9", "Aa", "Ab"].map((name) => open(table, name));
  expect(opened).toEqual(["A3", "A4", "A5", "A6", "A7"]);
  for (const name of ["A8", "A9", "Aa", "Ab"]) table.markUsed(name);
  expect(open(table, "Ac")).toBe("A2");
});

test("among addresses with equally many connections, an unused connection is evicted", () => {
  const table = tableOf("A1", "B1", "C1", "D1", "E1", "F1");
  for (const name of ["A1", "B1", "D1"]) table.markUsed(name);
  expect(open(table, "G1")).toBe("C1");
});

test("a removed connection frees its slot, and marking it as used has no effect", () => {
  const table = tableOf("A1", "A2", "A3", "A4", "A5", "A6");
  table.remove("A2");
  table.remove("A2");
  table.markUsed("A2");
  expect([table.size, table.has("A2")]).toEqual([5, false]);
  expect(open(table, "A7")).toBeUndefined();
});

test.each([
  ["addresses of one IPv6 /64", "2001:db8:0:1::1", "2001:db8:0:1:ffff::2", true],
  ["short forms of one /64", "2001:db8::1", "2001:db8:0:0:1::", true],
  ["pods in the /48 of the listener", "fd00:10:244:1::2", "fd00:10:244:1::3", false],
  ["two IPv6 /64", "2001:db8:0:1::1", "2001:db8:0:2::1", false],
  ["two IPv4 addresses", "10.0.0.1", "10.0.0.2", false],
  ["two IPv4 addresses at a listener for IPv6", "::ffff:10.0.0.1", "::ffff:10.0.0.2", false],
  ["one IPv4 address at both kinds of listeners", "10.0.0.1", "::ffff:10.0.0.1", true],
])("%s (%s, %s) count as one client: %s", (_, one, other, together) => {
  const table = new ConnectionTable<string>(4);
  table.add("honest 1", "192.0.2.1");
  table.add("honest 2", "192.0.2.1");
  const own = "fd00:10:244:7::1";
  table.add("one", one, own);
  table.add("other", other, own);
  expect(table.add("new", one, own)).toBe(together ? "one" : "honest 1");
});

test("for any inputs, the limit holds and an address within its share loses no connection", async () => {
  const step = fc.record({
    does: fc.constantFrom("opens", "opens", "opens", "uses", "ends"),
    address: fc.constantFrom("A", "B", "C"),
    at: fc.nat(5),
  });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60, size: "max" }), (steps) => {
      const table = new ConnectionTable<string>(max);
      const held = new Map<string, string[]>([
        ["A", []],
        ["B", []],
        ["C", []],
      ]);
      for (const [index, { does, address, at }] of steps.entries()) {
        const own = held.get(address) ?? [];
        if (does === "opens") {
          const opened = `${address}${index.toString()}`;
          const gave = open(table, opened);
          own.push(opened);
          if (gave !== undefined) {
            const lost = held.get(gave.slice(0, 1)) ?? [];
            expect(lost.length).toBeGreaterThan(max / held.size);
            lost.splice(lost.indexOf(gave), 1);
          }
        } else if (own.length > 0) {
          const it = own[at % own.length] ?? "";
          if (does === "uses") table.markUsed(it);
          else {
            table.remove(it);
            own.splice(own.indexOf(it), 1);
          }
        }
        const all = [...held.values()].flat();
        expect(all.every((it) => table.has(it))).toBe(true);
        expect(table.size).toBe(all.length);
        expect(table.size).toBeLessThanOrEqual(max);
      }
    }),
  );
});
